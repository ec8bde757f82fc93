package validate

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/report"
)

// This file judges whether a cluster is ready for Windows' tools.

// Ports that Windows' tools cannot be told to change.
const (
	endpointMapperPort = 135
	smbPort            = 445
	wsmanPort          = 5985
)

// WindowsCluster holds the facts for JudgeWindows that do not belong to one node.
type WindowsCluster struct {
	Suffix          string        // of the cluster's full name
	SuffixOfMachine bool          // nothing sets the suffix, so each node takes that of its machine
	DomainProblem   string        // why the coordinator cannot log on to the domain as the cluster
	NameOnline      bool          // the cluster has a name resource, and it is online
	Persona         int           // the year of the Windows Server that the cluster reports
	Tools           int           // the same for the client's tools; 0 if unknown
	CallerSkew      time.Duration // how far the caller's clock is ahead; 0 if unknown
}

// WindowsNode describes what one node offers to Windows' tools.
type WindowsNode struct {
	Management         bool // windows.management
	EndpointMapperPort uint16
	WSManPort          uint16

	SMBOff       bool // by windows.smb
	SambaMissing bool
	SMBServed    bool
	SMBProblems  []string

	MachineDomain  string // the DNS domain of the machine
	Domain         string // the Active Directory domain of its machine account, or ""
	KerberosOnly   bool
	Administrators []string // local accounts that can log on with full access
}

var windowsChecks = []check{
	{"management", "Management protocols", checkManagement},
	{"smb", "SMB", checkSMB},
	{"ports", "Ports", checkWindowsPorts},
	{"names", "Names and suffix", checkWindowsNames},
	{"accounts", "Accounts", checkAccounts},
	{"clocks", "Clocks", checkWindowsClocks},
	{"persona", "Reported version of Windows", checkPersona},
}

// JudgeWindows runs the checks for Windows' tools on the facts.
func JudgeWindows(f *Facts) *report.Report { return judge(f, windowsChecks) }

// windowsNodes yields the nodes that have described themselves. checkManagement reports the others.
func (f *Facts) windowsNodes(yield func(*Node, *WindowsNode) bool) {
	results(f, new(findings), func(n *Node) Result[WindowsNode] { return n.Windows })(yield)
}

func checkManagement(f *Facts, out *findings) string {
	for i := range f.Nodes {
		switch n := &f.Nodes[i]; {
		case !n.Up:
			out.warn(n.Name, "Start clusd on it, and check again.", "%s is down, and was not checked.", n.Name)
		case n.Windows.Value == nil:
			cause := strings.TrimSuffix(": "+n.Basics.Err+n.Windows.Err, ": ")
			out.warn(n.Name, "Upgrade it if it is older than the others, and check again.", "%s was not checked%s.", n.Name, cause)
		case !n.Windows.Value.Management:
			out.fail(n.Name, "Set windows.management to true in its clusd.yaml, and run clusd reload.",
				"%s serves neither WMI nor the event log.", n.Name)
		default:
			out.pass(n.Name, "%s serves WMI and the event log.", n.Name)
		}
	}
	return "WMI and the event log are on"
}

func checkSMB(f *Facts, out *findings) string {
	const consequence = "Failover Cluster Manager is documented to refuse a cluster without it."
	for n, w := range f.windowsNodes {
		switch {
		case w.SambaMissing:
			out.fail(n.Name, "Install the packages samba and libnss-wrapper, disable the service smbd, and run clusd reload.",
				"%s serves no SMB, because Samba is not installed. %s", n.Name, consequence)
		case w.SMBOff:
			out.fail(n.Name, "Set windows.smb to auto in its clusd.yaml, and run clusd reload.",
				"%s serves no SMB, because windows.smb is off. %s", n.Name, consequence)
		case len(w.SMBProblems) > 0:
			out.fail(n.Name, "Remove the cause. If the machine's own Samba has the port, disable the service smbd.",
				"%s cannot serve SMB: %s.", n.Name, strings.Join(w.SMBProblems, "; "))
		case !w.SMBServed:
			out.fail(n.Name, "Set windows.management to true in its clusd.yaml, and run clusd reload.",
				"%s serves no SMB. %s", n.Name, consequence)
		default:
			out.pass(n.Name, "%s serves SMB.", n.Name)
		}
	}
	return "served on every node"
}

// WindowsTargets returns the ports that Windows' tools use on a node. It needs the node's Basics and
// Windows. The ports of the cluster's address are among them if the node holds that.
func (f *Facts) WindowsTargets(n *Node) (list []Target) {
	b := n.Basics.Value
	ports := slices.DeleteFunc(slices.Clone(b.ClientPorts), func(p Port) bool { return p.Key == "http.port" })
	if n.Windows.Value.SMBServed {
		ports = append(ports, Port{"SMB", smbPort})
	}
	addresses := []netip.Addr{b.Address}
	for _, a := range f.clusterAddresses() {
		if slices.Contains(b.Held, a) {
			addresses = append(addresses, a)
		}
	}
	for _, a := range addresses {
		for _, p := range ports {
			list = append(list, Target{Node: n.Name, Key: p.Key, To: netip.AddrPortFrom(a, p.Number)})
		}
	}
	return list
}

func (f *Facts) clusterAddresses() []netip.Addr {
	if i := slices.IndexFunc(f.Names, func(n Name) bool { return n.Name == f.Cluster }); i >= 0 {
		return f.Names[i].Addresses
	}
	return nil
}

func checkWindowsPorts(f *Facts, out *findings) string {
	for n, w := range f.windowsNodes {
		if address := n.Basics.Value.Address; address.IsLoopback() {
			out.fail(n.Name, "Use a cluster whose nodes have addresses of your network. clusd demo can offer one.",
				"%s listens on %s, which no other machine can reach.", n.Name, address)
		}
		if w.EndpointMapperPort != endpointMapperPort {
			out.fail(n.Name, "Set rpc.endpoint_mapper_port to 135 in its clusd.yaml, and restart clusd.",
				"%s has no endpoint mapper on port 135, where Windows' tools look for it.", n.Name)
		}
		if w.Management && w.WSManPort != wsmanPort {
			out.warn(n.Name, "Set windows.wsman_port to 5985 in its clusd.yaml, and run clusd reload.",
				"%s serves no WS-Management on port 5985, so the cmdlets that use CIM fail.", n.Name)
		}
	}
	open := map[uint16]bool{}
	for n, paths := range results(f, out, func(n *Node) Result[[]Path] { return n.Paths }) {
		for _, p := range *paths {
			switch {
			case p.Untested:
				out.warn(p.Node, "Open the closed ports, and check again.", "%s had no time left for %s.", n.Name, p.To)
			case p.Err != "":
				out.fail(p.Node, "Allow the port for the client in the firewalls, and see that no other program has it.",
					"TCP port %d (%s) of %s at %s is not reachable from %s: %s.", p.To.Port(), p.Key, p.Node, p.To.Addr(), n.Name, p.Err)
			default:
				open[p.To.Port()] = true
				out.pass(p.Node, "%s reaches %s at %s (%s).", n.Name, p.Node, p.To, p.Key)
			}
		}
	}
	return "TCP " + strings.Trim(fmt.Sprint(slices.Sorted(maps.Keys(open))), "[]") + " open between the nodes"
}

func checkWindowsNames(f *Facts, out *findings) string {
	const setSuffix = `Choose one suffix: clusctl resource set "Cluster Name" DnsZone=SUFFIX.`
	suffix := f.Windows.Suffix
	if len(f.clusterAddresses()) == 0 {
		out.warn("", "Add an IP Address to the group of the cluster's name, and let the name depend on it.",
			"The cluster's name has no fixed address of its own.")
	}
	if !f.Windows.NameOnline {
		out.fail("", `Run clusctl group online "Cluster Group", or clusctl why for the cause.`, "The cluster's name is not online.")
	}
	var others []string
	for n, w := range f.windowsNodes {
		if w.MachineDomain != suffix {
			others = append(others, n.Name)
		}
	}
	if f.Windows.SuffixOfMachine && others != nil {
		out.warn("", setSuffix, "The suffix %s is the DNS domain of %s, but not of %s. So the nodes give different answers.",
			suffix, f.Coordinator, some(others))
	}
	out.pass("", "The cluster's full name is %s.%s.", f.Cluster, suffix)
	checkWindowsLookups(f, out)
	return fmt.Sprintf("%s.%s and the nodes' names resolve", f.Cluster, suffix)
}

// checkWindowsLookups reports each host whose short or full name some node cannot resolve, with its
// line for a hosts file. The nodes stand in for the client, which may have other name servers.
func checkWindowsLookups(f *Facts, out *findings) {
	reported := map[string]bool{}
	for n, lookups := range results(f, out, func(n *Node) Result[[]Lookup] { return n.Lookups }) {
		for _, l := range *lookups {
			asked := l.Name
			l.Name = strings.TrimSuffix(asked, "."+f.Windows.Suffix)
			problem := f.lookupProblem(n, l)
			i := slices.IndexFunc(f.Names, func(name Name) bool { return name.Name == l.Name })
			if problem == "" || reported[l.Name] || i < 0 {
				continue
			}
			reported[l.Name] = true
			line := fmt.Sprintf("%s %s.%s %[2]s", f.Names[i].Addresses[0], l.Name, f.Windows.Suffix)
			out.warn("", "Register it in DNS, or add this line to the client's hosts file: "+line, "On %s, the name %s %s.", n.Name, asked, problem)
		}
	}
}

func checkAccounts(f *Facts, out *findings) string {
	var members, others []string
	domain := ""
	for n, w := range f.windowsNodes {
		if w.Domain == "" {
			others = append(others, n.Name)
		} else {
			members, domain = append(members, n.Name), w.Domain
		}
		switch {
		case w.Domain != "":
			out.pass(n.Name, "%s accepts the users of %s.", n.Name, w.Domain)
		case w.KerberosOnly:
			out.fail(n.Name, "Run clusctl cluster domain join, or set auth.policy to negotiate.",
				"%s accepts only Kerberos, but has no machine account in a domain.", n.Name)
		case len(w.Administrators) == 0:
			out.fail(n.Name, "Run clusd user add with the name and password of the Windows user, or join a domain.",
				"No account can log on to %s with full access.", n.Name)
		default:
			out.pass(n.Name, "%s gives full access to %s. The Windows user needs the same name and password, or runas /netonly.",
				n.Name, some(w.Administrators))
		}
	}
	if members == nil {
		return "local accounts with full access exist"
	}
	if problem := f.Windows.DomainProblem; problem != "" {
		out.fail(f.Coordinator, "Follow the advice of clusctl status, or without a join that of clusd keytab check.",
			"%s cannot log on to %s as the cluster: %s.", f.Coordinator, domain, problem)
	}
	if others != nil {
		out.fail("", "Run clusctl cluster domain join, and give all nodes the same auth.policy.",
			"Users of %s cannot log on to %s. Windows' tools connect to every node.", domain, some(others))
	}
	return "users of " + domain
}

func checkWindowsClocks(f *Facts, out *findings) string {
	checkClocks(f, out)
	if skew := f.Windows.CallerSkew.Abs(); skew > clockError {
		out.warn("", "Synchronize the nodes, the client and the domain controllers with the same NTP servers.",
			"The clock of the machine that asks differs from that of %s by %v. Kerberos allows %v.", f.Coordinator, round(skew), clockError)
	}
	out.pass("", "With Kerberos, the client's clock must be within %v of the cluster's.", clockError)
	return "the cluster's time is " + f.Time.UTC().Format("15:04 UTC")
}

func checkPersona(f *Facts, out *findings) string {
	w := f.Windows
	if w.Tools != 0 && w.Tools < w.Persona {
		out.warn("", fmt.Sprintf("Use the tools of Windows Server %d or later. Only a new cluster can report an older version: clusd form --persona %d.", w.Persona, w.Tools),
			"The cluster reports Windows Server %d, so the tools of %d may refuse it.", w.Persona, w.Tools)
	}
	out.pass("", "The cluster reports Windows Server %d. Older tools may refuse it.", w.Persona)
	return fmt.Sprintf("for the tools of Windows Server %d or later", w.Persona)
}
