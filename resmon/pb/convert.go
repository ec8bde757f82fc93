package pb

import (
	"time"

	"clusd/resmon/types"
)

// FromResource converts r to a message.
func FromResource(r types.Resource) *Resource {
	m := &Resource{
		Id: r.ID, Name: r.Name, Type: r.Type, Properties: FromProperties(r.Properties),
		PendingTimeout: int64(r.PendingTimeout), DeadlockTimeout: int64(r.DeadlockTimeout),
		LooksAlive: int64(r.LooksAlive), IsAlive: int64(r.IsAlive),
		SeparateMonitor: r.SeparateMonitor, Maintenance: r.Maintenance, NetworkName: r.NetworkName,
		Cluster: r.Cluster, Node: r.Node,
	}
	for _, p := range r.Providers {
		m.Providers = append(m.Providers, &Provider{Id: p.ID, Name: p.Name, Type: p.Type, Properties: FromProperties(p.Properties)})
	}
	for _, n := range r.Networks {
		m.Networks = append(m.Networks, &Network{
			Id: n.ID, Name: n.Name, Prefix: n.Prefix, Ipv6Prefix: n.IPv6Prefix, Role: n.Role, Address: n.Address, Adapter: n.Adapter, Nodes: n.Nodes,
		})
	}
	return m
}

// FromProperties converts properties to messages, in no particular order.
func FromProperties(properties types.Properties) []*Property {
	var list []*Property
	for name, v := range properties {
		p := &Property{Name: name}
		switch v := v.(type) {
		case string:
			p.Format, p.Text = uint32(types.SZ), v
		case uint32:
			p.Format, p.Number = uint32(types.DWORD), uint64(v)
		case int32:
			p.Format, p.Number = uint32(types.Long), uint64(uint32(v))
		case uint64:
			p.Format, p.Number = uint32(types.QWORD), v
		case []string:
			p.Format, p.Texts = uint32(types.MultiSZ), v
		case []byte:
			p.Format, p.Data = uint32(types.Binary), v
		}
		list = append(list, p)
	}
	return list
}

// ToResource converts a message to a resource. It omits properties of unknown formats.
func ToResource(m *Resource) types.Resource {
	r := types.Resource{
		ID: m.GetId(), Name: m.GetName(), Type: m.GetType(), Properties: ToProperties(m.GetProperties()),
		PendingTimeout: time.Duration(m.GetPendingTimeout()), DeadlockTimeout: time.Duration(m.GetDeadlockTimeout()),
		LooksAlive: time.Duration(m.GetLooksAlive()), IsAlive: time.Duration(m.GetIsAlive()),
		SeparateMonitor: m.GetSeparateMonitor(), Maintenance: m.GetMaintenance(), NetworkName: m.GetNetworkName(),
		Cluster: m.GetCluster(), Node: m.GetNode(),
	}
	for _, p := range m.GetProviders() {
		r.Providers = append(r.Providers, types.Provider{ID: p.GetId(), Name: p.GetName(), Type: p.GetType(), Properties: ToProperties(p.GetProperties())})
	}
	for _, n := range m.GetNetworks() {
		r.Networks = append(r.Networks, types.Network{
			ID: n.GetId(), Name: n.GetName(), Prefix: n.GetPrefix(), IPv6Prefix: n.GetIpv6Prefix(), Role: n.GetRole(), Address: n.GetAddress(),
			Adapter: n.GetAdapter(), Nodes: n.GetNodes(),
		})
	}
	return r
}

// ToProperties converts messages to properties. It omits those of unknown formats.
func ToProperties(list []*Property) types.Properties {
	properties := types.Properties{}
	for _, p := range list {
		var v any
		switch types.Format(p.GetFormat()) {
		case types.SZ, types.ExpandSZ:
			v = p.GetText()
		case types.DWORD:
			v = uint32(p.GetNumber())
		case types.Long:
			v = int32(uint32(p.GetNumber()))
		case types.QWORD:
			v = p.GetNumber()
		case types.MultiSZ:
			v = p.GetTexts()
		case types.Binary:
			v = p.GetData()
		default:
			continue
		}
		properties[p.GetName()] = v
	}
	return properties
}
