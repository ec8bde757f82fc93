package probe

import (
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/cluster/validate"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
	"clusd/resmon/types"
)

// addressIn returns the address of an address resource. It is invalid if there is none yet.
func addressIn(p types.Properties) netip.Addr {
	text := p.Text("Address")
	if p.Number("EnableDhcp") == 1 {
		text = p.Text("DhcpAddress")
	}
	a, _ := netip.ParseAddr(text)
	return a
}

// loadReach finds the resources that other nodes must reach. It needs f.Health.
func loadReach(tx *registry.Tx, f *validate.Facts) error {
	resources, err := loadResources(tx)
	for _, r := range resources {
		database, isDatabase := all.Find(r.kind).(workload.Database)
		switch p := r.properties; {
		case registry.SameName(r.kind, "IP Address"), registry.SameName(r.kind, "IPv6 Address"):
			if a := addressIn(p); a.IsValid() {
				f.Addresses = append(f.Addresses, validate.Address{Resource: shorten(r.name), Address: a, ProbePort: uint16(p.Number("ProbePort"))})
			}
		case isDatabase:
			if i := slices.IndexFunc(f.Health.Groups, func(g health.Group) bool { return g.Name == r.group && g.State == "Online" }); i >= 0 {
				g := &f.Health.Groups[i]
				f.Servers = append(f.Servers, validate.Server{Database: g.Instance, Node: g.Owner, Port: database.Port(p)})
			}
		}
	}
	return err
}
