package notify

import (
	"encoding/json"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
)

// Prefixes of the engine's volatile records. The ID of the object follows; see package engine.
const (
	liveNodeRecord     = "f/n/"
	LiveGroupRecord    = "f/g/"
	liveResourceRecord = "f/r/"
	liveStatusRecord   = "f/s/" // the status that a resource's host reports
)

// liveRecords lists the volatile records that describe objects. note updates the mirror; nil data
// means that the record was deleted.
var liveRecords = []struct {
	prefix string
	class  schema.Class
	note   func(m *mirror, t *changeSet, x *mirrorObject, data []byte, index uint64)
}{
	{liveNodeRecord, schema.ClassNode, noteNode},
	{LiveGroupRecord, schema.ClassGroup, noteGroup},
	{liveResourceRecord, schema.ClassResource, noteResource},
	{liveStatusRecord, schema.ClassResource, noteStatus},
	{schema.VolatileNodeStatus, schema.ClassNode, noteGossipStatus},
	{schema.VolatileNetwork, schema.ClassNetwork, noteNetworkState},
	{schema.VolatileInterface, schema.ClassNetInterface, noteNetworkState},
}

// volatile applies a change to a volatile record.
func (m *mirror) volatile(t *changeSet, o *registry.ChangeOp, index uint64) {
	name, data := o.Value.Name, o.Value.Data
	if o.Kind == registry.VolatileDeleted {
		data = nil
	}
	for _, r := range liveRecords {
		id, ok := strings.CutPrefix(name, r.prefix)
		if !ok {
			continue
		}
		if x := m.find(r.class, id); x != nil {
			r.note(m, t, x, data, index)
		}
		return
	}
	switch {
	case t == nil || data == nil:
	case strings.HasPrefix(name, announceRecord):
		t.announced = append(t.announced, data)
	case strings.HasPrefix(name, batchRecord):
		t.batch = append(t.batch, data...)
	}
}

// decodeLive decodes a record on top of the defaults in into. Empty data leaves the defaults.
func decodeLive(data []byte, into any) bool {
	return len(data) == 0 || json.Unmarshal(data, into) == nil
}

// noteNode applies the live record of a node. A quarantine lasts until the engine clears it,
// because changes carry no cluster time.
func noteNode(m *mirror, t *changeSet, x *mirrorObject, data []byte, _ uint64) {
	var live failover.NodeLive
	if !decodeLive(data, &live) {
		return
	}
	var target []byte
	if live.DrainTarget != failover.NodeNone {
		target = dwordBuffer(live.DrainTarget)
	}
	m.show(t, x, "NodeDrainStatus", dwordBuffer(live.Drain))
	m.show(t, x, "NodeDrainTarget", target)
	x.bits = uint64(admin.NodeStatusBits(&live, 0))
	m.show(t, x, "StatusInformation", dwordBuffer(uint32(x.bits)|x.gossipBits))
}

func noteGossipStatus(m *mirror, t *changeSet, x *mirrorObject, data []byte, _ uint64) {
	x.gossipBits = admin.GossipStatusBits(data)
	m.show(t, x, "StatusInformation", dwordBuffer(uint32(x.bits)|x.gossipBits))
}

func noteGroup(m *mirror, t *changeSet, x *mirrorObject, data []byte, _ uint64) {
	live := failover.GroupLive{State: x.defaultState()}
	if !decodeLive(data, &live) {
		return
	}
	m.live(t, x, live.State, uint32(live.Sequence), live.Owner)
	m.show(t, x, "StatusInformation", property.EncodeUint64(uint64(live.Status)))
}

func noteResource(m *mirror, t *changeSet, x *mirrorObject, data []byte, _ uint64) {
	live := failover.ResourceLive{State: x.defaultState()}
	if !decodeLive(data, &live) {
		return
	}
	m.live(t, x, live.State, uint32(live.Sequence), failover.NodeNone)
	m.show(t, x, "LastOperationStatusCode", property.EncodeUint64(uint64(live.Code)))
	m.show(t, x, "MaintenanceMode", dwordBuffer(min(live.Maintenance, admin.MaintenanceNoHealth)))
	x.bits, x.at = admin.ResourceStatusBits(&live), failover.Place{}
	if live.At != nil {
		x.at = *live.At
	}
	m.showHostStatus(t, x)
}

func noteStatus(m *mirror, t *changeSet, x *mirrorObject, data []byte, _ uint64) {
	var host engine.Status
	if decodeLive(data, &host) {
		x.status = host
		m.showHostStatus(t, x)
	}
}

// showHostStatus updates the properties that come from a resource's host and from the engine.
func (m *mirror) showHostStatus(t *changeSet, x *mirrorObject) {
	host := admin.CurrentHostStatus(x.status, &x.at)
	m.show(t, x, "StatusInformation", property.EncodeUint64(x.bits|host.Information))
	m.show(t, x, "MonitorProcessId", dwordBuffer(uint32(host.Host)))
	m.show(t, x, "ResourceSpecificStatus", registry.EncodeSZ(host.Text))
}

// noteNetworkState records the state of a network or interface.
func noteNetworkState(m *mirror, t *changeSet, x *mirrorObject, data []byte, index uint64) {
	if len(data) != 1 {
		m.live(t, x, x.defaultState(), 0, failover.NodeNone)
		return
	}
	state := uint32(data[0])
	if x.class == schema.ClassNetInterface {
		state = admin.InterfaceNumber[detect.InterfaceState(data[0])]
	}
	m.live(t, x, state, uint32(index), failover.NodeNone)
}

// show records a property that is derived from a live record. nil data means the default.
func (m *mirror) show(t *changeSet, x *mirrorObject, name string, data []byte) {
	row, common := m.schemas.Common(property.ClassName(x.class)).Find(name)
	if !common {
		var private bool
		if row, private = m.schemas.Private(property.ClassName(x.class), x.kind).Find(name); !private {
			return
		}
	}
	if data == nil {
		data = row.Default
	}
	was, ok := x.shown[name]
	if !ok {
		was = string(row.Default)
	}
	if was == string(data) {
		return
	}
	if x.shown == nil {
		x.shown = make(map[string]string)
	}
	x.shown[name] = string(data)
	if string(data) == string(row.Default) {
		delete(x.shown, name)
	}
	d, p := t.of(x), proplist.One(row.Name, row.Syntax, data)
	if common {
		d.common = append(d.common, p)
	} else {
		d.private = append(d.private, p)
	}
}

// live records the state of an object.
func (*mirror) live(t *changeSet, x *mirrorObject, state, sequence, owner uint32) {
	d := t.of(x)
	d.stateChanged = d.stateChanged || x.state != state || x.sequence != sequence
	x.state, x.sequence, x.owner = state, sequence, owner
}
