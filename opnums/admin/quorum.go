package admin

import (
	"errors"

	"clusd/internal/api/reason"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/location"
	"clusd/opnums/win32"
)

// Quorum is the quorum configuration as clients see it.
type Quorum struct {
	Resource string // the name of the quorum resource; empty for a majority of the nodes
	Path     string // the device of a disk witness; empty for another witness
	LogSize  uint32 // 0 for a majority, 0x400 with a disk or a witness, otherwise a disk alone
}

// Quorum returns the quorum configuration.
func (s *Session) Quorum() (config Quorum, err error) {
	err = s.read(func(tx *registry.Tx) error {
		m, rerr := s.majority(tx)
		if m != nil {
			config = Quorum{m.resource.name, majorityPath, v2QuorumLogSize}
		}
		if m != nil || rerr != nil {
			return rerr
		}
		q, rerr := readQuorum(tx)
		if rerr != nil || q.resource == "" {
			return rerr
		}
		r, rerr := s.lookup(tx, schema.ClassResource, q.resource)
		if rerr == nil {
			config = Quorum{r.name, q.path, q.logSize}
		}
		return rerr
	})
	return config, err
}

// storedQuorum is the stored quorum configuration ([MS-CMRP] 3.1.1.10).
type storedQuorum struct {
	resource string // an ID; empty for a majority of the nodes
	path     string // see Quorum.Path
	logSize  uint32 // see Quorum.LogSize
}

func readQuorum(tx *registry.Tx) (q storedQuorum, err error) {
	key, err := tx.OpenKey(registry.Root, schema.KeyQuorum)
	if errors.Is(err, registry.ErrNotFound) {
		return storedQuorum{}, nil
	}
	if err != nil {
		return q, err
	}
	if q.resource, err = tx.String(key, schema.ValQuorumResource); err != nil || q.resource == "" {
		return storedQuorum{}, err
	}
	if q.path, err = tx.String(key, schema.ValQuorumPath); err != nil {
		return q, err
	}
	q.logSize, err = tx.DWord(key, schema.ValQuorumLogSize, 0)
	return q, err
}

// quorumWithWitness is the dwMaxQuorumLogSize that selects a quorum of nodes plus a disk or
// witness.
const quorumWithWitness = 0x400

// SetQuorum makes a resource the witness if logSize is 0x400. All nodes that are up test its store
// first, and SameSubnetThreshold rises if the store needs that. The former quorum resource stays
// as an ordinary one. path must be empty or the device, because a disk witness has no file system.
//
// With logSize 0, it switches to a majority of the nodes; resource is then the former quorum resource.
// Other sizes ask for a disk that decides alone, which is refused.
func (s *Session) SetQuorum(resource Object, path string, logSize uint32) error {
	majority := logSize == 0 && !s.opts.Version2 // in version 2, size 0 does not select a majority
	if majority {
		s.ask("set quorum to a majority of the nodes")
	} else {
		s.ask("make %s the quorum resource", s.Label(resource))
	}
	if err := s.requireAll(resource); err != nil {
		return err
	}
	if majority {
		return s.setNodeMajority(resource)
	}
	var r *entry
	var l location.Location
	err := s.View(func(tx *registry.Tx) error {
		m, err := s.member(tx, resource)
		if err != nil {
			return err
		}
		if err = s.checkQuorumResource(tx, m, path, logSize); err != nil {
			return err
		}
		if r = m.entry; logSize != quorumWithWitness || s.opts.Version2 {
			return reason.Witness.Cluster().Errorf(win32.ErrNotQuorumCapable, "a disk cannot have the only vote: make it a witness")
		}
		if l, err = locationOf(tx, r); err != nil {
			return err
		}
		if path != "" && path != l.Address {
			return refusef(win32.ErrInvalidParameter, "the disk witness %q is a raw device without directories: leave the path out", r.name)
		}
		return s.checkWitnessDevice(tx, l, r)
	})
	if err != nil {
		return err
	}
	_, fit, err := s.measure(l)
	if err != nil {
		return err
	}
	if _, err = s.inspect(l); err != nil {
		return err
	}
	return s.commitWitness(r, l, fit.Budget, unchanged(r, l))
}

// setNodeMajority removes the witness, whose resource the caller must name.
func (s *Session) setNodeMajority(resource Object) error {
	if err := s.checkDescriptor(LevelAll); err != nil {
		return err
	}
	return s.dropWitness(nil, func(tx *registry.Tx) error {
		r, err := s.entryOf(tx, resource, schema.ClassResource)
		if err != nil {
			return err
		}
		q, err := readQuorum(tx)
		if err != nil {
			return err
		}
		if !registry.SameName(q.resource, r.id) {
			return refusef(win32.ErrNotQuorumCapable, "resource %q is not the witness, so there is nothing to remove", r.name)
		}
		return clearQuorum(tx)
	})
}

// clearQuorum removes the witness on storage, if there is one.
func clearQuorum(tx *registry.Tx) error {
	err := clusdb.RemoveWitness(tx)
	if errors.Is(err, clusdb.ErrQuorum) {
		return witnessNeeded()
	} else if err != nil {
		return err
	}
	return writeQuorum(tx, storedQuorum{})
}

func witnessNeeded() error {
	return refusef(win32.ErrClusterNoQuorum, "the cluster needs the vote of the witness now: start the nodes that are down first")
}

// writeQuorum stores the quorum configuration, and moves the core flag to the new quorum resource. It
// reads no catalog.
func writeQuorum(tx *registry.Tx, q storedQuorum) error {
	old, err := readQuorum(tx)
	if err != nil {
		return err
	}
	key, _, err := tx.CreateKey(registry.Root, schema.KeyQuorum, nil)
	if err != nil {
		return err
	}
	if err = setCore(tx, old.resource, 0); errors.Is(err, registry.ErrNotFound) { // a client has edited the registry
		err = nil
	}
	return errors.Join(err, setCore(tx, q.resource, schema.FlagCore),
		tx.SetString(key, schema.ValQuorumResource, q.resource), tx.SetString(key, schema.ValQuorumPath, q.path),
		tx.SetDWord(key, schema.ValQuorumLogSize, q.logSize))
}

// checkQuorumResource returns the protocol's error if a resource is unfit to be the quorum
// resource.
func (s *Session) checkQuorumResource(tx *registry.Tx, m member, path string, logSize uint32) error {
	kind := s.types.of(m.kind)
	live, err := s.liveResource(tx, m.entry)
	switch {
	case err != nil:
		return err
	case kind.Characteristics&charQuorum == 0:
		return reason.Witness.Cluster().Errorf(win32.ErrNotQuorumCapable, "resource %q of type %q cannot be the witness: use a share, a disk or a blob", m.name, m.kind)
	case kind.Class != classStorage && s.opts.Version2:
		return win32.ErrNotQuorumClass
	case kind.Class != classStorage && (logSize != quorumWithWitness || path != ""):
		return refusef(win32.ErrInvalidParameter, "the witness %q has no path and cannot be the only vote: leave both out", m.name)
	case live.State != failover.ResourceOnline:
		return reason.Online.Resource(m.name).Errorf(win32.ErrResourceNotOnline, "resource %q is not online: bring it online first", m.name)
	case live.Maintenance != 0:
		return refusef(win32.ErrInvalidState, "resource %q is in maintenance mode: turn that off first", m.name)
	case len(m.deps.dependents(m.id)) > 0:
		other := s.resourceName(m.deps.dependents(m.id)[0])
		return reason.Dependencies.Resource(other).Errorf(win32.ErrDependencyNotAllowed,
			"resource %q depends on resource %q, which a witness does not allow: remove that dependency first", other, m.name)
	}
	return nil
}

// setCore sets the core flag of a resource to flag. It does nothing if id is empty.
func setCore(tx *registry.Tx, id string, flag uint32) error {
	if id == "" {
		return nil
	}
	key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
	if err != nil {
		return err
	}
	flags, err := tx.DWord(key, schema.ValFlags, 0)
	if err != nil {
		return err
	}
	return tx.SetDWord(key, schema.ValFlags, flags&^schema.FlagCore|flag)
}
