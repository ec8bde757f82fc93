package probe

import (
	"cmp"
	"net/netip"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/validate"
)

// loadReach finds the resources that other nodes must reach. It needs f.Health.
func loadReach(tx *registry.Tx, f *validate.Facts) error {
	all, err := loadResources(tx)
	for _, r := range all {
		switch p := r.properties; {
		case registry.SameName(r.kind, "IP Address"), registry.SameName(r.kind, "IPv6 Address"):
			text := p.Text("Address")
			if p.Number("EnableDhcp") == 1 {
				text = p.Text("DhcpAddress")
			}
			if a, invalid := netip.ParseAddr(text); invalid == nil {
				f.Addresses = append(f.Addresses, validate.Address{Resource: shorten(r.name), Address: a, ProbePort: uint16(p.Number("ProbePort"))})
			}
		case registry.SameName(r.kind, postgres.Type):
			if i := slices.IndexFunc(f.Health.Groups, func(g health.Group) bool { return g.Name == r.group && g.State == "Online" }); i >= 0 {
				g := &f.Health.Groups[i]
				port := cmp.Or(p.Number(postgres.PropPort), postgres.DefaultPort)
				f.Servers = append(f.Servers, validate.Server{Database: g.Instance, Node: g.Owner, Port: uint16(port)})
			}
		}
	}
	return err
}
