package rawrpc

import (
	"errors"
	"unicode/utf16"

	"clusd/opnums/wire"
)

// States of nodes, as in clusapi.h.
const (
	NodeUp     = 0
	NodeDown   = 1
	NodePaused = 2
)

// NodeState returns the state of the named node.
func (s *Session) NodeState(name string) (uint32, error) {
	var opened wire.OpenNodeOut
	err := s.Call(66, &wire.OpenNodeIn{NodeName: name}, &opened, &opened.Status)
	if err != nil {
		return 0, err
	}
	var out wire.GetNodeStateOut
	err = s.Call(68, &wire.GetNodeStateIn{Node: opened.Node}, &out, &out.Status)
	var closed wire.CloseNodeOut
	return out.State, errors.Join(err, s.Call(67, &wire.CloseNodeIn{Node: opened.Node}, &closed, &closed.Status))
}

// InterfaceState returns the state of the named network interface.
func (s *Session) InterfaceState(name string) (uint32, error) {
	var opened wire.OpenNetInterfaceOut
	err := s.Call(92, &wire.OpenNetInterfaceIn{NetInterfaceName: name}, &opened, &opened.Status)
	if err != nil {
		return 0, err
	}
	var out wire.GetNetInterfaceStateOut
	err = s.Call(94, &wire.GetNetInterfaceStateIn{NetInterface: opened.NetInterface}, &out, &out.Status)
	var closed wire.CloseNetInterfaceOut
	return out.State, errors.Join(err, s.Call(93, &wire.CloseNetInterfaceIn{NetInterface: opened.NetInterface}, &closed, &closed.Status))
}

// NetworkState returns the state of the named network.
func (s *Session) NetworkState(name string) (uint32, error) {
	var opened wire.OpenNetworkOut
	err := s.Call(81, &wire.OpenNetworkIn{NetworkName: name}, &opened, &opened.Status)
	if err != nil {
		return 0, err
	}
	var out wire.GetNetworkStateOut
	err = s.Call(83, &wire.GetNetworkStateIn{Network: opened.Network}, &out, &out.Status)
	var closed wire.CloseNetworkOut
	return out.State, errors.Join(err, s.Call(82, &wire.CloseNetworkIn{Network: opened.Network}, &closed, &closed.Status))
}

// CreateApplication creates a Generic Application with a command line.
func (s *Session) CreateApplication(g wire.HGroup, name, line string) (wire.HRes, error) {
	return s.CreateResource(g, name, "Generic Application", "CommandLine", line)
}

// CreateResource creates a resource with one private string property.
func (s *Session) CreateResource(g wire.HGroup, name, kind, property, value string) (wire.HRes, error) {
	var r wire.CreateResourceOut
	in := &wire.CreateResourceIn{Group: g, ResourceName: name, ResourceType: kind}
	if err := s.Call(9, in, &r, &r.Status); err != nil {
		return r.Resource, err
	}
	var id wire.GetResourceIDOut
	if err := s.Call(14, &wire.GetResourceIDIn{Resource: r.Resource}, &id, &id.Status); err != nil {
		return r.Resource, err
	}
	key, err := s.OpenKey(`Resources\` + id.ID + `\Parameters`)
	if err != nil {
		return r.Resource, err
	}
	var data []byte
	for _, u := range append(utf16.Encode([]rune(value)), 0) {
		data = append(data, byte(u), byte(u>>8))
	}
	const text = 1 // REG_SZ
	var out wire.SetValueOut
	set := &wire.SetValueIn{Key: key, ValueName: property, Type: text, Data: data, DataSize: uint32(len(data))}
	return r.Resource, errors.Join(s.Call(32, set, &out, &out.Status), s.CloseKey(key))
}
