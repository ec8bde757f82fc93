//go:build system || long

package witness

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// fault is a failure of one part. The roles of the nodes are those at the start of the case.
type fault string

const (
	killLeader   fault = "leader"
	killFollower fault = "follower"
	cutLink      fault = "link"
	loseStore    fault = "store"
)

// scenario is a case of the matrix. It begins with all parts well, and may leave them in any state.
type scenario struct {
	name string
	run  func(*trial)
}

var staleLeader = scenario{"start stale leader", func(t *trial) { t.staleStart(t.leader) }}

// scenarios returns the cases that every kind meets, and those that the kinds share.
func scenarios() (always, shared []scenario) {
	faults := []fault{killLeader, killFollower, cutLink, loseStore}
	for _, first := range faults {
		always = append(always, scenario{"lose " + string(first), func(t *trial) { t.single(first) }})
		for _, second := range faults {
			if second != first {
				shared = append(shared, scenario{fmt.Sprintf("lose %s then %s", first, second), func(t *trial) { t.pair(first, second) }})
			}
		}
	}
	parts := []fault{killLeader, killFollower, loseStore}
	for _, first := range parts {
		for _, second := range parts {
			if second != first {
				shared = append(shared, scenario{fmt.Sprintf("start %s then %s", first, second), func(t *trial) { t.coldStart(first, second) }})
			}
		}
	}
	return always, append(shared,
		scenario{"start together", (*trial).powerOff},
		staleLeader,
		scenario{"start stale follower", func(t *trial) { t.staleStart(t.follower) }},
		scenario{"force quorum", (*trial).force},
	)
}

func TestDirectoryWitness(t *testing.T) { runShortList(t, "directory") }

func TestDiskWitness(t *testing.T) { runShortList(t, "disk") }

// runShortList runs every single fault, and the start of a node that has missed changes.
func runShortList(t *testing.T, name string) {
	t.Helper()
	always, _ := scenarios()
	all := kinds()
	k := all[slices.IndexFunc(all, func(k kind) bool { return k.name == name })]
	runScenarios(t, k, append(always, staleLeader))
}

// runScenarios runs cases on two nodes and a witness, which must go on after any single fault. After
// any case, no group has run twice, and both nodes have every acknowledged write.
func runScenarios(t *testing.T, k kind, list []scenario) {
	t.Helper()
	c := start(t, 2, "standard")
	base := trial{kind: k, store: k.open(c)}
	c.setWitness(base.store.Location)
	base.group, base.load = beats.NewLightGroup(t, c.Cluster, k.name), startLoad(c)
	for _, s := range list {
		if !t.Run(s.name, func(t *testing.T) {
			x := base
			x.cluster = &cluster{c.Cluster, t}
			x.leader = c.WaitLeader(t)
			x.follower = c.Next(x.leader)
			s.run(&x)
			x.heal()
		}) {
			return
		}
	}
}

// trial is the state of a running scenario.
type trial struct {
	*cluster
	kind             kind
	store            store
	group            *beats.Group
	load             *load
	leader, follower *nodes.Node
	storeLost        bool
}

// victim returns the node that a fault kills, or nil.
func (t *trial) victim(f fault) *nodes.Node {
	return map[fault]*nodes.Node{killLeader: t.leader, killFollower: t.follower}[f] //nolint:exhaustive // the other faults have no node
}

// inject causes a fault, and returns the time by which it had happened.
func (t *trial) inject(f fault) time.Time {
	t.tb.Helper()
	switch f {
	case killLeader, killFollower:
		t.check(t.victim(f).KillAll())
	case cutLink:
		t.check(t.Network.Partition(t.leader.Host))
	case loseStore:
		t.check(t.store.lose())
		t.storeLost = true
	}
	return time.Now()
}

// revive starts a node or restores the store, if it is lost.
func (t *trial) revive(f fault) {
	t.tb.Helper()
	if n := t.victim(f); n != nil && !n.Running() {
		t.check(n.Start())
	} else if f == loseStore && t.storeLost {
		t.check(t.store.restore())
		t.storeLost = false
	}
}

// heal ends all faults, and checks the outcome of the scenario.
func (t *trial) heal() {
	t.tb.Helper()
	t.check(t.Network.Heal())
	for _, f := range []fault{loseStore, killLeader, killFollower} {
		t.revive(f)
	}
	t.awaitRedundant()
	t.awaitService(time.Now(), t.Nodes...)
	if gap, _, err := t.group.ShortestGap(); err != nil || gap <= 0 {
		t.tb.Fatalf("the group has run twice for %v (%v)", -gap, err)
	}
}

// awaitService waits until the nodes take writes and the group runs on one of them. It checks that
// they have all acknowledged writes.
func (t *trial) awaitService(since time.Time, on ...*nodes.Node) {
	t.tb.Helper()
	for _, n := range on {
		t.wait(func() error { return t.load.wroteSince(n, since) })
		t.load.verify(t.cluster, n)
	}
	t.wait(func() error {
		owner, err := t.group.AwaitOnline(t.tb.Context(), on...)
		if err == nil && !slices.Contains(on, owner) {
			err = fmt.Errorf("the group is on %s", owner.Name)
		}
		return err
	})
}

// awaitSurvivor waits until one node goes on without the other, and returns it.
func (t *trial) awaitSurvivor(since time.Time) (survivor *nodes.Node) {
	t.tb.Helper()
	t.wait(func() (err error) {
		for _, survivor = range t.Nodes {
			failed := t.load.wroteSince(survivor, since)
			if failed == nil {
				failed = survivor.Try(t.tb.Context(), func(s *rawrpc.Session) error { return isDown(s, t.Next(survivor)) })
			}
			if failed == nil {
				return nil
			}
			err = errors.Join(err, failed)
		}
		return err
	})
	t.awaitService(since, survivor)
	return survivor
}

func isDown(s *rawrpc.Session, n *nodes.Node) error {
	state, err := s.NodeState(n.Name)
	if err == nil && state != rawrpc.NodeDown {
		err = fmt.Errorf("%s has the state %d", n.Name, state)
	}
	return err
}

// awaitOnlyVote waits until a node has the only vote.
func (t *trial) awaitOnlyVote(n *nodes.Node) {
	t.tb.Helper()
	t.wait(func() error { return n.CheckStatus("1 of 1 votes needed") })
}

// single causes one fault, and waits until the votes have followed it. It returns the node that the
// cluster then depends on.
func (t *trial) single(f fault) (needed *nodes.Node) {
	t.tb.Helper()
	if f == loseStore {
		return t.withoutStore()
	}
	exposed := t.victim(f)
	if exposed == nil {
		exposed = t.leader // the follower normally wins a cut
	}
	t.check(t.group.Move(t.tb.Context(), exposed))
	needed = t.awaitSurvivor(t.inject(f))
	if !t.kind.hasDatabase {
		t.awaitOnlyVote(needed)
	}
	return needed
}

// withoutStore loses the store. That must be reported, and must not disturb the group.
func (t *trial) withoutStore() *nodes.Node {
	t.tb.Helper()
	_, before, err := t.group.ShortestGap()
	t.check(err)
	t.inject(loseStore)
	t.awaitOnlyVote(t.leader)
	t.shows("witness failed: "+t.store.Address, "status", "-o", "wide")
	t.shows("Witness Failed", "resource", "list")
	t.awaitService(time.Now(), t.Nodes...)
	if _, after, err := t.group.ShortestGap(); err != nil || after != before {
		t.tb.Fatalf("%d applications were restarted (%v)", after-before, err)
	}
	return t.WaitLeader(t.tb)
}

// pair causes two faults in turn. The cluster must go on unless the second takes a needed vote.
func (t *trial) pair(first, second fault) {
	t.tb.Helper()
	needed := t.single(first)
	since := t.inject(second)
	if t.victim(second) == needed || second == loseStore && t.kind.hasDatabase {
		nodes.Sleep(t.tb.Context(), 2*lease) // time for a wrong takeover
		return
	}
	nodes.Sleep(t.tb.Context(), lease) // a lease from before the fault proves nothing
	t.awaitService(since.Add(lease), needed)
}

// powerOff loses both nodes at the same moment, and then the store.
func (t *trial) powerOff() {
	t.tb.Helper()
	t.check(nodes.Each(t.Nodes, (*nodes.Node).Pause), nodes.Each(t.Nodes, (*nodes.Node).KillAll))
	t.inject(loseStore)
}

// coldStart starts two of the three parts in turn, which must form the cluster. One alone must not.
func (t *trial) coldStart(first, second fault) {
	t.tb.Helper()
	t.powerOff()
	since := time.Now()
	t.revive(first)
	if n := t.victim(first); n != nil {
		t.staysOut(n, since)
	}
	t.revive(second)
	t.awaitService(since, slices.DeleteFunc(slices.Clone(t.Nodes), func(n *nodes.Node) bool { return !n.Running() })...)
}

// staysOut checks for a lease that a node does not form a cluster.
func (t *trial) staysOut(n *nodes.Node, since time.Time) {
	t.tb.Helper()
	t.wait(func() error { return n.CheckStatus("no leader known") })
	nodes.Sleep(t.tb.Context(), lease)
	if err := n.CheckStatus("no leader known"); err != nil || t.load.wroteSince(n, since) == nil {
		t.tb.Fatalf("%s has formed a cluster (%v)", n.Name, err)
	}
}

// staleStart starts a node that has missed changes, while the node that has them is off.
func (t *trial) staleStart(stale *nodes.Node) {
	t.tb.Helper()
	current := t.single(map[*nodes.Node]fault{t.leader: killLeader, t.follower: killFollower}[stale])
	t.check(current.KillAll())
	since := time.Now()
	t.check(stale.Start())
	if t.kind.hasDatabase {
		t.awaitService(since, stale)
		return
	}
	t.wait(func() error { return stale.CheckStatus("waiting for " + current.Name) })
	t.staysOut(stale, since)
}

// force forces quorum on one node. The other one then reaches only the store, which must not vote for
// it any more.
func (t *trial) force() {
	t.tb.Helper()
	t.powerOff()
	t.revive(loseStore)
	since := t.inject(cutLink)
	t.check(t.follower.StartWith("run", "--force-quorum", "--confirm", t.follower.Name))
	t.awaitService(since, t.follower)
	t.shows(t.store.Address+", healthy", "quorum")
	t.revive(killLeader)
	t.staysOut(t.leader, since)
}
