package engine

import (
	"math"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/internal/api/health"
)

// addUnregistered adds a resource to g.Unregistered if it is an online Network Name whose last DNS
// update has failed. The updates run in a resource host, which publishes each result as StatusDNS.
func (e *Engine) addUnregistered(tx *registry.Tx, m *mirror, id string, g *health.Group) error {
	r := m.inspector.Config().Resources[id]
	if m.live.Resources[id].State != failover.ResourceOnline || !registry.SameName(r.Type, typeNetworkName) {
		return nil
	}
	p, err := loadProperties(tx, id, r.Type)
	if code := p.Number("StatusDNS"); err != nil || p.Text("DnsServer") == "" || code == 0 || code == math.MaxUint32 {
		return err
	}
	status, err := e.ViewStatus(tx, id)
	if status != nil {
		g.Unregistered = append(g.Unregistered, health.Resource{ID: id, Name: r.Name, Failure: status.Text})
	}
	return err
}
