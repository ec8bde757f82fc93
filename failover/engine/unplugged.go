package engine

import (
	"context"
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/tick"
	"clusd/failover"
	"clusd/resmon/types"
)

// networksVersion is the command version from which a leader moves groups off failed interfaces.
const networksVersion = registry.MachineVersion

// failUnplugged fails the addresses of this node that lack a carrier at two checks in a row, while
// the cluster has nodes of an earlier version. A leader of such a version moves an address only if
// it fails.
func (e *Engine) failUnplugged(ctx context.Context) {
	next := tick.New(types.DefaultLooksAlive / 2)
	defer next.Stop()
	var before map[string]string
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		var now map[string]string
		var err error
		if _, leads := e.db.Leads(); !leads && e.db.HasLeader() && !e.db.AllKnow(networksVersion) {
			err = e.db.Local(func(tx *registry.Tx) (failed error) {
				now, failed = unpluggedAddresses(tx, e.node)
				return failed
			})
		}
		for id, adapter := range now {
			if before[id] != "" {
				_, failed := e.Do(ctx, registry.Who{Call: "carrier"}, failover.Request{
					Kind: failover.RequestFailResource, Object: id, Cause: fmt.Sprintf("interface %s has no carrier", adapter),
				})
				err = errors.Join(err, failed)
			}
		}
		if before = now; err != nil && ctx.Err() == nil {
			e.log.Debug().Err(err).Msg("failed to report addresses without a carrier; retrying")
		}
	}
}

// unpluggedAddresses returns the addresses that are online on a node without a carrier, although
// another node has one, and of which the leader has taken no notice. It maps IDs to adapters.
func unpluggedAddresses(tx *registry.Tx, node uint32) (map[string]string, error) {
	all, err := readNetworks(tx)
	if all == nil {
		return nil, err
	}
	unplugged := map[string]string{} // adapters by network
	for id, network := range all.ByID {
		own := network.Interfaces[node]
		for _, other := range all.Known {
			if i, has := network.Interfaces[other]; has && i.State != failover.LinkDown && own.State == failover.LinkDown {
				unplugged[id] = own.Adapter
			}
		}
	}
	if len(unplugged) == 0 {
		return nil, nil
	}
	var m mirror
	if err = m.update(tx); err != nil {
		return nil, err
	}
	found := map[string]string{}
	for id, c := range m.inspector.Config().Resources {
		l, g := m.live.Resources[id], m.live.Groups[c.Group]
		if unplugged[c.Network] != "" && g.Owner == node && g.Outage == nil && l.State == failover.ResourceOnline && l.Maintenance == 0 {
			found[id] = unplugged[c.Network]
		}
	}
	return found, nil
}
