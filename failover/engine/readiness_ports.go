package engine

import (
	"bytes"
	"context"
	"net/netip"
	"strings"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/host/sockets"
)

// findObstacles returns what would keep resources from starting on this node, by their IDs.
func (e *Engine) findObstacles(ctx context.Context) (map[string]health.Obstacle, error) {
	found, err := e.readiness(ctx)
	if err != nil || e.sharesMachine { // the owner's own ports would be in use
		return found, err
	}
	obstacles, err := e.portsInUse()
	for id, o := range found {
		if obstacles[id].Problem == "" || !o.Doubt {
			obstacles[id] = o
		}
	}
	return obstacles, err
}

// portsInUse returns an obstacle for each resource of another node whose port is in use on this one.
func (e *Engine) portsInUse() (map[string]health.Obstacle, error) {
	obstacles := map[string]health.Obstacle{}
	var ports map[string][]netip.AddrPort
	err := e.db.Local(func(tx *registry.Tx) (failed error) {
		ports, failed = e.portsElsewhere(tx)
		return failed
	})
	if err != nil || len(ports) == 0 {
		return obstacles, err
	}
	listeners, err := sockets.Listeners()
	byPort := map[uint16][]netip.AddrPort{}
	for _, l := range listeners {
		byPort[l.Local.Port()] = append(byPort[l.Local.Port()], l.Local)
	}
	for id, wanted := range ports {
		for _, port := range wanted {
			for _, taken := range byPort[port.Port()] {
				if sockets.Collide(port, taken) && obstacles[id].Problem == "" {
					obstacles[id] = health.Obstacle{
						Problem: "another program listens on " + taken.String(),
						Advice:  "find it there with ss -tlnp, and stop it or give it another address",
					}
				}
			}
		}
	}
	return obstacles, err
}

// portsElsewhere returns the listening addresses of the resources that are online on other nodes.
func (e *Engine) portsElsewhere(tx *registry.Tx) (map[string][]netip.AddrPort, error) {
	ports := map[string][]netip.AddrPort{}
	for v, err := range tx.Volatiles(statusAt) {
		if err != nil {
			return nil, err
		}
		if !bytes.Contains(v.Data, []byte(`"ports":`)) {
			continue
		}
		var s Status
		if err = decode(v.Name, v.Data, &s); err != nil {
			return nil, err
		}
		id := strings.TrimPrefix(v.Name, statusAt)
		l, err := peek[failover.ResourceLive](tx, resourceRecord(id))
		if err != nil {
			return nil, err
		}
		online := l != nil && l.State == failover.ResourceOnline
		elsewhere := online && l.At != nil && l.At.Node != e.node
		if elsewhere && l.Clone == nil && s.Facts != nil {
			ports[id] = s.Facts.Ports
		}
	}
	return ports, nil
}
