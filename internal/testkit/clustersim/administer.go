package clustersim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/internal/api/topology"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// All functions of this file take the lock when they need it.

var errNotServing = errors.New("no node serves clients")

// session returns a session of an administrator on a node.
func (p *process) session(ctx context.Context) *admin.Session {
	const administrators = "S-1-5-32-544"
	token, _ := sd.NewToken("S-1-5-21-1-2-3-500", administrators) // both are valid
	return p.admin.Session(ctx, admin.Caller{Who: registry.Who{User: "administrator"}, Token: token})
}

// serving returns the nodes that have a lease and are not paused.
func (w *world) serving() []*process {
	return slices.DeleteFunc(w.running(), func(p *process) (skip bool) {
		status, err := p.db.Status()
		w.locked(func() { skip = err != nil || !status.Serving || p.paused || p.admin == nil })
		return skip
	})
}

// asAdministrator calls f on a random node that serves. The administrator gives up after a while.
func (w *world) asAdministrator(f func(*admin.Session, *process) error) error {
	list := w.serving()
	if len(list) == 0 {
		return errNotServing
	}
	var p *process
	w.locked(func() { p = list[w.random.IntN(len(list))] })
	ctx, cancel := context.WithTimeout(p.life, 5*time.Second+2*w.Lease())
	defer cancel()
	return f(p.session(ctx), p)
}

// begun treats an operation that is in progress as a success.
func begun(err error) error { return ignore(err, win32.ErrIOPending) }

func ignore(err error, harmless ...error) error {
	if slices.ContainsFunc(harmless, func(h error) bool { return errors.Is(err, h) }) {
		return nil
	}
	return err
}

// administer carries out an administrator's action.
func (w *world) administer(a sequence.Action) (err error) {
	switch {
	case a.Verb == sequence.Join:
		for _, number := range a.Nodes {
			err = errors.Join(err, w.machines[number-1].join())
		}
	case len(a.Nodes) > 0:
		for _, number := range a.Nodes {
			err = errors.Join(err, w.asAdministrator(func(s *admin.Session, _ *process) error { return actOnNode(s, a, w.machines[number-1].name) }))
		}
	case a.Group != 0:
		err = w.asAdministrator(func(s *admin.Session, _ *process) error { return actOnGroup(s, a) })
	default:
		err = w.asAdministrator(func(s *admin.Session, _ *process) error { return changeRule(s, a.Verb) })
	}
	if err != nil {
		return fmt.Errorf("%w: %w", sequence.ErrRefused, err)
	}
	return nil
}

func actOnNode(s *admin.Session, a sequence.Action, name string) error {
	node, err := s.Open(schema.ClassNode, name, admin.LevelAll)
	if err != nil {
		return err
	}
	moved := roleName()
	switch a.Verb { //nolint:exhaustive // the others take no node
	case sequence.Evict:
		return s.ForceEvictNode(node)
	case sequence.Drain:
		return begun(s.DrainNode(node, 0))
	case sequence.Undrain:
		return undrain(s, node)
	case sequence.Move:
		moved = groupName(a.Group)
	}
	group, err := s.Open(schema.ClassGroup, moved, admin.LevelAll)
	if err != nil {
		return err
	}
	return begun(s.MoveGroupTo(group, node, admin.Action{}))
}

// undrain resumes a node if it is paused. ResumeNode refuses after a mere read, which can overtake a
// drain whose outcome was unknown. The second call asks the planner, so it comes after that drain.
func undrain(s *admin.Session, node admin.Object) error {
	if err := s.ResumeNode(node); !errors.Is(err, win32.ErrClusterNodeNotPaused) {
		return err
	}
	return ignore(s.ResumeNodeWithFailback(node, failover.FailbackNone), win32.ErrClusterNodeNotPaused)
}

func actOnGroup(s *admin.Session, a sequence.Action) error {
	group, err := s.Open(schema.ClassGroup, groupName(a.Group), admin.LevelAll)
	if err != nil {
		return err
	}
	switch a.Verb { //nolint:exhaustive // the others take no group, or a node too
	case sequence.Offline:
		return begun(s.OfflineGroup(group, admin.Action{}))
	case sequence.Online:
		return begun(s.OnlineGroup(group, admin.Action{}))
	case sequence.Maintain:
		return setMaintenance(s, group, 1)
	}
	return setMaintenance(s, group, 0)
}

func setMaintenance(s *admin.Session, group admin.Object, mode uint32) error {
	code := uint32(admin.ControlObject(schema.ClassGroup))<<24 | admin.ControlSetMaintenance
	_, err := s.Control(admin.ControlRequest{Target: group, Code: code, Input: binary.LittleEndian.AppendUint32(nil, mode)})
	return err
}

func changeRule(s *admin.Session, v sequence.Verb) error {
	edit := topology.RuleEdit{Verb: topology.Put, Name: "rule", Type: topology.SameNode, Groups: &[]string{groupName(1), groupName(2)}}
	if v == sequence.KeepApart {
		edit.Type = topology.DifferentNode
	}
	if v == sequence.DropRule {
		if c, err := s.Topology(); err != nil || len(c.Rules) == 0 {
			return err
		}
		edit = topology.RuleEdit{Verb: topology.Delete, Name: edit.Name}
	}
	return s.ChangeTopology(topology.Change{Rules: []topology.RuleEdit{edit}})
}

// join makes the machine a member with an empty database, unless it is one.
func (m *machine) join() error {
	return m.w.asAdministrator(func(s *admin.Session, via *process) error {
		ctx, cancel := context.WithTimeout(via.life, 10*time.Second)
		defer cancel()
		if m.token == "" { // otherwise an earlier attempt is repeated
			if member, err := m.checkMember(ctx, s, via); member || err != nil {
				return err
			}
			token, err := via.db.CreateToken(ctx, registry.Who{}, time.Hour, via.m.address())
			if err != nil {
				return err
			}
			m.w.locked(func() { m.token, m.disk.generation = token, m.disk.generation+1 })
		}
		m.w.locked(m.switchOn)
		if err := os.MkdirAll(m.stateDir(), 0o700); err != nil {
			return err
		}
		_, err := clusdb.Join(ctx, m.databaseDir(), clusdb.JoinOptions{
			Host: via.m.address(), Token: m.token, Node: m.name, Witness: m.isWitness(), Interfaces: m.interfaces(),
			Dial: m.dial,
		})
		if err == nil {
			m.w.locked(func() { m.token = ""; m.start(nil) })
		}
		return err
	})
}

// checkMember reports whether the machine is a node of the cluster. It fails while an evicted
// machine must keep its database.
func (m *machine) checkMember(ctx context.Context, s *admin.Session, via *process) (bool, error) {
	nodes, err := s.Nodes()
	if err != nil {
		return false, err
	}
	if at := slices.IndexFunc(nodes, func(n admin.NodeStatus) bool { return n.Name == m.name }); at >= 0 {
		// An eviction that was cut short leaves its node drained, and asks for this.
		_, err = via.engine.Do(ctx, registry.Who{}, failover.Request{Kind: failover.RequestCancelDrain, Node: nodes[at].ID})
		return true, err
	}
	status, err := via.db.Status()
	if err != nil {
		return false, err
	}
	runs := false
	m.w.locked(func() { runs = m.process != nil })
	if runs || slices.ContainsFunc(status.Copies, func(c clusdb.CopyStatus) bool { return slices.Contains(c.Addresses, m.address()) }) {
		return false, fmt.Errorf("%s is still leaving", m.name)
	}
	return false, nil
}
