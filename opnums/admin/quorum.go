package admin

import (
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/win32"
)

// Quorum is the quorum configuration as clients see it.
type Quorum struct {
	Resource string // the name of the quorum resource; empty for a majority of the nodes
	Path     string // a path on the quorum disk; empty for a witness
	LogSize  uint32 // 0 for a majority, 0x400 with a disk or a witness, otherwise a disk alone
}

// Quorum returns the quorum configuration.
func (s *Session) Quorum() (config Quorum, err error) {
	err = s.read(func(tx *registry.Tx) error {
		q, rerr := readQuorum(tx)
		if rerr == nil && q.resource == "" && s.opts.Version2 {
			config, rerr = s.v2Quorum(tx)
		}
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

// SetQuorum with logSize 0 switches to a majority of the nodes; resource is then the former quorum
// resource. Every other request fails, and the error says what to do instead. Only database
// replicas vote, on nodes and on a witness machine. If clusd accepted a quorum resource, an
// administrator would wrongly expect a two-node cluster to survive the loss of a node.
func (s *Session) SetQuorum(resource Object, path string, logSize uint32) error {
	if err := s.requireAll(resource); err != nil {
		return err
	}
	if logSize != 0 || s.opts.Version2 { // in version 2, size 0 does not select a majority
		return s.View(func(tx *registry.Tx) error {
			m, err := s.member(tx, resource)
			if err == nil {
				err = s.checkQuorumResource(tx, m, path, logSize)
			}
			if err == nil {
				err = fmt.Errorf("resource %s cannot vote: run clusd witness on a third machine instead: %w", m.name, win32.ErrNotQuorumCapable)
			}
			return err
		})
	}
	if err := s.checkDescriptor(LevelAll); err != nil {
		return err
	}
	return s.Update(func(tx *registry.Tx) error {
		r, err := s.entryOf(tx, resource, schema.ClassResource)
		if err != nil {
			return err
		}
		q, err := readQuorum(tx)
		if err != nil {
			return err
		}
		if !registry.SameName(q.resource, r.id) {
			return win32.ErrNotQuorumCapable
		}
		key, err := tx.OpenKey(registry.Root, schema.KeyQuorum)
		if err != nil {
			return err
		}
		return errors.Join(dropCore(tx, r),
			tx.SetString(key, schema.ValQuorumResource, ""), tx.SetString(key, schema.ValQuorumPath, ""),
			tx.SetDWord(key, schema.ValQuorumLogSize, 0))
	})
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
		return win32.ErrNotQuorumCapable
	case kind.Class != classStorage && s.opts.Version2:
		return win32.ErrNotQuorumClass
	case kind.Class != classStorage && (logSize != quorumWithWitness || path != ""):
		return win32.ErrInvalidParameter // a witness has no path and cannot be the only vote
	case live.State != failover.ResourceOnline:
		return win32.ErrResourceNotOnline
	case live.Maintenance != 0:
		return win32.ErrInvalidState
	case len(m.deps.dependents(m.id)) > 0:
		return win32.ErrDependencyNotAllowed
	}
	return nil
}

// dropCore clears the core flag of a resource.
func dropCore(tx *registry.Tx, r *entry) error {
	flags, err := tx.DWord(r.key, schema.ValFlags, 0)
	if err != nil {
		return err
	}
	return tx.SetDWord(r.key, schema.ValFlags, flags&^schema.FlagCore)
}
