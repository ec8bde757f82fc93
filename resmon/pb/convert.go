package pb

import (
	"time"

	"google.golang.org/protobuf/proto"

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
	if r.Clone != nil {
		m.Properties = append(m.Properties, fromClone(r.Clone))
	}
	if len(r.Secrets) > 0 {
		m.Properties = append(m.Properties, &Property{Format: secretsFormat, Texts: r.Secrets})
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

// cloneFormat is the format of the property that holds a Clone.
const cloneFormat = 0x100

// secretsFormat is the format of the property that names the secrets.
const secretsFormat = 0x101

func fromClone(c *types.Clone) *Property {
	m := &Clone{Name: c.Name, Max: uint32(c.Max), Number: uint32(c.Number), PromotedMax: uint32(c.PromotedMax), Notify: c.Notify}
	if c.Instance != nil {
		m.Instance = FromResource(*c.Instance)
	}
	data, _ := proto.Marshal(m) // only invalid UTF-8 is an error, and the data is complete even then
	return &Property{Format: cloneFormat, Data: data}
}

// toClone returns the clone among the properties, or nil.
func toClone(list []*Property) *types.Clone {
	for _, p := range list {
		m := &Clone{}
		if p.GetFormat() != cloneFormat || proto.Unmarshal(p.GetData(), m) != nil {
			continue
		}
		c := &types.Clone{Name: m.GetName(), Max: int(m.GetMax()), Number: int(m.GetNumber()), PromotedMax: int(m.GetPromotedMax()), Notify: m.GetNotify()}
		if m.GetInstance() != nil {
			c.Instance = new(ToResource(m.GetInstance()))
		}
		return c
	}
	return nil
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
		Cluster: m.GetCluster(), Node: m.GetNode(), Clone: toClone(m.GetProperties()),
	}
	for _, p := range m.GetProperties() {
		if p.GetFormat() == secretsFormat {
			r.Secrets = p.GetTexts()
		}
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
