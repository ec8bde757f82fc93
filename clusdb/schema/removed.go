package schema

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"clusd/clusdb/registry"
)

// Limits on remembering removed networks. The number is limited because some programs create
// networks with random addresses. The time is limited because a subnet that is reused much later
// serves another purpose.
const (
	maxRemovedNetworks      = 32
	removedNetworkRetention = 24 * time.Hour
)

// removedNetwork keeps the identity and settings of a network that has lost its last interface. A
// bridge, bond or VLAN disappears briefly when it is recreated, possibly on all nodes at once. It
// must then come back as the same network, because resources refer to it.
type removedNetwork struct {
	ID, Name, Description string
	Subnets               [2]netip.Prefix
	Role, Metric          uint32
	Auto                  bool // Metric follows Role
	Since                 time.Time
}

// remember records a network that is about to be removed.
func (s *netSync) remember(n *netRecord) error {
	description, err := s.tx.String(n.key, ValDescription)
	if err != nil {
		return err
	}
	list, err := s.removedNetworks()
	if err != nil {
		return err
	}
	list = append(list, removedNetwork{n.id, n.name, description, n.subnets, n.role, n.metric, n.auto, s.tx.Time()})
	return s.setRemovedNetworks(list[max(0, len(list)-maxRemovedNetworks):])
}

// recall returns the removed network that last had a subnet, or nil, and takes it off the list.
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

// removedNetworks returns the remembered networks, oldest first.
func (s *netSync) removedNetworks() (list []removedNetwork, err error) {
	b, err := s.tx.Hidden(registry.HiddenNetworks)
	if err == nil && b != nil {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		return nil, fmt.Errorf("read removed networks: %w", err)
	}
	return slices.DeleteFunc(list, func(n removedNetwork) bool { return s.tx.Time().Sub(n.Since) > removedNetworkRetention }), nil
}

func (s *netSync) setRemovedNetworks(list []removedNetwork) error {
	b, err := json.Marshal(list)
	if err != nil {
		return err
	}
	return s.tx.SetHidden(registry.HiddenNetworks, b)
}
