package admin

import (
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/engine"
	"clusd/internal/api/restypes"
	"clusd/opnums/internal/computed"
	"clusd/opnums/property"
)

// NodeQuarantined is the bit of a node's StatusInformation that says so (CLUSTER_NODE_STATUS).
const NodeQuarantined = computed.NodeQuarantined

// NodeStatusBits returns the bits of a node's StatusInformation that come from the engine.
func NodeStatusBits(live *failover.NodeLive, now time.Duration) uint32 {
	return computed.NodeStatusBits(live, now)
}

// ResourceStatusBits returns the bits of a resource's StatusInformation that come from the engine.
func ResourceStatusBits(live *failover.ResourceLive) (bits uint64) {
	return computed.ResourceStatusBits(live)
}

// CurrentHostStatus returns host if the resource is still on the node that reported it, and
// otherwise an empty status.
func CurrentHostStatus(host engine.Status, at *failover.Place) engine.Status {
	return computed.CurrentHostStatus(host, at)
}

// compute makes p show the computed properties of its object. e is nil for the cluster.
func (s *Session) compute(p *property.Object, e *entry) {
	if len(computed.Of(p.Class)) > 0 {
		p.Computed = (&inputs{session: s, object: p, entry: e}).value
	}
}

// inputs reads the inputs of one object's computed properties from the database. It is a
// computed.Source.
type inputs struct {
	session *Session
	object  *property.Object
	entry   *entry
	live    *computed.Live // read on first use
}

func (in *inputs) value(name string) ([]byte, bool, error) {
	for _, p := range computed.Of(in.object.Class) {
		if p.Name != name || !in.has(name) {
			continue
		}
		data, err := p.Value(in)
		return data, data != nil, err
	}
	data, err := in.domainValue(name)
	return data, data != nil, err
}

// has reports whether the type of the object has a computed property.
func (in *inputs) has(name string) bool {
	switch name {
	case computed.MaintenanceMode:
		return storageType(in.session.types.of(in.entry.kind))
	case computed.MigrationProgress:
		return restypes.Find(in.entry.kind).Guest
	}
	return true
}

func (in *inputs) Stored(name string) (registry.Value, error) { return in.object.StoredValue(name) }

func (in *inputs) NameOf(class schema.Class, id string) (string, error) {
	return in.session.nameByID(in.object.Tx, class, id)
}

func (in *inputs) BackupInProgress() (bool, error) {
	list, err := clusdb.BackupsInProgress(in.object.Tx)
	return len(list) > 0, err
}

func (in *inputs) TypeTimeout(name string) (uint32, error) {
	s, tx := in.session, in.object.Tx
	return remember(s, timeoutKey{in.entry.kind, name}, func() (uint32, error) {
		types, err := s.catalog(tx, schema.ClassResourceType)
		if err != nil {
			return 0, err
		}
		kind, ok := types.id(in.entry.kind)
		if !ok {
			return 0, nil
		}
		return tx.DWord(kind.key, name, 0)
	})
}

func (in *inputs) Live() (*computed.Live, error) {
	if in.live != nil {
		return in.live, nil
	}
	read := in.session.readResourceFacts
	switch in.object.Class { //nolint:exhaustive // the other classes have no live properties
	case schema.ClassNode:
		read = in.session.readNodeFacts
	case schema.ClassGroup:
		read = in.session.readGroupFacts
	}
	live := new(computed.Live)
	if err := read(in.object.Tx, in.entry, live); err != nil {
		return nil, err
	}
	in.live = live
	return live, nil
}

func (s *Session) readNodeFacts(tx *registry.Tx, e *entry, facts *computed.Live) error {
	id, err := nodeID(e)
	if err != nil {
		return err
	}
	live, err := s.engine.ViewNode(tx, id)
	if err != nil {
		return err
	}
	now, timeErr := tx.ClusterTime()
	if live != nil {
		facts.SetNode(live, now)
	}
	facts.Gossip, err = gossipStatus(tx, id)
	return errors.Join(err, timeErr)
}

func (s *Session) readGroupFacts(tx *registry.Tx, e *entry, facts *computed.Live) error {
	live, err := s.liveGroup(tx, e)
	facts.SetGroup(live)
	return err
}

func (s *Session) readResourceFacts(tx *registry.Tx, e *entry, facts *computed.Live) error {
	status, err := s.engine.ViewStatus(tx, e.id)
	if err != nil {
		return err
	}
	if status != nil {
		facts.Status = *status
	}
	live, err := s.liveResource(tx, e)
	facts.SetResource(live)
	return err
}
