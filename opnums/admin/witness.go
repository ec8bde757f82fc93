package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/claims"
	"clusd/internal/api/control"
	"clusd/internal/api/location"
	"clusd/internal/api/quorumsetup"
	"clusd/internal/api/timing"
	"clusd/opnums/win32"
)

// Limits of SetWitness.
const (
	maxWitnessTests = 3               // measurements of a store that seems too slow
	witnessSettles  = 5 * time.Second // the wait for a resource to change its state
)

// SetWitness tests a store from all nodes that are up, creates a resource for it in the core group,
// and makes that the quorum resource. It deletes the former one. If the store is the witness already,
// only its credentials and the timing change.
func (s *Session) SetWitness(req quorumsetup.Request) (result quorumsetup.Result, err error) {
	s.ask("%s", describeWitness(&req))
	if err = s.requireAll(); err != nil {
		return result, err
	}
	former, was, err := s.presentWitness()
	if err != nil {
		return result, err
	}
	if req.Remove {
		return s.removeWitness(former, req.DryRun)
	}
	l, err := location.FromProperties(req.Type, func(name string) string { return req.Properties[name] })
	if err != nil {
		return result, refusef(win32.ErrInvalidParameter, "%v", err)
	}
	present, r := l.SameStore(was) && former != nil, former
	err = s.View(func(tx *registry.Tx) (failed error) {
		if failed = checkShareAccount(tx, l); failed != nil {
			return failed
		}
		if !present {
			if r, failed = s.leftoverWitness(tx, l); failed != nil {
				return failed
			}
		}
		return s.checkWitnessDevice(tx, l, r)
	})
	if err != nil {
		return result, err
	}
	var fit quorumsetup.Timing
	if result.Nodes, fit, err = s.measure(l); err != nil {
		return result, err
	}
	if result.Flaws, err = s.inspect(l); err != nil {
		return result, err
	}
	if result.Timing = fit.Change; fit.Change != "" && !req.AdjustTiming {
		result.TooSlow = true
		return result, refusef(win32.ErrInvalidParameter, "%s", fit.Change)
	}
	if req.DryRun {
		change := func(tx *registry.Tx) error { return clusdb.ChangeWitness(tx, witnessStore(l, fit.Budget)) }
		return result, witnessError(l, nil, s.commit(change, true))
	}
	if present {
		result.Resource, err = r.name, s.commitWitness(r, l, fit.Budget, func(tx *registry.Tx) error { return writePrivate(tx, r, assignments(l)) })
	} else {
		result.Resource, err = s.replaceWitness(former, r, l, fit.Budget)
	}
	if err != nil {
		return result, err
	}
	if l.IsCloud() { // only a blob that exists shows whether it has versions
		if flaws, failed := s.inspect(l); failed == nil {
			result.Flaws = flaws
		}
	}
	result.Votes = s.db.WitnessStatus().Votes
	return result, nil
}

// presentWitness returns the quorum resource and its store, or nil and the zero Location.
func (s *Session) presentWitness() (r *entry, l location.Location, err error) {
	err = s.View(func(tx *registry.Tx) error {
		q, failed := readQuorum(tx)
		if failed != nil || q.resource == "" {
			return failed
		}
		if r, failed = s.lookup(tx, schema.ClassResource, q.resource); errors.Is(failed, win32.ErrResourceNotFound) {
			r = nil
			return nil
		} else if failed != nil {
			return failed
		}
		store, failed := clusdb.ReadWitness(tx)
		if failed == nil && store != nil {
			l, failed = location.Decode(store.Location)
		}
		return failed
	})
	return r, l, err
}

// checkWitnessDevice rejects a device that a Physical Disk other than own names.
func (s *Session) checkWitnessDevice(tx *registry.Tx, l location.Location, own *entry) error {
	if l.Kind != location.Disk {
		return nil
	}
	return s.eachDisk(tx, func(r *entry, device string) error {
		if claims.Device(device) == claims.Device(l.Address) && (own == nil || r.key != own.key) {
			return refusef(win32.ErrNotQuorumCapable, "%s belongs to resource %q: delete that, or name it instead of the device", l, r.name)
		}
		return nil
	})
}

// measure tests a store from all nodes that are up, and returns the timing that it needs. A store that
// seems slow is measured again, so that one busy moment does not lengthen every failover.
func (s *Session) measure(l location.Location) (probes []quorumsetup.Probe, fit quorumsetup.Timing, err error) {
	if err = checkExpiry(l, s.db.Now()); err != nil {
		return nil, fit, err
	}
	var h schema.Heartbeat
	if err = s.View(func(tx *registry.Tx) (failed error) {
		h, failed = schema.ReadHeartbeat(tx)
		return failed
	}); err != nil {
		return nil, fit, err
	}
	best := map[string]time.Duration{}
	for range maxWitnessTests {
		tested, failed := s.db.TestWitness(s.ctx, l.Encode())
		if probes = probesOf(tested); failed != nil {
			return probes, fit, witnessError(l, tested, failed)
		}
		for i := range probes {
			p := &probes[i]
			if before, ok := best[p.Node]; ok {
				p.Latency = min(p.Latency, before)
			}
			best[p.Node] = p.Latency
		}
		if fit, err = quorumsetup.Fit(timing.Values(h), l.LatencyBudget(), probes); err == nil && fit.Budget == l.LatencyBudget() {
			break
		}
	}
	if err != nil {
		err = refusef(win32.ErrNotQuorumCapable, "%v", err)
	}
	return probes, fit, err
}

func probesOf(list []clusdb.WitnessProbe) (probes []quorumsetup.Probe) {
	for _, p := range list {
		probes = append(probes, quorumsetup.Probe{Node: p.Name, Latency: p.Latency, Error: p.Error})
	}
	return probes
}

// witnessError turns the database's errors about a store into refusals. It passes on all others.
func witnessError(l location.Location, probes []clusdb.WitnessProbe, err error) error {
	switch {
	case errors.Is(err, clusdb.ErrOldNodes):
		return refusef(win32.ErrClusterIncompatibleVersions, "a node runs an older release, which knows no witness on storage: upgrade all nodes first")
	case errors.Is(err, clusdb.ErrWitnessExists):
		return refusef(win32.ErrNotQuorumCapable, "a machine is the witness of this cluster: remove it first, with clusd evict")
	case !errors.Is(err, clusdb.ErrWitnessTest):
		return err
	}
	var causes []string
	nodes := map[string][]string{} // by cause
	for _, p := range probes {
		if cause := strings.TrimPrefix(p.Error, l.Address+": "); cause != "" {
			if nodes[cause] = append(nodes[cause], p.Name); len(nodes[cause]) == 1 {
				causes = append(causes, cause)
			}
		}
	}
	for i, cause := range causes {
		causes[i] = strings.Join(nodes[cause], ", ") + ": " + cause
	}
	if causes == nil {
		causes = []string{strings.NewReplacer(clusdb.ErrWitnessTest.Error()+": ", "", l.Address+": ", "").Replace(err.Error())}
	}
	return refusef(win32.ErrQuorumDiskNotFound, "cannot use %s as the witness: %s", l, strings.Join(causes, "; "))
}

func witnessStore(l location.Location, budget time.Duration) clusdb.WitnessStore {
	return clusdb.WitnessStore{Name: l.String(), Location: l.Encode(), LatencyBudget: budget, ProbeInterval: l.ProbeInterval()}
}

// commitWitness formats the store, and makes r the quorum resource in the update that gives the store
// its place in the cluster. prepare runs first in that update. It then waits for the votes.
func (s *Session) commitWitness(r *entry, l location.Location, budget time.Duration, prepare func(*registry.Tx) error) error {
	if s.rehearsing {
		return errRehearsed
	}
	condition := s.condition
	s.condition = nil // later updates only clean up, whether this one succeeds or not
	probes, err := s.db.SetWitness(s.ctx, s.who(), witnessStore(l, budget), func(tx *registry.Tx) error {
		if condition != nil {
			if err := condition(tx); err != nil {
				return err
			}
		}
		if err := prepare(tx); err != nil {
			return err
		}
		q := storedQuorum{resource: r.id, logSize: quorumWithWitness}
		if l.Kind == location.Disk {
			q.path = l.Address
		}
		// A failure of the store must not move or restart the group that shows it.
		return errors.Join(writeQuorum(tx, q), tx.SetDWord(r.key, "RestartAction", 0))
	})
	if err == nil {
		s.awaitVotes()
	}
	return witnessError(l, probes, err)
}

// unchanged returns a function that fails if r no longer describes l.
func unchanged(r *entry, l location.Location) func(*registry.Tx) error {
	return func(tx *registry.Tx) error {
		now, err := locationOf(tx, r)
		if err == nil && now != l {
			err = refusef(win32.ErrBusy, "resource %q changed while its store was tested", r.name)
		}
		return err
	}
}

// replaceWitness makes leftover the witness, or a new resource if that is nil. It deletes former unless
// that is nil, and returns the name of the witness.
func (s *Session) replaceWitness(former, leftover *entry, l location.Location, budget time.Duration) (_ string, err error) {
	name, r := witnessName(l), leftover
	prepare := func(tx *registry.Tx) error { return writePrivate(tx, r, assignments(l)) }
	if leftover == nil {
		r = &entry{id: schema.NewID(), kind: l.ResourceType()}
		prepare = unchanged(r, l)
		if _, err = s.create(func(tx *registry.Tx) (Object, error) { return s.createWitness(tx, r, name, l) }); err != nil {
			return "", err
		}
	}
	o := Object{LevelAll, schema.ClassResource, r.key, r.id}
	err = s.commitWitness(r, l, budget, prepare)
	end := s.outliveClient()
	defer end()
	if err != nil {
		now, _, unknown := s.presentWitness()
		switch {
		case unknown == nil && now != nil && now.key == r.key: // the update was committed after all
			err = nil
		case leftover != nil:
			return "", err
		default:
			undeleted := s.DeleteResource(o)
			return "", errors.Join(err, undeleted)
		}
	}
	// The vote depends on neither resource, so the request has succeeded whatever follows.
	if former != nil {
		if err = s.discard(former); err == nil && registry.SameName(former.name, name) && s.Rename(o, name) == nil {
			r.name = name
		}
	}
	if failed := s.OnlineResource(o, Action{}); !errors.Is(failed, win32.ErrIOPending) {
		err = errors.Join(err, failed)
	}
	if err != nil {
		s.log.Warn().Err(err).Str("resource", r.name).Msg("set the witness, but failed to start its resource or to delete the former one")
	}
	return r.name, nil
}

// createWitness creates r in the core group, and sets its key and name. If the wanted name is taken,
// it appends a number.
func (s *Session) createWitness(tx *registry.Tx, r *entry, wanted string, l location.Location) (Object, error) {
	group, err := s.coreGroup(tx)
	if err != nil {
		return Object{}, err
	}
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return Object{}, err
	}
	r.name = wanted
	for n := 2; resources.taken(r.name, r.id); n++ {
		r.name = fmt.Sprintf("%s (%d)", wanted, n)
	}
	o, err := initResource(tx, group.key, r.id, r.name, r.kind, 0)
	if r.key = o.Key; err != nil {
		return o, err
	}
	return o, writePrivate(tx, r, assignments(l))
}

// coreGroup returns Cluster Group, whatever its name is.
func (s *Session) coreGroup(tx *registry.Tx) (*entry, error) {
	groups, err := s.catalog(tx, schema.ClassGroup)
	if err != nil {
		return nil, err
	}
	for g := range groups.entries() {
		if kind, err := tx.DWord(g.key, schema.ValGroupType, schema.GroupTypeUnknown); err != nil || kind == schema.GroupTypeCore {
			return g, err
		}
	}
	return nil, win32.ErrGroupNotFound
}

// removeWitness leaves the votes to the nodes, and deletes the former quorum resource, if any.
func (s *Session) removeWitness(former *entry, dry bool) (result quorumsetup.Result, err error) {
	if former != nil {
		result.Resource = former.name
	}
	remove := func() error { return s.dropWitness(former, clearQuorum) }
	if dry {
		return result, s.Rehearse(remove)
	}
	return result, remove()
}

// dropWitness commits the update that removes the witness. Then it deletes former, unless that is nil.
// It waits for the votes.
func (s *Session) dropWitness(former *entry, update func(*registry.Tx) error) error {
	if err := s.Update(update); err != nil {
		return err
	}
	defer s.awaitVotes()
	if former == nil {
		return nil
	}
	s.condition = nil // the update has changed what it checks
	if err := s.discard(former); err != nil {
		return refusef(win32.ErrResourceOnline, "the cluster has no witness any more, but its resource %q could not be deleted: %v", former.name, err)
	}
	return nil
}

// discard takes a resource offline and deletes it.
func (s *Session) discard(r *entry) (err error) {
	o := Object{LevelAll, schema.ClassResource, r.key, r.id}
	s.await(func() bool {
		stopped := s.OfflineResource(o, Action{})
		if err = s.DeleteResource(o); err != nil {
			err = errors.Join(err, stopped)
		}
		return !errors.Is(err, win32.ErrResourceOnline)
	})
	return err
}

// await polls a condition until it holds, for at most witnessSettles.
func (s *Session) await(holds func() bool) {
	ctx, cancel := context.WithTimeout(s.ctx, witnessSettles)
	defer cancel()
	for !holds() {
		select {
		case <-ctx.Done():
			return
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func clusterWitnessControls() []controlRow {
	return []controlRow{
		serveList(control.ReadWitness, witnessState),
		serveList(control.ReadPendingVotes, (*Session).PendingVotes),
		serve(control.SetWitness, setWitness, describeWitness),
	}
}

// witnessState implements control.ReadWitness.
func witnessState(s *Session) (quorumsetup.State, error) {
	if store := s.storeState(); store.Store != "" {
		return store, nil
	}
	return s.machineState()
}

func (s *Session) storeState() quorumsetup.State {
	w := s.db.WitnessStatus()
	return quorumsetup.State{
		Store: w.Name, Healthy: w.Healthy, Votes: w.Votes, Problem: w.Problem, Nodes: probesOf(w.Nodes), Expires: w.Expires, Flaws: w.Flaws,
	}
}

// setWitness implements control.SetWitness.
func setWitness(s *Session, req quorumsetup.Request) (quorumsetup.Result, error) {
	result, err := s.SetWitness(req)
	result.Refusal = causeOf(err)
	if result.Refusal != "" {
		return result, nil
	}
	return result, err
}
