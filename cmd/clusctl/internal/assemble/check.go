package assemble

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/api/report"
	"clusd/internal/api/routed"
)

// The IDs of the checks.
const (
	checkAccess     = "access"
	checkProgram    = "versions"
	checkMembership = "membership"
	checkNames      = "names"
	checkAddresses  = "addresses"
	checkClocks     = "clocks"
	checkPorts      = "ports"
)

var checks = []report.Check{
	{ID: checkAccess, Title: "Commands run as root"},
	{ID: checkProgram, Title: "The same version of clusd is installed"},
	{ID: checkMembership, Title: "No machine belongs to another cluster"},
	{ID: checkNames, Title: "The names are valid and differ"},
	{ID: checkAddresses, Title: "Each machine has its own address"},
	{ID: checkClocks, Title: "The clocks agree"},
	{ID: checkPorts, Title: "The firewalls admit the cluster's ports"},
}

// maxClockOffset is the difference at which a join is refused.
const maxClockOffset = 5 * time.Minute

// fault is a reason why a machine cannot become a node.
type fault struct {
	report.Finding
	check   string
	machine *Machine
}

func (m *Machine) faultf(check, advice, format string, args ...any) *fault {
	message := m.Target.String() + ": " + fmt.Sprintf(format, args...)
	return &fault{report.Finding{Status: report.Error, Node: m.Target.Host, Message: message, Advice: advice}, check, m}
}

// survey compares machines with each other, and with the cluster that they are to belong to.
type survey struct {
	cluster  string       // its name; empty if any will do
	address  netip.Prefix // of a new cluster; may be invalid
	machines []*Machine   // those whose facts are known
	anchor   *Machine     // a member of the cluster; nil if that does not exist yet
	console  uint16       // the console's port on a machine without a configuration

	faults      []*fault
	warnings    []*fault // they stop nothing
	portsTested int      // machines
}

// run finds all faults, and chooses the addresses of the nodes.
func (s *survey) run(ctx context.Context, all []*Machine) {
	for _, m := range all {
		if s.add(m.fault); m.fault == nil {
			s.machines = append(s.machines, m)
		}
	}
	if len(s.machines) == 0 {
		return
	}
	s.findAnchor()
	first := cmp.Or(s.anchor, s.machines[0])
	for i, m := range s.machines {
		if m.version != first.version {
			s.add(m.faultf(checkProgram, "install the same version on all machines", "has %s, but %s has %s", m.version, first.Target, first.version))
		}
		if offset := (m.clock - first.clock).Abs(); offset > maxClockOffset {
			s.add(m.faultf(checkClocks, "synchronize the clocks with NTP", "its clock is %s from that of %s", offset.Round(time.Second), first.Target))
		}
		s.add(s.chooseAddress(m))
		s.add(s.checkName(m, s.machines[:i]))
		s.add(s.checkAddress(m, s.machines[:i]))
		s.add(s.checkMembership(m))
	}
	if s.anchor == nil && s.address.IsValid() {
		s.add(s.completeAddress(first))
		s.probeAddress(ctx, first)
	}
	s.testPorts(ctx)
}

func (s *survey) add(f *fault) {
	if f != nil {
		s.faults = append(s.faults, f)
	}
}

func (s *survey) warn(f *fault) {
	f.Status = report.Warning
	s.warnings = append(s.warnings, f)
}

// describe returns a line for each fault.
func describe(faults []*fault) (lines []string) {
	for _, f := range faults {
		lines = append(lines, f.Message+"; "+f.Advice)
	}
	return lines
}

// findAnchor looks for a machine that an earlier run has made a member. It prefers an active one.
func (s *survey) findAnchor() {
	for _, m := range s.machines {
		ours := s.cluster == "" || strings.EqualFold(s.cluster, cmp.Or(m.Facts.Cluster, m.Facts.Forming))
		if m.member() && ours && (s.anchor == nil || !s.anchor.Facts.Active && m.Facts.Active) {
			s.anchor = m
		}
	}
}

// listed returns the entry of the cluster that has the machine's name, or nil.
func (s *survey) listed(m *Machine) *report.Member {
	if s.anchor != nil {
		for i, known := range s.anchor.Facts.Members {
			if strings.EqualFold(known.Name, m.Name) {
				return &s.anchor.Facts.Members[i]
			}
		}
	}
	return nil
}

// lostJoin reports whether the cluster has admitted this very machine, which lost the answer.
func (s *survey) lostJoin(m *Machine) bool {
	known := s.listed(m)
	return known != nil && m.Facts.Joining && slices.Contains(known.Addresses, netip.AddrPortFrom(m.Address, m.Facts.PeerPort).String())
}

// evicted reports whether the machine has a database of the cluster, which no longer lists it.
func (s *survey) evicted(m *Machine) bool {
	return s.anchor != nil && s.anchor.Facts.Active && m.Facts.ClusterID == s.anchor.Facts.ClusterID && s.listed(m) == nil
}

func (s *survey) checkMembership(m *Machine) *fault {
	const leave = "leave the machine out, or run clusd leave there"
	switch {
	case !m.member():
		if s.listed(m) != nil && !s.lostJoin(m) {
			return m.faultf(checkNames, "rename the machine, or evict that node if it is gone for good", "the cluster has a node %s already", m.Name)
		}
	case s.anchor != nil && m.Facts.ClusterID == s.anchor.Facts.ClusterID:
		if s.evicted(m) {
			return m.faultf(checkMembership, "stop clusd there, and remove db/ from its directory", "was evicted, and still has its database")
		}
	case m.Facts.Cluster != "":
		return m.faultf(checkMembership, leave, "is a member of another cluster, %s", m.Facts.Cluster)
	case s.anchor != nil:
		return m.faultf(checkMembership, leave, "is a member of another cluster")
	default:
		return m.faultf(checkMembership, "start clusd there if that is the cluster you mean; otherwise "+leave, "is a member of a cluster, and clusd does not run")
	}
	return nil
}

func (s *survey) checkName(m *Machine, earlier []*Machine) *fault {
	const rename = "change the host name, or set node.name in " + configFile
	if err := names.CheckHost(m.Name, names.MaxNetBIOS); err != nil {
		return m.faultf(checkNames, rename, "%q cannot be the name of a node: %v", m.Name, err)
	}
	if strings.EqualFold(m.Name, s.cluster) {
		return m.faultf(checkNames, "give the cluster a name of its own", "has the name of the cluster")
	}
	for _, o := range earlier {
		if strings.EqualFold(o.Name, m.Name) {
			return m.faultf(checkNames, "name each machine once; if they are two, "+rename, "has the name %s, as %s has", m.Name, o.Target)
		}
	}
	return nil
}

func (m *Machine) has(a netip.Addr) bool {
	return slices.ContainsFunc(m.Facts.Addresses, func(p netip.Prefix) bool { return p.Addr() == a })
}

// chooseAddress takes the first of these: the address in the configuration, the one that the user
// gave, the one that ssh reached, and the only one that fits. A node's address must be IPv4.
func (s *survey) chooseAddress(m *Machine) *fault {
	given, configured := m.Target.Address, m.Facts.Address
	m.Address = cmp.Or(configured, given)
	switch {
	case given.Is6():
		return m.faultf(checkAddresses, "name an IPv4 address after the equals sign", "%s cannot be the address of a node", given)
	case given.IsValid() && given != m.Address:
		return m.faultf(checkAddresses, "correct one of them", "%s is not node.address of %s, %s", given, configFile, configured)
	case m.Address.IsValid() && !m.has(m.Address):
		return m.faultf(checkAddresses, "name one of its own, after the equals sign or in "+configFile, "does not have the address %s", m.Address)
	case m.Address.IsValid():
		return nil
	case m.dialed.Is4() && m.dialed.IsGlobalUnicast() && m.has(m.dialed):
		m.Address = m.dialed
		return nil
	}
	usable := slices.DeleteFunc(slices.Clone(m.Facts.Addresses), func(p netip.Prefix) bool { return !p.Addr().Is4() || !p.Addr().IsGlobalUnicast() })
	if len(usable) == 0 {
		return m.faultf(checkAddresses, "give it one", "has no IPv4 address, which a node needs")
	}
	hint := s.networkHint()
	near := slices.DeleteFunc(slices.Clone(usable), func(p netip.Prefix) bool { return !p.Contains(hint) })
	for _, found := range [][]netip.Prefix{near, usable} {
		if len(found) == 1 {
			m.Address = found[0].Addr()
			return nil
		}
	}
	return m.faultf(checkAddresses, fmt.Sprintf("name it as %s=ADDRESS", m.Target), "it is not clear which of its addresses the node is to use")
}

// networkHint returns an IPv4 address in the network that the nodes are to use, if one is known.
func (s *survey) networkHint() netip.Addr {
	hints := []netip.Addr{s.address.Addr()}
	if s.anchor != nil {
		hints[0] = s.anchor.Facts.Address
	}
	for _, m := range s.machines {
		hints = append(hints, m.Target.Address, m.Facts.Address, m.dialed)
	}
	return cmp.Or(slices.DeleteFunc(hints, netip.Addr.Is6)...)
}

func (s *survey) checkAddress(m *Machine, earlier []*Machine) *fault {
	if s.address.IsValid() && (m.Address == s.address.Addr() || s.anchor == nil && m.has(s.address.Addr())) {
		return m.faultf(checkAddresses, "give the cluster a free address", "has the cluster's address, %s", s.address.Addr())
	}
	if m.Address.IsLoopback() && (len(s.machines) > 1 || s.anchor != nil && !m.member()) {
		return m.faultf(checkAddresses, "set node.address in "+configFile, "other machines cannot reach its address, %s", m.Address)
	}
	for _, o := range earlier {
		if m.Address.IsValid() && o.Address == m.Address {
			return m.faultf(checkAddresses, "name each machine once, with an address of its own", "has the address %s, as %s has", m.Address, o.Target)
		}
	}
	return nil
}

// completeAddress checks that the first node has the network of the cluster's address. An address
// without a prefix length gets that of the network.
func (s *survey) completeAddress(first *Machine) *fault {
	for _, p := range slices.Concat(first.Facts.Addresses, first.Facts.Subnets) {
		if p.Contains(s.address.Addr()) {
			if s.address.IsSingleIP() {
				s.address = netip.PrefixFrom(s.address.Addr(), p.Bits())
			}
			return nil
		}
	}
	if _, ok := routed.Choose(first.Facts.Routers, netip.Addr.Unmap, s.address.Addr()); ok && s.address.Addr().IsGlobalUnicast() {
		return nil
	}
	return first.faultf(checkAddresses, "give the cluster a free address in a network of the nodes", "is in no network with the cluster's address, %s", s.address.Addr())
}

// probeAddress has the first node look for another machine with the cluster's address.
func (s *survey) probeAddress(ctx context.Context, first *Machine) {
	tooOld := first.Facts.GossipPort == 0 // testPorts warns of that
	if tooOld || slices.ContainsFunc(s.faults, func(f *fault) bool { return f.check == checkAddresses }) {
		return
	}
	ip := s.address.Addr()
	answer, err := first.Target.asRoot(ctx, "", "clusd", "describe", "holder", ip.String())
	if err != nil {
		s.warn(first.faultf(checkAddresses, "make sure that it is", "cannot test whether %s is free: %v", ip, err))
		return
	}
	if mac, none := net.ParseMAC(answer); none == nil {
		s.add(first.faultf(checkAddresses, "give the cluster a free address", "finds %s in use by another machine (%s)", ip, mac))
	}
}

// err returns an error that lists all faults, or nil.
func (s *survey) err() error {
	if len(s.faults) == 0 {
		return nil
	}
	lines := describe(slices.Concat(s.faults, s.warnings))
	return fmt.Errorf("nothing was changed, because the machines are not ready:\n%s", strings.Join(lines, "\n"))
}

// Check reports whether the machines can be the nodes of one cluster. Some may be its nodes
// already.
func Check(ctx context.Context, targets []Target) *report.Report {
	r := &report.Report{Time: time.Now(), Status: report.Pass, Checks: slices.Clone(checks)}
	s := survey{console: ConsolePort}
	s.run(ctx, Inspect(ctx, targets))
	r.Node, _ = os.Hostname() // it is only shown
	r.Seconds = time.Since(r.Time).Seconds()
	if s.anchor != nil {
		r.Cluster = s.anchor.Facts.Cluster
		s.warn(s.anchor.faultf(checkMembership, "add the others with clusctl node add, or leave it out of a new cluster", "is a member of a cluster already"))
	}
	for i := range r.Checks {
		c := &r.Checks[i]
		c.Status, c.Findings = report.Pass, []report.Finding{}
		checked := len(s.machines)
		if c.ID == checkPorts {
			checked = s.portsTested
		}
		c.Summary = fmt.Sprintf("%d of %d machines checked", checked, len(targets))
		if checked == 0 {
			c.Status = report.Skipped
		}
		for _, f := range slices.Concat(s.faults, s.warnings) {
			if f.check == c.ID {
				c.Findings = append(c.Findings, f.Finding)
				c.Status, r.Status = worse(c.Status, f.Status), worse(r.Status, f.Status)
				c.Summary = fmt.Sprintf("findings: %d", len(c.Findings))
			}
		}
	}
	return r
}

func worse(a, b report.Status) report.Status {
	if b.Rank() > a.Rank() {
		return b
	}
	return a
}
