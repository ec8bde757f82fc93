package validate

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/report"
)

// readyForWindows returns a cluster outside a domain, in which no check for Windows finds anything.
func readyForWindows() *Facts {
	f := healthy()
	f.Windows = WindowsCluster{Suffix: "lab.example", SuffixOfMachine: true, NameOnline: true, Persona: 2022, Tools: 2022, CallerSkew: time.Minute}
	f.Names = append(f.Names, Name{"C", []netip.Addr{address(0, 100)}})
	f.Nodes[0].Basics.Value.Held = []netip.Addr{address(0, 100)}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		n.Windows.Value = &WindowsNode{
			Management: true, EndpointMapperPort: 135, WSManPort: 5985, SMBServed: true, MachineDomain: "lab.example", Administrators: []string{"ann"},
		}
		var paths []Path
		for _, t := range f.WindowsTargets(n) {
			paths = append(paths, Path{Target: t})
		}
		var lookups []Lookup
		for _, name := range f.Names {
			lookups = append(lookups, Lookup{Name: name.Name, Addresses: name.Addresses}, Lookup{Name: name.Name + ".lab.example", Addresses: name.Addresses})
		}
		n.Paths.Value, n.Lookups.Value = &paths, &lookups
	}
	return f
}

func TestClustersThatAreReadyForWindows(t *testing.T) {
	member := readyForWindows()
	member.Windows.SuffixOfMachine = false
	for _, w := range member.windowsNodes {
		w.Domain, w.KerberosOnly, w.Administrators, w.MachineDomain = "lab.example", true, nil, "other.example"
	}
	for _, f := range []*Facts{readyForWindows(), member} {
		for _, c := range JudgeWindows(f).Checks {
			if c.Status != report.Pass || c.Summary == "" {
				t.Errorf("%+v", c)
			}
		}
	}
}

func TestEachObstacleForWindowsIsFound(t *testing.T) {
	for _, c := range []struct {
		check  string
		status report.Status
		want   string // in the message or the advice
		change func(f *Facts, n *Node, w *WindowsNode)
	}{
		{"management", report.Error, "windows.management", func(_ *Facts, _ *Node, w *WindowsNode) { w.Management = false }},
		{"management", report.Warning, "N1 is down", func(_ *Facts, n *Node, _ *WindowsNode) { *n = Node{Name: n.Name} }},
		{"management", report.Warning, "lacks the probe", func(_ *Facts, n *Node, _ *WindowsNode) { n.Windows = Result[WindowsNode]{Err: "lacks the probe"} }},
		{"smb", report.Error, "Install the packages samba", func(_ *Facts, _ *Node, w *WindowsNode) { w.SMBServed, w.SambaMissing = false, true }},
		{"smb", report.Error, "windows.smb is off", func(_ *Facts, _ *Node, w *WindowsNode) { w.SMBServed, w.SMBOff = false, true }},
		{"smb", report.Error, "in use", func(_ *Facts, _ *Node, w *WindowsNode) { w.SMBProblems = []string{"port 445 is in use"} }},
		{"smb", report.Error, "N1 serves no SMB.", func(_ *Facts, _ *Node, w *WindowsNode) { w.SMBServed = false }},
		{"ports", report.Error, "127.0.0.2", func(_ *Facts, n *Node, _ *WindowsNode) { n.Basics.Value.Address = netip.MustParseAddr("127.0.0.2") }},
		{"ports", report.Error, "rpc.endpoint_mapper_port", func(_ *Facts, _ *Node, w *WindowsNode) { w.EndpointMapperPort = 4135 }},
		{"ports", report.Warning, "windows.wsman_port", func(_ *Facts, _ *Node, w *WindowsNode) { w.WSManPort = 0 }},
		{"ports", report.Error, "445 (SMB) of N1 at 10.0.0.100", func(_ *Facts, n *Node, _ *WindowsNode) { (*n.Paths.Value)[3].Err = "no answer" }},
		{"names", report.Error, "not online", func(f *Facts, _ *Node, _ *WindowsNode) { f.Windows.NameOnline = false }},
		{"names", report.Warning, "DnsZone=SUFFIX", func(f *Facts, _ *Node, _ *WindowsNode) { f.Nodes[1].Windows.Value.MachineDomain = "lan" }},
		{"names", report.Warning, "10.0.0.2 N2.lab.example N2", func(_ *Facts, n *Node, _ *WindowsNode) { (*n.Lookups.Value)[3].Err = "no such host" }},
		{"names", report.Warning, "no fixed address", func(f *Facts, _ *Node, _ *WindowsNode) { f.Names = f.Names[:3] }},
		{"accounts", report.Error, "clusd user add", func(_ *Facts, _ *Node, w *WindowsNode) { w.Administrators = nil }},
		{"accounts", report.Error, "only Kerberos", func(_ *Facts, _ *Node, w *WindowsNode) { w.KerberosOnly = true }},
		{"accounts", report.Error, "cannot log on to N2, N3", func(_ *Facts, _ *Node, w *WindowsNode) { w.Domain = "lab.example" }},
		{"accounts", report.Error, "the account is disabled", func(f *Facts, _ *Node, _ *WindowsNode) {
			f.Windows.DomainProblem = "the account is disabled"
			for _, w := range f.windowsNodes {
				w.Domain = "lab.example"
			}
		}},
		{"clocks", report.Error, "Kerberos allows", func(_ *Facts, n *Node, _ *WindowsNode) { n.Clock.Value.Offset = 10 * time.Minute }},
		{"clocks", report.Warning, "machine that asks", func(f *Facts, _ *Node, _ *WindowsNode) { f.Windows.CallerSkew = -10 * time.Minute }},
		{"persona", report.Warning, "--persona 2019", func(f *Facts, _ *Node, _ *WindowsNode) { f.Windows.Tools = 2019 }},
	} {
		f := readyForWindows()
		c.change(f, &f.Nodes[0], f.Nodes[0].Windows.Value)
		for _, got := range JudgeWindows(f).Checks {
			first := got.Findings[0]
			if got.ID != c.check && got.Status != report.Pass {
				t.Errorf("%s: the check %s also reports %+v", c.want, got.ID, first)
			}
			if got.ID == c.check && (got.Status != c.status || !strings.Contains(first.Message+first.Advice, c.want)) {
				t.Errorf("%s: got %+v", c.want, first)
			}
		}
	}
}
