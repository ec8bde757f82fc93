//go:build system || long

package databases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/seen"
	"clusd/conformance/nodes"
	"clusd/internal/api/clones"
)

// How often and how long each node is asked whether it is a primary.
const (
	watchPause   = 100 * time.Millisecond
	watchTimeout = 3 * time.Second
)

// service is a promotable clone with the group of its role.
type service interface {
	name() string
	group() string
	setUp() error
	// watch records each time that the node's server says it is a primary, until ctx ends. The value
	// is the node's index, unless the service has several primaries.
	watch(ctx context.Context, n *nodes.Node, primaries *seen.History)
	// standbys returns the nodes that can take over. It fails unless replication is healthy.
	standbys(clones.Clone) ([]*nodes.Node, error)
	// bringBack does what an administrator must do for an old primary. clean says that it was demoted.
	bringBack(old, primary *nodes.Node, clean bool) error
}

// database is a service that stores numbers.
type database interface {
	service
	addresses() []string // at which clients write
	connect(namespace, host string) (*session, error)
	write(s *session, n int) error
	// stored returns the numbers on a node, one in a line.
	stored(*nodes.Node) (string, error)
	// losesWrites says that a failover may lose the writes since standbys was last called.
	losesWrites() bool
}

// stateful is the agent that only keeps its role in a file.
type stateful struct{ *cluster }

func (stateful) name() string  { return "st" }
func (stateful) group() string { return "st-primary" }

func (s stateful) setUp() error {
	return s.apply("clones: [{name: st, type: 'ocf:heartbeat:Stateful', promotable: true, state: online}]\n")
}

func (stateful) watch(ctx context.Context, n *nodes.Node, primaries *seen.History) {
	for ; ctx.Err() == nil; nodes.Sleep(ctx, watchPause) {
		begin := time.Now()
		pids, _ := os.ReadFile(n.Host.Group + "/cgroup.procs") // none while the node is off
		pid, _, _ := strings.Cut(string(pids), "\n")
		if role, _ := os.ReadFile("/proc/" + pid + "/root/run/resource-agents/Stateful-st.state"); string(role) == "master\n" {
			primaries.Add(n.Index, begin)
		}
	}
}

func (s stateful) standbys(clone clones.Clone) ([]*nodes.Node, error) {
	return s.unpromoted(clone), nil
}
func (stateful) bringBack(_, _ *nodes.Node, _ bool) error { return nil }

func (c *cluster) unpromoted(clone clones.Clone) (list []*nodes.Node) {
	for _, i := range clone.Instances {
		if !i.Promoted && i.Score != nil && *i.Score >= 0 {
			list = append(list, c.node(i.Node))
		}
	}
	return list
}

func instanceOn(clone clones.Clone, n *nodes.Node) clones.Instance {
	if at := slices.IndexFunc(clone.Instances, func(i clones.Instance) bool { return i.Node == n.Name }); at >= 0 {
		return clone.Instances[at]
	}
	return clones.Instance{}
}

// subject is a service under test, with what its clients have seen.
type subject struct {
	service
	c            *cluster
	primaries    seen.History
	acknowledged seen.History

	primary  *nodes.Node
	standbys []*nodes.Node
	safe     time.Time // the writes before it are on all nodes
	checked  time.Time // the writes before it have been checked, and may be lost
	kept     []int     // the checked writes that were not lost
}

// startClients watches all servers and writes, until ctx ends.
func (s *subject) startClients(ctx context.Context, clients *sync.WaitGroup) {
	for _, n := range s.c.Nodes {
		clients.Go(func() { s.watch(ctx, n, &s.primaries) })
	}
	if db, ok := s.service.(database); ok {
		clients.Go(func() { write(ctx, s.c, db, &s.acknowledged) })
	}
}

// overlaps returns the second primaries since a time.
func (s *subject) overlaps(since time.Time) []error {
	return seen.Overlaps(s.primaries.Since(since), s.members)
}

// members returns the nodes that a value in s.primaries stands for.
func (s *subject) members(value int) seen.NodeSet {
	if _, several := s.service.(galera); several {
		return seen.Component(value)
	}
	return seen.Single(value)
}

// settle waits until all instances run and replicate.
func (s *subject) settle() error {
	return poll(func() error {
		clone, err := s.c.show(s.c.Nodes[0], s.name())
		if err != nil {
			return err
		}
		return s.replicates(clone)
	})
}

// replicates returns an error unless all instances run and replicate.
func (s *subject) replicates(clone clones.Clone) (err error) {
	if len(clone.Promoted) != int(clone.PromotedMax) || slices.ContainsFunc(clone.Members(), func(m clones.Member) bool { return m.State != clones.Online }) {
		return fmt.Errorf("not all online: %+v", clone.Members())
	}
	s.primary, s.safe = s.c.node(clone.Promoted[0]), time.Now()
	s.standbys, err = s.service.standbys(clone)
	s.standbys = slices.DeleteFunc(s.standbys, func(n *nodes.Node) bool { return instanceOn(clone, n).Behind })
	if err == nil && len(s.standbys) == 0 {
		err = fmt.Errorf("no standby can take over: %+v", clone.Instances)
	}
	return err
}

// takeOver waits until another node serves as the primary, and checks what has happened since the
// given time, when the old one still did.
func (s *subject) takeOver(tb testing.TB, began time.Time) error {
	tb.Helper()
	var successor seen.Event
	err := poll(func() error {
		answers := s.primaries.Since(began)
		at := slices.IndexFunc(answers, func(e seen.Event) bool { return e.Value != s.primary.Index })
		if at < 0 {
			state, _ := s.c.shell(s.c.Next(s.primary), "clusctl clone show "+s.name()+"; clusctl why "+s.group())
			return fmt.Errorf("no node has taken over from %s:\n%s", s.primary, state)
		}
		successor = answers[at]
		return nil
	})
	if err != nil {
		return err
	}
	s.primary = s.c.Nodes[successor.Value]
	tb.Logf("%s: %s is the primary after %.1f s", s.name(), s.primary, successor.End.Sub(began).Seconds())
	if _, ok := s.service.(database); ok {
		_, err = awaitWrite(&s.acknowledged, successor.End)
	}
	return err
}

// checkWrites checks that the nodes have the acknowledged writes. A database that may lose writes
// must have those from before safe.
func (s *subject) checkWrites(tb testing.TB, safe time.Time) error {
	tb.Helper()
	db, ok := s.service.(database)
	if !ok {
		return nil
	}
	writes := s.acknowledged.Since(s.checked)
	if len(writes) == 0 {
		return errors.New("no write was acknowledged")
	}
	s.checked = writes[len(writes)-1].End
	have, err := numbersOn(db, s.primary)
	if err != nil {
		return err
	}
	for _, w := range writes {
		if have[fmt.Sprint(w.Value)] || !db.losesWrites() || w.End.Before(safe) {
			s.kept = append(s.kept, w.Value)
		} else {
			tb.Logf("%s: lost the write %d, as it may", s.name(), w.Value)
		}
	}
	return nodes.Each(s.c.Nodes, func(n *nodes.Node) error {
		return poll(func() error { // a standby may lag
			have, err := numbersOn(db, n)
			if at := slices.IndexFunc(s.kept, func(n int) bool { return !have[fmt.Sprint(n)] }); err == nil && at >= 0 {
				err = fmt.Errorf("%s lacks the acknowledged write %d", n, s.kept[at])
			}
			return err
		})
	})
}

func numbersOn(db database, n *nodes.Node) (map[string]bool, error) {
	out, err := db.stored(n)
	have := map[string]bool{}
	for number := range strings.FieldsSeq(out) {
		have[number] = true
	}
	return have, err
}

// recover brings the old primary back, and checks the history since the given time.
func (s *subject) recover(tb testing.TB, old *nodes.Node, clean bool, began time.Time) error {
	tb.Helper()
	successor, safe := s.primary, s.safe
	if err := s.bringBack(old, successor, clean); err != nil {
		return err
	}
	if err := s.settle(); err != nil {
		return err
	}
	if s.primary != successor {
		return fmt.Errorf("the primary has moved on from %s to %s", successor, s.primary)
	}
	return errors.Join(seen.OnePrimary(s.primaries.Since(began)), s.checkWrites(tb, safe))
}

// switchOver moves the primary to a standby.
func (s *subject) switchOver(tb testing.TB, to *nodes.Node) error {
	tb.Helper()
	old, began := s.primary, time.Now()
	if err := s.c.run(old, fmt.Sprintf("clusctl clone switchover %s %s --yes --wait", s.name(), to.Name)); err != nil {
		return err
	}
	if err := s.takeOver(tb, began); err != nil {
		return err
	}
	if s.primary != to {
		return fmt.Errorf("switched over to %s, want %s", s.primary, to)
	}
	return s.recover(tb, old, true, began)
}

// each runs f for all subjects at once, and fails the test on an error.
func each(tb testing.TB, all []*subject, f func(*subject) error) {
	tb.Helper()
	var wg sync.WaitGroup
	for _, s := range all {
		wg.Go(func() {
			if err := f(s); err != nil {
				tb.Errorf("%s: %v", s.name(), err)
			}
		})
	}
	if wg.Wait(); tb.Failed() {
		tb.FailNow()
	}
}

// serve sets the services up, and runs their clients until the test ends.
func serve(tb testing.TB, c *cluster, services ...service) (all []*subject) {
	tb.Helper()
	var clients sync.WaitGroup
	tb.Cleanup(func() { // before the nodes stop, which would switch over again and again
		clients.Wait()
		if !tb.Failed() {
			each(tb, all, func(s *subject) error { return c.run(c.Nodes[0], "clusctl clone offline --yes --wait "+s.name()) })
		}
	})
	for _, service := range services {
		all = append(all, &subject{service: service, c: c})
	}
	each(tb, all, func(s *subject) error { return s.setUp() })
	for _, s := range all {
		s.startClients(tb.Context(), &clients)
	}
	each(tb, all, (*subject).settle)
	each(tb, all, func(s *subject) error { return errors.Join(s.overlaps(time.Time{})...) })
	return all
}
