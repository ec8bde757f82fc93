package health

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/location"
)

// healthy returns three nodes with the group Shop, and the clone pg whose primary is on N1.
func healthy() *Snapshot {
	s := &Snapshot{
		Cluster: "C", Node: "N1", Networks: []Network{{ID: "n", Name: "Net", State: "Up"}}, Clones: []Clone{{Name: "pg"}},
		Groups: []Group{{ID: "Shop", Name: "Shop", State: "Online", Owner: "N1"}, {ID: "DB", Name: "DB", State: "Online", Owner: "N1", Role: "pg"}},
	}
	for _, n := range []string{"N1", "N2", "N3"} {
		s.Nodes = append(s.Nodes, Node{ID: n[1:], Name: n, State: "Up", KeepsQuorum: true})
		s.Interfaces = append(s.Interfaces, Interface{n, n + " - eth0", "Up", "Net"})
		s.Groups = append(s.Groups, Group{ID: "pg-" + n, Name: "pg-" + n, State: "Online", Owner: n, Instance: "pg"})
		if n != "N1" {
			s.Clones[0].Replicas = append(s.Clones[0].Replicas, Replica{Node: n, Group: "pg-" + n})
		}
	}
	return s
}

// stop gives a group a state in which it runs less than it should.
func (s *Snapshot) stop(name, state string, resources ...Resource) *Group {
	g := &s.Groups[slices.IndexFunc(s.Groups, func(g Group) bool { return g.Name == name })]
	g.State, g.Lacking, g.Resources = state, true, resources
	return g
}

func (s *Snapshot) loseN3() {
	n := &s.Nodes[2]
	n.State, s.Interfaces[2].State, s.Clones[0].Replicas[1].Unfit = "Down", "Unavailable", "down"
	s.stop("pg-"+n.Name, "Offline").Nodes = []string{n.Name}
}

func (s *Snapshot) disconnect() {
	for i := range s.Clones[0].Replicas {
		s.Clones[0].Replicas[i].Unfit = "its promotion score is negative"
	}
}

var crashed = Resource{Name: "app", State: "Failed", Failure: "exit status 1", Retry: 90 * time.Second, Recovery: "no restart is left"}

// Each case lists its problems as "kind severity +explained kinds: line".
var problemCases = []struct {
	name   string
	change func(s *Snapshot)
	want   []string
}{
	{"nothing", func(*Snapshot) {}, nil},
	{"a group that was taken offline", func(s *Snapshot) { s.Groups[0].State = "Offline" }, nil},
	{"an update that runs", func(s *Snapshot) {
		s.Nodes[2].State = "Paused"
		s.Update = []byte(`{"token":"t","left":["N3"],"current":{"step":"command"}}`)
	}, []string{`node-paused warning: node "N3" is Paused: it is being updated$`}},
	{"an update that has stopped between two nodes", func(s *Snapshot) {
		s.Nodes[2].State = "Paused"
		s.Update = []byte(`{"done":["N1"],"left":["N2","N3"]}`)
	}, []string{`update-stopped warning: cluster update has stopped`, `node-paused warning: node "N3" is Paused: clusctl node resume N3$`}},
	{"the update of a later release", func(s *Snapshot) { s.Update = []byte(`{"current":{"step":"new"}}`) }, nil},
	{"a first start", func(s *Snapshot) { s.stop("Shop", "Pending", Resource{State: "OnlinePending"}) }, nil},
	{"a clone with one instance", func(s *Snapshot) { s.Clones[0].Replicas = nil }, nil},
	{"one replica is enough", func(s *Snapshot) { s.Clones[0].Replicas[0].Unfit = "has no promotion score" }, nil},
	{"restarts that have ended", func(s *Snapshot) {
		s.Groups[0].Resources = []Resource{{State: "Online", Restarts: 5, FailedAgo: loopQuiet}}
	}, nil},
	{"a dead node that gossip lists", func(s *Snapshot) {
		s.loseN3()
		s.Nodes[2].Isolated, s.Nodes[2].Quarantined = true, true
	}, []string{`node-down warning +instance-offline: node "N3" is Down: group "pg-N3" waits for it; start clusd there; if it runs, check`}},
	{
		"another version", func(s *Snapshot) { s.Nodes[2].State, s.Nodes[2].Incompatible = "Down", true },
		[]string{`node-down warning: node "N3" is Down: it runs an incompatible version; install`},
	},
	{"a chain of groups behind a down node", func(s *Snapshot) {
		s.loseN3()
		s.Groups = append(s.Groups, Group{ID: "Disk", Name: "Disk"})
		s.stop("Shop", "Offline").Providers = []string{"DB", "Disk"}
		g := s.stop("Disk", "Offline")
		g.Nodes, g.Waits = []string{"N3"}, "N3 may still write"
	}, []string{`node-down critical +group-offline +group-offline +instance-offline: node "N3" is Down: group "Disk" is Offline: N3 may still write; groups "Shop", "pg-N3" wait for it; start`}},
	{"a group behind a failed one", func(s *Snapshot) {
		s.Groups = append(s.Groups, Group{ID: "Web", Name: "Web", State: "Offline", Lacking: true, Providers: []string{"Shop"}})
		s.stop("Shop", "Failed", crashed).Startable = true
	}, []string{`group-failed critical +group-offline: group "Shop" is Failed: resource "app" failed (exit status 1, next attempt within 2 min); no restart is left; group "Web" waits for it; fix that, then: clusctl group online Shop$`}},
	{"groups that wait for each other", func(s *Snapshot) {
		s.Groups = append(s.Groups, Group{ID: "Web", Name: "Web", State: "Offline", Lacking: true, Providers: []string{"Shop"}})
		s.stop("Shop", "Offline").Providers = []string{"Web"}
	}, []string{`group-offline critical +group-offline: group "Web" is Offline: group "Shop" waits for it$`}},
	{
		"a group that does not start by itself", func(s *Snapshot) { s.stop("Shop", "Offline").Startable = true },
		[]string{`group-offline critical: group "Shop" is Offline: clusctl group online Shop$`},
	},
	{"a failed start during the next attempt", func(s *Snapshot) {
		s.stop("pg-N2", "Pending", Resource{Name: "pg2", State: "OnlinePending", FailedStarts: 4, Failure: "no WAL"})
	}, []string{`repeated-failures critical: resource "pg2" of group "pg-N2" keeps failing: attempt 5 to start it is under way (last failure: no WAL); fix that$`}},
	{"a program that exits soon after each start", func(s *Snapshot) {
		s.Groups[0].Resources = []Resource{{Name: "app", State: "Online", Restarts: 3, FailedAgo: time.Second}}
	}, []string{`repeated-failures critical: resource "app" of group "Shop" keeps failing: it was restarted 3 times within 10 min`}},
	{
		"a primary that cannot be demoted", func(s *Snapshot) { s.stop("DB", "Failed", Resource{Name: "role", State: "Failed", Blocked: "timeout"}) },
		[]string{`cannot-stop critical +no-primary: resource "role" cannot be stopped on N1: timeout; no other instance is promoted`},
	},
	{"nor stopped with its instance", func(s *Snapshot) {
		s.Clones[0].Replicas = append(s.Clones[0].Replicas, Replica{"N1", "pg-N1", "its instance is not online"})
		s.stop("DB", "Failed", Resource{Name: "role", State: "Failed", Blocked: "timeout"})
		s.stop("pg-N1", "Failed", Resource{Name: "pg1", State: "Failed", Blocked: "timeout"})
	}, []string{`cannot-stop critical +no-primary: resource "pg1" cannot be stopped on N1: timeout; it cannot be restarted; no other instance is promoted`}},
	{
		"a stray", func(s *Snapshot) {
			s.stop("Shop", "Failed", Resource{State: "Failed", Strays: []Stray{{"N2", "it may run on N2"}}})
		},
		[]string{`may-run-elsewhere critical: it may run on N2$`},
	},
	{"a stray on a down node", func(s *Snapshot) {
		s.Nodes[1].State = "Down"
		s.stop("Shop", "Failed", Resource{State: "Failed", Strays: []Stray{{"N2", "it may run on N2"}}})
	}, []string{`node-down critical +may-run-elsewhere: node "N2" is Down: it may run on N2; start`}},
	{
		"a node fails a connectivity check", func(s *Snapshot) { s.Checks = []Check{{"gateway", []string{"N2"}, 2}, {"dns", nil, 3}} },
		[]string{`connectivity-check-failing warning: connectivity check "gateway" reaches no host from N2: groups that need it leave`},
	},
	{
		"no replica replicates", (*Snapshot).disconnect,
		[]string{`no-replica warning: clone "pg" has no replica that could take over: N2: its promotion score is negative, N3: its`},
	},
	{"the only replica is paused", func(s *Snapshot) {
		s.disconnect()
		s.Nodes[1].State, s.Clones[0].Replicas[0].Unfit = "Paused", "paused"
	}, []string{`node-paused warning +no-replica: node "N2" is Paused: clone "pg" has no replica that could take over (N2: paused, N3: its promotion score is negative); clusctl node resume N2$`}},
	{"a slow start", func(s *Snapshot) { s.stop("Shop", "Pending").Pending = pendingGrace }, nil},
	{
		"a start hangs", func(s *Snapshot) { s.stop("Shop", "Pending").Pending = 2 * pendingGrace },
		[]string{`group-offline critical: group "Shop" has been Pending for more than a minute`},
	},
	{"no primary", func(s *Snapshot) {
		s.disconnect()
		s.stop("DB", "Offline").Waits = "it waits for the instances to start"
	}, []string{`no-primary critical +group-offline: clone "pg" lacks its primary: group "DB" is Offline: it waits for the instances to start$`}},
	{"no primary because of a down node", func(s *Snapshot) {
		s.disconnect()
		s.loseN3()
		s.stop("DB", "Offline")
	}, []string{`node-down critical +instance-offline +group-offline +no-primary: node "N3" is Down: clone "pg" lacks its primary; groups`}},
	{
		"disks", func(s *Snapshot) { s.Nodes[0].Disk, s.Nodes[1].Disk, s.Nodes[2].Disk = DiskFull, DiskStalled, DiskLow },
		[]string{`disk-full critical: disk full: N1 (it refuses changes: free`, `disk-stalled critical: disk stalled: N2 (`},
	},
	{"a stalled disk takes its node down", func(s *Snapshot) {
		s.loseN3()
		s.Nodes[2].Disk = DiskStalled
	}, []string{`disk-stalled critical +node-down +instance-offline: disk stalled: N3 (writes to its database do not finish, and the node is Down; group`}},
	{
		"stores", func(s *Snapshot) {
			s.Nodes[0].Store, s.Nodes[0].StoreCause, s.Nodes[1].Store = StoreDisputed, "checksum", StoreRepaired
		},
		[]string{`store-disputed critical: store disputed: N1 (checksum: start the nodes`},
	},
	{"no quorum", func(s *Snapshot) {
		s.loseN3()
		s.NoQuorum, s.Suspended, s.Nodes[1].Unreachable, s.Nodes[2].Unreachable = true, []string{"app"}, true, true
	}, []string{`no-quorum critical: no quorum on N1: it cannot reach N2, N3; suspended now: app; start clusd there`}},
	{
		"old data", func(s *Snapshot) { s.NoQuorum, s.WaitsFor = true, "N2" },
		[]string{`no-quorum critical: no quorum on N1: waiting for N2: it has changes that this node lacks; start N2;`},
	},
	{"a failed witness", func(s *Snapshot) {
		s.Witness = Witness{Name: "//fs/w", Problem: "refused", Flaws: []location.Flaw{{Cause: "harmless"}}}
		s.stop("Shop", "Failed", Resource{State: "Failed", Witness: true}).Startable = true
	}, []string{`witness-failed warning +group-failed: witness failed: //fs/w (refused; it gets its vote back by itself`}},
	{
		"a dead witness machine", func(s *Snapshot) { s.Witness = Witness{Name: "W", Machine: true, Problem: "silent"} },
		[]string{`witness-failed warning: witness failed: W (silent; `},
	},
	{"a network that is not used", func(s *Snapshot) {
		s.Networks = append(s.Networks, Network{"o", "Old", "Down", true}, Network{"p", "Other", "Partitioned", true})
		s.Interfaces = append(s.Interfaces, Interface{"o1", "N1 - eth1", "Failed", "Old"})
	}, nil},
	{"a failed witness beside another failure", func(s *Snapshot) {
		s.Witness = Witness{Name: "w", Problem: "refused"}
		s.stop("Shop", "Failed", Resource{State: "Failed", Witness: true}, crashed)
	}, []string{`witness-failed warning: `, `group-failed critical: `}},
	{
		"a partition", func(s *Snapshot) { s.Networks[0].State, s.Interfaces[1].State = "Partitioned", "Unreachable" },
		[]string{`network-failed warning +interface-failed: network "Net" is Partitioned: interface "N2 - eth0" is Unreachable; check`},
	},
	{
		"groups without a carrier", func(s *Snapshot) {
			s.Groups[0].Outage = Outage{"eth0 has no carrier", "stays", true}
			s.Groups[1].Outage = s.Groups[0].Outage
		},
		[]string{`group-unreachable critical +group-unreachable: clients cannot reach groups "Shop", "DB" on N1: eth0 has no carrier; each group stays`},
	},
	{
		"a group without heartbeats", func(s *Snapshot) { s.Groups[0].Outage = Outage{"eth0 is silent", "stays", false} },
		[]string{`group-unreachable warning: clients may be unable to reach group "Shop" on N1: eth0 is silent; the group stays`},
	},
	{"a cable", func(s *Snapshot) { s.Interfaces[1].State = "Failed" }, []string{`interface-failed warning: interface "N2 - eth0" is Failed: `}},
	{"quarantine", func(s *Snapshot) { s.Nodes[1].Quarantined = true }, []string{
		`node-quarantined warning: quarantined: N2 (failed too often, so it gets a group only if no other node can host it: find the cause, then: clusctl node clear-quarantine N2)$`,
	}},
	{"maintenance", func(s *Snapshot) { s.Maintenance = true }, []string{
		`maintenance warning: cluster "C" is in maintenance mode: nothing is checked, restarted or moved; finish the work, then: clusctl cluster maintenance off$`,
	}},
}

func problemLines(r Report) (got []string) {
	for _, p := range r.Problems {
		head := fmt.Sprint(p.Kind, " ", p.Severity)
		for _, e := range p.Explains {
			head += " +" + string(e.Kind)
		}
		got = append(got, head+": "+p.String()+"$")
	}
	return got
}

func TestProblems(t *testing.T) {
	for _, c := range problemCases {
		s := healthy()
		c.change(s)
		r := Assess(*s)
		got := problemLines(r)
		if !slices.EqualFunc(got, c.want, strings.HasPrefix) || r.Well != (c.want == nil) {
			t.Errorf("%s: well %t\n got %s\nwant %s", c.name, r.Well, strings.Join(got, "\n     "), strings.Join(c.want, "\n     "))
		}
	}
}

func TestNotes(t *testing.T) {
	s := healthy()
	s.Nodes[0].Unfenced, s.Nodes[2].Unfenced, s.Nodes[1].Disk, s.Groups[0].Unsuspendable, s.Groups[1].Unsuspendable = true, true, DiskLow, "a", "b"
	want := []string{"disk nearly full: N2 (", "unfenced: N1 N3 (", `cannot be suspended: "DB" because of "b", "Shop" because of "a" (`}
	if r := Assess(*s); !r.Well || !slices.EqualFunc(Lines(r.Notes), want, strings.HasPrefix) {
		t.Errorf("well %t, notes %q", r.Well, Lines(r.Notes))
	}
}

func TestQuorumOutlook(t *testing.T) {
	for nodes, want := range map[string]string{ // the states; quorum needs those with an exclamation mark
		"Up! Up Up":         "does not survive the loss of N1: see clusctl quorum",
		"Up Up Up":          "keeps quorum if any one node is lost; whether all groups would run again is not known",
		"Up!":               "does not survive the loss of its only active node: add nodes",
		"Up! Down":          "does not survive the loss of its only active node: start N2",
		"Up! Up!":           "does not survive the loss of a node: add a node or a witness",
		"Up! Up! Down Down": "does not survive the loss of a node: start N3, N4",
		"Up! Paused Down":   "does not survive the loss of N1: start N3",
		"Down Down":         "no node is up",
	} {
		var s Snapshot
		for i, word := range strings.Fields(nodes) {
			state, needed := strings.CutSuffix(word, "!")
			s.Nodes = append(s.Nodes, Node{Name: fmt.Sprint("N", i+1), State: state, KeepsQuorum: !needed})
		}
		if r := Assess(s); r.NextFailure != want || r.SurvivesAny {
			t.Errorf("%s: %q, not %q", nodes, r.NextFailure, want)
		}
	}
}

func TestKindsAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/health.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, kind := range Kinds() {
		if row := fmt.Sprintf("| `%s` | %s |", kind, kinds[kind].severity); !strings.Contains(string(page), row) {
			t.Errorf("docs/reference/health.md lacks %s", row)
		}
	}
}

func BenchmarkAssess(b *testing.B) {
	for name, g := range map[string]Group{
		"online":  {State: "Online"},
		"waiting": {State: "Offline", Lacking: true, Nodes: []string{"N3"}, Waits: "no node can run it"},
		"failed":  {State: "Failed", Lacking: true, Startable: true, Resources: []Resource{crashed}},
	} {
		s := healthy()
		s.loseN3()
		for i := range 10_000 {
			g.ID, g.Name = fmt.Sprint(i), fmt.Sprint("Group ", i)
			s.Groups = append(s.Groups, g)
		}
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				Assess(*s)
			}
		})
	}
}
