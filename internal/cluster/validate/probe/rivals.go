package probe

import (
	"context"
	"net/netip"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/validate"
	"clusd/resmon/types"
	"clusd/resmon/types/address"
)

// findRivals asks who else answers for the IPv4 addresses of resources.
func findRivals(ctx context.Context, resources []*resource) (list []validate.Rival, problem string) {
	properties, names := map[netip.Addr]types.Properties{}, map[netip.Addr]string{}
	for _, r := range resources {
		if ip := addressIn(r.properties); registry.SameName(r.kind, "IP Address") && ip.Is4() {
			properties[ip] = r.properties
			names[ip] = shorten(r.name)
		}
	}
	if len(properties) == 0 {
		return nil, ""
	}
	rivals, err := address.Rivals(ctx, properties)
	if err != nil {
		return nil, shorten(err.Error())
	}
	for _, r := range rivals[:min(len(rivals), maxLacks)] {
		list = append(list, validate.Rival{Resource: names[r.Address], Address: r.Address, MAC: r.MAC, Proxy: r.Proxy})
	}
	return list, ""
}
