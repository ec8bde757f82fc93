package validate

import (
	"net/netip"
	"slices"
)

// Rival is another machine that answers ARP probes for the address of a resource.
type Rival struct {
	Resource string
	Address  netip.Addr
	MAC      string
	Proxy    bool // it also answers for random addresses
}

// checkRivals reports each rival once, although several nodes may see it.
func checkRivals(f *Facts, out *findings) {
	var seen []Rival
	for n, p := range results(f, new(findings), func(n *Node) Result[Programs] { return n.Programs }) {
		if p.RivalsErr != "" {
			out.warn(n.Name, "Validate again.", "%s could not probe for the addresses of resources: %s.", n.Name, p.RivalsErr)
		}
		for _, r := range p.Rivals {
			if slices.ContainsFunc(seen, func(s Rival) bool { return s.Address == r.Address && s.MAC == r.MAC }) {
				continue
			}
			seen = append(seen, r)
			who := "Another machine"
			advice := "Take the address from that machine. If it is only an ARP proxy, set IgnoreARPFrom=" + r.MAC + " on the resource."
			if r.Proxy {
				who = "A machine that seems to be an ARP proxy"
				advice = "Turn proxy ARP off there, or set IgnoreARPFrom=" + r.MAC + " on the resource."
			}
			out.warn("", advice, "%s (%s) answers for the address %s of resource %q, so its next start or move would fail.", who, r.MAC, r.Address, r.Resource)
		}
	}
}
