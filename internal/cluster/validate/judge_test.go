package validate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/api/location"
	"clusd/internal/api/report"
)

func address(network, node int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 0, byte(network), byte(node)})
}

// healthy returns three nodes on two networks, in which no check finds anything.
func healthy() *Facts {
	f := &Facts{
		Cluster: "C", Coordinator: "N1",
		Lease: Lease{Length: 5 * time.Second, Election: 300 * time.Millisecond, Handover: 100 * time.Millisecond},
	}
	for i := 1; i <= 3; i++ {
		n := Node{Name: fmt.Sprint("N", i), Up: true}
		for k := range 2 {
			n.Interfaces = append(n.Interfaces, Interface{
				ID: fmt.Sprint(i, "-", k), Network: fmt.Sprint("net", k), Adapter: fmt.Sprint("eth", k), Addresses: []netip.Addr{address(k, i)},
			})
		}
		n.Basics.Value = &Basics{
			Version: "2.0", Uptime: time.Hour, Address: address(0, i), PeerPort: 3344, GossipPort: 3343, ClientPorts: []Port{{"rpc.port", 3346}},
			MTUs: map[string]int{"eth0": 1500, "eth1": 9000}, BackupEvery: 24 * time.Hour, BackupAge: new(25 * time.Hour),
		}
		n.Clock.Value = &Clock{Offset: time.Millisecond, Uncertainty: time.Millisecond}
		n.Disk.Value = &Disk{Dir: "/db", Median: time.Millisecond, Worst: 80 * time.Millisecond, Free: 10 << 30}
		n.Kerberos.Value = &Kerberos{Keytab: "/keytab", Enabled: true, Notes: []string{"the key is right"}}
		n.Programs.Value = &Programs{Checked: 2, Deferred: 1}
		f.Health.Nodes = append(f.Health.Nodes, health.Node{Name: n.Name, State: "Up", KeepsQuorum: true})
		f.Health.Losses = append(f.Health.Losses, health.Loss{Node: n.Name})
		f.Nodes, f.Names = append(f.Nodes, n), append(f.Names, Name{n.Name, []netip.Addr{address(0, i)}})
	}
	for i := range f.Nodes {
		var paths []Path
		var lookups []Lookup
		for j := range f.Nodes {
			lookups = append(lookups, Lookup{Name: f.Names[j].Name, Addresses: f.Names[j].Addresses})
			for _, t := range Targets(&f.Nodes[i], &f.Nodes[j]) {
				if i != j {
					paths = append(paths, Path{Target: t, Packet: 1500})
				}
			}
		}
		f.Nodes[i].Paths.Value, f.Nodes[i].Lookups.Value = &paths, &lookups
	}
	return f
}

func TestHealthyClusterPassesEveryCheck(t *testing.T) {
	f := healthy()
	f.Nodes[1].Clock.Value = &Clock{Offset: 2 * time.Second, Uncertainty: 1500 * time.Millisecond} // a slow answer
	(*f.Nodes[0].Lookups.Value)[0].Addresses = []netip.Addr{netip.MustParseAddr("127.0.1.1")}
	f.Nodes[2].Basics.Value.BackupAge, f.Nodes[2].Basics.Value.Uptime = nil, time.Minute
	for _, c := range Judge(f).Checks {
		if c.Status != report.Pass || c.Summary == "" {
			t.Errorf("%+v", c)
		}
	}
}

// Each fault is reported by its check, with advice, and by no other check.
func TestFaults(t *testing.T) {
	const warning, failure = report.Warning, report.Error
	path := func(n *Node, i int) *Path { return &(*n.Paths.Value)[i] }
	failing := map[string]bool{}
	for _, c := range []struct {
		check  string
		status report.Status
		want   string
		damage func(f *Facts, n *Node) // n is N2
	}{
		{"nodes", failure, "N2 is down", func(_ *Facts, n *Node) { *n = Node{Name: n.Name} }},
		{"nodes", warning, "N2 is up, but was not checked: silent", func(_ *Facts, n *Node) {
			*n = Node{Name: n.Name, Up: true, Basics: Result[Basics]{Err: "silent"}}
		}},
		{"nodes", warning, `Node "N2" is Paused`, func(f *Facts, _ *Node) { f.Health.Nodes[1].State = "Paused" }},
		{"nodes", failure, `Node "N2" is Down`, func(f *Facts, n *Node) { *n, f.Health.Nodes[1].State = Node{Name: n.Name}, "Down" }},
		{"groups", failure, `Group "G" is Failed`, func(f *Facts, _ *Node) { f.Health.Groups = []health.Group{{ID: "g", Name: "G", State: "Failed"}} }},
		{"groups", warning, `Clone "pg" has no replica`, func(f *Facts, _ *Node) {
			f.Health.Groups = []health.Group{{ID: "g", Name: "G", State: "Online", Role: "pg"}}
			f.Health.Clones = []health.Clone{{Name: "pg", Replicas: []health.Replica{{Node: "N2", Unfit: "it lags"}}}}
		}},
		{"groups", warning, `Without N2, group "G" would stay down, because it must`, func(f *Facts, _ *Node) {
			f.Health.Losses[1].Groups = []health.Casualty{{Group: "Chosen", Chosen: true}, {Group: "G", Why: "it must"}}
		}},
		{"versions", warning, "clusd 2.0 on N1, N3; clusd 2.1 on N2", func(_ *Facts, n *Node) { n.Basics.Value.Version = "2.1" }},
		{"clocks", warning, "N2 is 3s ahead of N1", func(_ *Facts, n *Node) { n.Clock.Value.Offset = 3003 * time.Millisecond }},
		{"clocks", failure, "ahead of N2. Kerberos", func(_ *Facts, n *Node) { n.Clock.Value.Offset = -time.Hour }},
		{"network", failure, "from N2 to N1 on net1 drops packets of 1500 bytes", func(_ *Facts, n *Node) { path(n, 2).Dropped = true }},
		{"network", warning, "is unknown", func(_ *Facts, n *Node) { path(n, 0).Packet = 0 }},
		{"network", warning, "1500 on N2 eth1; 9000 on N1 eth1, N3 eth1", func(_ *Facts, n *Node) { n.Basics.Value.MTUs["eth1"] = 1500 }},
		{"network", failure, "between N1 and N2 on net1", func(_ *Facts, n *Node) { n.Interfaces[1].Lost = []string{"1-1"} }},
		{"network", warning, "Only one network connects N1 and N2; N2 and N3", func(_ *Facts, n *Node) { n.Interfaces = n.Interfaces[:1] }},
		{"ports", failure, "3344 (node.port) of N1 at 10.0.0.1 is not reachable from N2, N3", func(f *Facts, n *Node) {
			path(n, 0).Err, path(&f.Nodes[2], 0).Err = "no answer", "no answer"
		}},
		{"ports", warning, "3346 (rpc.port)", func(_ *Facts, n *Node) { path(n, 4).Err = "connection refused" }},
		{"ports", warning, "no time left for 1 port", func(_ *Facts, n *Node) { path(n, 0).Untested = true }},
		{"names", warning, "On N2, the name N1 does not resolve", func(_ *Facts, n *Node) { (*n.Lookups.Value)[0].Err = "no such host" }},
		{"names", warning, "N3 resolves to [127.0.1.1]", func(_ *Facts, n *Node) {
			(*n.Lookups.Value)[2].Addresses = []netip.Addr{netip.MustParseAddr("127.0.1.1")}
		}},
		{"disk", warning, "on N2 takes 60ms", func(_ *Facts, n *Node) { n.Disk.Value.Median = 60 * time.Millisecond }},
		{"disk", warning, "at worst 1s", func(_ *Facts, n *Node) { n.Disk.Value.Worst = time.Second }},
		{"disk", failure, "outlast the lease of 5s", func(_ *Facts, n *Node) { n.Disk.Value.Median = 400 * time.Millisecond }},
		{"disk", failure, "Disk stalled: N2", func(_ *Facts, n *Node) { n.Disk.Value.Stalled = true }},
		{"disk", failure, "Disk full: N2", func(_ *Facts, n *Node) { n.Disk.Value.Full = true }},
		{"disk", warning, "Disk nearly full: N2", func(f *Facts, _ *Node) { f.Health.Nodes[1].Disk = health.DiskLow }},
		{"disk", warning, "N2 could not be checked: frozen", func(_ *Facts, n *Node) { n.Disk = Result[Disk]{Err: "frozen"} }},
		{"fencing", warning, "N2 is unfenced", func(_ *Facts, n *Node) { n.Basics.Value.Unfenced = true }},
		{"fencing", warning, "without cgroups", func(_ *Facts, n *Node) { n.Basics.Value.NoCgroups = true }},
		{"quorum", warning, "can stop the cluster", func(f *Facts, _ *Node) { f.Health.Nodes[1].KeepsQuorum = false }},
		{"quorum", failure, "W does not work: gone", func(f *Facts, _ *Node) { f.Witness = &Witness{Name: "W", Problem: "gone"} }},
		{"quorum", warning, "N2 took 1s to read the witness", func(f *Facts, _ *Node) {
			f.Witness = &Witness{Budget: time.Millisecond, Latencies: []Latency{{"N1", time.Millisecond}, {"N2", time.Second}}}
		}},
		{"quorum", warning, "without the database: W (small", func(f *Facts, _ *Node) { f.Health.Witness = health.Witness{Name: "W", DatabaseProblem: "small"} }},
		{"quorum", failure, "Witness failed: W (gone", func(f *Facts, _ *Node) { f.Health.Witness = health.Witness{Name: "W", Problem: "gone"} }},
		{"quorum", warning, "at risk: W (it ends", func(f *Facts, _ *Node) {
			f.Health.Witness = health.Witness{Name: "W", Flaws: []location.Flaw{{Cause: "it ends"}}}
		}},
		{"quorum", failure, "N2: leases", func(f *Facts, _ *Node) {
			f.Health.Witness = health.Witness{Flaws: []location.Flaw{{Cause: "leases", Serious: true, Nodes: []string{"N2"}}}}
		}},
		{"kerberos", warning, "N2: old key", func(_ *Facts, n *Node) { n.Kerberos.Value.Problems = []string{"old key"} }},
		{"kerberos", warning, "off on N2", func(_ *Facts, n *Node) { n.Kerberos.Value = &Kerberos{} }},
		{"kerberos", failure, "no client can log on", func(_ *Facts, n *Node) { n.Kerberos.Value = &Kerberos{Required: true} }},
		{"programs", failure, `"app" of group "G" would fail on N2: gone`, func(_ *Facts, n *Node) {
			n.Programs.Value.Lacks = []Lack{{"G", "app", false, "gone"}}
		}},
		{"programs", warning, "cannot move to N2", func(_ *Facts, n *Node) { n.Programs.Value.Lacks = []Lack{{"G", "app", true, "gone"}} }},
		{"limits", warning, "has hung: N2", func(_ *Facts, n *Node) { n.Basics.Value.NoWatchdog = true }},
		{"limits", warning, "has hung: N2", func(_ *Facts, n *Node) {
			n.Basics.Value.NoWatchdog, n.Basics.Value.Unfenced, n.FenceDevices = true, true, []string{"bmc"}
		}},
		{"limits", warning, "more than 5s: N2", func(_ *Facts, n *Node) { n.Basics.Value.Virtual = true }},
		{"limits", warning, "lease of 1s is short", func(f *Facts, _ *Node) { f.Lease.Length = time.Second }},
		{"limits", warning, "former owner: a, b, c, d, e and 2 more", func(f *Facts, _ *Node) { f.UnreservedDisks = strings.Split("abcdefg", "") }},
		{"limits", warning, `Container "wiki_web_1" of resource "wiki" has the restart policy "always"`, func(_ *Facts, n *Node) {
			n.Programs.Value.RestartPolicies = []RestartPolicy{{Resource: "wiki", Container: "wiki_web_1", Policy: "always"}}
		}},
		{"limits", warning, "until clusd stops them: web", func(_ *Facts, n *Node) { n.Programs.Value.StartAtBoot = []string{"web"} }},
		{"claims", failure, "Both node N1 and resource ip use the address", func(f *Facts, _ *Node) {
			f.Claims.Duplicates = []Duplicate{{Resource: "resource ip", Holder: "node N1", Thing: "the address"}}
		}},
		{"claims", warning, "cannot run on the same node", func(f *Facts, _ *Node) { f.Claims.Duplicates = []Duplicate{{PerNode: true}} }},
		{"backup", warning, "N2 is 49h0m0s old", func(_ *Facts, n *Node) { n.Basics.Value.BackupAge = new(49 * time.Hour) }},
		{"backup", failure, "N2 has made no scheduled backup", func(_ *Facts, n *Node) { n.Basics.Value.BackupAge = nil }},
		{"backup", warning, "lack the cluster's key", func(f *Facts, _ *Node) { f.Health.NoRecipient = true }},
		{"backup", warning, "No node makes", func(f *Facts, _ *Node) {
			for _, b := range f.answering() {
				b.BackupEvery = 0
			}
		}},
	} {
		f := healthy()
		c.damage(f, &f.Nodes[1])
		r := Judge(f)
		failing[c.check] = true
		for _, got := range r.Checks {
			first := got.Findings[0]
			if got.ID != c.check && got.Status != report.Pass {
				t.Errorf("%s: %s has %+v", c.want, got.ID, first)
			}
			if got.ID == c.check && (r.Status != c.status || got.Status != c.status || !strings.Contains(first.Message, c.want) || first.Advice == "" && f.Health.Witness.Flaws == nil && f.Health.Witness.DatabaseProblem == "") {
				t.Errorf("%s: want %s %q, got %+v", c.check, c.status, c.want, first)
			}
		}
	}
	for _, c := range checks {
		if !failing[c.id] {
			t.Errorf("no case makes the check %s fail", c.id)
		}
	}
}

func TestLimitsAfterForcedQuorum(t *testing.T) {
	f := healthy()
	f.NewEpoch, f.Nodes[1], f.Witness = true, Node{Name: "N2"}, &Witness{Name: "W", Store: true, Problem: "gone"}
	f.UnreservedDisks, f.UnfencedDiskTakeover = []string{"d"}, true
	var out findings
	checkLimits(f, &out)
	for _, want := range []string{"form a second cluster: N2", "W may still give its vote", "Never restore", "UnfencedDiskTakeover is set"} {
		if !strings.Contains(fmt.Sprint(out.list), want) {
			t.Errorf("no finding says %q: %v", want, out.list)
		}
	}
}

func TestOldNodeIsAFinding(t *testing.T) {
	f := healthy()
	f.Nodes[1] = Node{Name: "N2", Up: true, Old: true}
	for _, c := range Judge(f).Checks {
		if warns := c.Status == report.Warning; warns != (c.ID == "nodes" || c.ID == "versions") {
			t.Errorf("%+v", c)
		}
	}
}

func TestReportIsBounded(t *testing.T) {
	f := healthy()
	f.Nodes[0].Programs.Value.Lacks = slices.Repeat([]Lack{{Problem: strings.Repeat("ä", 1000)}}, 500)
	for _, c := range Judge(f).Checks {
		if len(c.Findings) > maxFindings || len(c.Findings[0].Message) > maxMessage+len("…") {
			t.Errorf("%s has %d findings, the first of %d bytes", c.ID, len(c.Findings), len(c.Findings[0].Message))
		}
		if c.ID == "programs" && !strings.HasPrefix(c.Summary, "500 errors (100 of ") {
			t.Errorf("summary: %s", c.Summary)
		}
	}
}

func TestTargets(t *testing.T) {
	f := healthy()
	list := func() (s string) {
		for _, target := range Targets(&f.Nodes[0], &f.Nodes[1]) {
			s += target.To.String() + " "
		}
		return s
	}
	f.Nodes[1].Interfaces[0].Lost = []string{"1-0"}
	if got := list(); got != "10.0.1.2:3344 10.0.1.2:3343 " {
		t.Errorf("with a lost link: %s", got)
	}
	f.Nodes[1].Interfaces = nil
	if got := list(); got != "10.0.0.2:3344 10.0.0.2:3346 " {
		t.Errorf("without a shared network: %s", got)
	}
}

func TestFencingDevice(t *testing.T) {
	f := healthy()
	f.Nodes[1].Basics.Value.Unfenced, f.Nodes[1].FenceDevices = true, []string{"bmc"}
	for _, c := range Judge(f).Checks {
		if c.ID == "fencing" && (c.Status != report.Pass || !strings.Contains(c.Summary, "1 of them by a device")) {
			t.Errorf("got %+v", c)
		}
	}
}
