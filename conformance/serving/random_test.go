//go:build system || long

package serving

import (
	"cmp"
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/internal/api/application"
)

// settleTime is how long an application must serve until its next outage is another incident.
const settleTime = 10 * time.Second

// trial does random faults and chores to the application.
type trial struct {
	*lab
	random *rand.Rand
	owner  *nodes.Node
	// broken are the standbys with a defect. The cluster has met each of those in a start.
	broken map[*nodes.Node]bool
}

func (r *trial) standby() *nodes.Node {
	others := slices.DeleteFunc(slices.Clone(r.Nodes), func(n *nodes.Node) bool { return n == r.owner })
	return others[r.random.IntN(len(others))]
}

func (r *trial) repair(list ...*nodes.Node) {
	for _, n := range list {
		r.spoil(sound, n)
		delete(r.broken, n)
	}
}

// events are the faults and chores. After each, the application must come to serve by itself.
var events = map[string]func(r *trial){
	"the server hangs":   func(r *trial) { r.signal(r.owner, syscall.SIGSTOP) },
	"the server crashes": func(r *trial) { r.signal(r.owner, syscall.SIGKILL) },
	"the server stumbles": func(r *trial) {
		r.signal(r.owner, syscall.SIGSTOP)
		time.Sleep(time.Second)
		r.signal(r.owner, syscall.SIGCONT)
	},
	"all nodes refuse for a while": func(r *trial) {
		r.spoil(unavailable, r.Nodes...)
		time.Sleep(time.Duration(1+r.random.IntN(25)) * time.Second)
		r.repair(r.Nodes...)
	},
	"a restart": func(r *trial) { r.must("resource", "restart", "server", "--wait", "--yes") },
	"a move to a slow node": func(r *trial) {
		to := r.standby()
		r.repair(to)
		r.spoil(slowStart, to)
		r.must("group", "move", name, to.Name, "--wait", "--yes")
		r.requireServed()
	},
	"a move to a broken node": func(r *trial) {
		to := r.standby()
		r.spoil([]defect{unavailable, exits}[r.random.IntN(2)], to)
		r.broken[to] = true
		r.fails("", "group", "move", name, to.Name, "--wait", "--yes")
	},
	"a drill": func(r *trial) {
		if out, err := r.clusctl("application", "drill", name, "--yes"); (err != nil) != (len(r.broken) > 0) {
			r.tb.Fatalf("with %d broken standbys: %v\n%s", len(r.broken), err, out)
		}
		r.requireServed()
	},
	"a repair": func(r *trial) { r.repair(r.Nodes...) },
}

// requireServed requires that a command has not returned before the client is served. The client
// learns of a new owner of the address a moment after the check.
func (r *trial) requireServed() {
	r.tb.Helper()
	returned := time.Now()
	r.client.await(r.tb, time.Second)
	if o := r.client.longest(returned); o.ended.Sub(returned) > tolerance {
		r.tb.Errorf("the client was served %v after the command had returned", o.ended.Sub(returned))
	}
}

// losePromisedNode cuts the owner's power at once if the cluster promises to survive that. It
// returns the lost node, or nil.
func (r *trial) losePromisedNode() *nodes.Node {
	a := r.application()
	if a.Failover.Verdict != application.Yes {
		r.tb.Logf("no promise: %+v", a.Failover)
		return nil
	}
	lost := r.Nodes[slices.IndexFunc(r.Nodes, func(n *nodes.Node) bool { return n.Name == a.Nodes[0] })]
	r.check(lost.Crash())
	return lost
}

// compare checks the incidents since a time against the client's record.
func (r *trial) compare(since time.Time) {
	r.tb.Helper()
	recorded, seen := r.incidents(since), r.client.outages(since, 2*askEvery)
	for _, i := range recorded {
		r.tb.Log(i.Text)
		var waited time.Duration
		for _, o := range seen {
			if o.ended.After(i.Began.Add(-tolerance)) && o.began.Before(i.Ended.Add(tolerance)) {
				waited += o.length()
			}
		}
		down := time.Duration(i.DownSeconds * float64(time.Second))
		if (down - waited).Abs() > time.Duration(i.Interruptions)*tolerance {
			r.tb.Errorf("the client waited %v: %+v", waited, i)
		}
	}
	// A planned interruption is listed only from 5 s on, and a failing check has the fail time.
	const unlisted = 5*time.Second + tolerance
	for _, o := range seen {
		covers := func(i application.Incident) bool {
			return i.Began.Before(o.began.Add(tolerance)) && i.Ended.After(o.ended.Add(-tolerance))
		}
		if o.length() > unlisted && !slices.ContainsFunc(recorded, covers) {
			r.tb.Errorf("no one incident covers the outage from %v to %v: %+v", o.began, o.ended, recorded)
		}
	}
}

// round makes an event happen, and then may lose a node.
func (r *trial) round(event string, losesNode bool) {
	r.tb.Helper()
	began := time.Now()
	r.tb.Logf("%s on %s", event, r.owner.Name)
	// Thresholds are not the subject here. They would end the recovery from so many failures.
	r.must("group", "online", name)
	events[event](r)
	r.client.await(r.tb, time.Second)
	var lost *nodes.Node
	if losesNode {
		lost = r.losePromisedNode()
	}
	r.owner = r.lab.owner(settleTime + tolerance)
	r.compare(began)
	if lost != nil {
		r.tb.Logf("%s was lost, and %s serves", lost.Name, r.owner.Name)
		r.check(errors.Join(lost.Restart(), r.Ready(r.tb.Context()), r.ThreeVotes(r.tb.Context())))
	}
}

// Under random faults and chores, each incident is what the client has seen. A node is lost whenever
// the cluster has just promised to survive that. SOAK=1h runs it for an hour.
func TestClaimsMatchClient(t *testing.T) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	r := &trial{lab: newLab(t, nodes.FaultOptions{}), random: rand.New(rand.NewPCG(seed, 0)), broken: map[*nodes.Node]bool{}}
	r.create(quickCheck)
	r.check(r.ThreeVotes(t.Context()))
	r.owner = r.Nodes[0]
	names := slices.Sorted(maps.Keys(events))
	for round := range soak.Rounds(t, 2, 150) {
		if r.round(names[r.random.IntN(len(names))], round == 0 || r.random.IntN(2) == 0); t.Failed() {
			t.Fatal(r.must("history", "--limit", "40"))
		}
	}
}
