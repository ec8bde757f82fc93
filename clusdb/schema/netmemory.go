package schema

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"clusd/clusdb/registry"
)

// Of the networks that are gone: how many are remembered, for programs make some with addresses of chance, and how long. A subnet that is used
// again later is for something else.
const (
	maxRemovedNetworks      = 32
	removedNetworkRetention = 24 * time.Hour
)

// removedNetwork is what resources name, and an administrator has set, of a network that has no interface any more. A bridge, a bond or a VLAN that is made
// anew is away for a moment, on all nodes at once when a tool does it there: then the network is to be the same.
type removedNetwork struct {
	ID, Name, Description string
	Subnets               [2]netip.Prefix
	Role, Metric          uint32
	Auto                  bool // Metric follows Role
	Since                 time.Time
}

// remember keeps what there is to know of a network that is about to go.
func (s *netSync) remember(n *netRecord) error {
	description, err := s.tx.String(n.key, ValDescription)
	if err != nil {
		return err
	}
	list, err := s.removedNetworks()
	if err != nil {
		return err
	}
	list = append(list, removedNetwork{n.id, n.name, description, n.subnets, n.role, n.metric, n.auto, time.Now()})
	return s.setRemovedNetworks(list[max(0, len(list)-maxRemovedNetworks):])
}

// recall gives the network that had a subnet last, which is no longer gone then; nil: there was none.
func (s *netSync) recall(subnet netip.Prefix) (*removedNetwork, error) {
	list, err := s.removedNetworks()
	if err != nil {
		return nil, err
	}
	for i, n := range slices.Backward(list) {
		if slices.Contains(n.Subnets[:], subnet) {
			return &n, s.setRemovedNetworks(slices.Delete(list, i, i+1))
		}
	}
	return nil, nil //nolint:nilnil // as it says
}

// removedNetworks lists them, the last one at the end.
func (s *netSync) removedNetworks() (list []removedNetwork, err error) {
	b, err := s.tx.Hidden(registry.HiddenNetworks)
	if err == nil && b != nil {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		return nil, fmt.Errorf("networks that are gone: %w", err)
	}
	return slices.DeleteFunc(list, func(n removedNetwork) bool { return time.Since(n.Since) > removedNetworkRetention }), nil
}

func (s *netSync) setRemovedNetworks(list []removedNetwork) error {
	b, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return s.tx.SetHidden(registry.HiddenNetworks, b)
}
