package opnums

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/notify"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// notifyVersion is the required dwVersion of opnums 138 and 155.
const notifyVersion = 2

// addNotifyV2 implements ApiAddNotifyV2 ([MS-CMRP] 3.1.4.2.137).
func addNotifyV2(c *call, in *wire.AddNotifyV2In, _ *wire.AddNotifyV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	typ := notify.ObjectType(in.Filter.ObjectType)
	allowed, known := notify.Filterable(typ)
	flags, deep := in.Filter.FilterFlags&^notify.Ignorable(typ), false
	if !known || in.Version != notifyVersion || flags&^allowed != 0 {
		return win32.ErrInvalidParameter
	}
	at, err := target(c.args[1], typ, in.TargetedAtObject != 0)
	if err != nil {
		return err
	}
	if typ == notify.TypeRegistry {
		flags, deep = registryFlags(flags, allowed&^notify.V2RegSubtree, notify.V2RegSubtree)
		if at == notify.EveryObject {
			at = registry.Root
		}
	}
	return c.watch(&notify.Filter{Port: p, Key: in.NotifyKey, Slots: notify.SlotsOf(notify.Slot{Version: 2, Type: typ, Key: at, Subtree: deep}, flags)})
}

// target returns the key that a filter applies to. The handle must be an object of the given type.
// The cluster handle selects all objects of the type, and is also used for types that have no
// handles.
func target(obj any, typ notify.ObjectType, aimed bool) (registry.KeyID, error) {
	switch o := obj.(type) {
	case *cluster:
		if !aimed {
			return notify.EveryObject, nil
		}
		switch typ { //nolint:exhaustive // the other types have their own handles
		case notify.TypeCluster, notify.TypeQuorum, notify.TypeResourceType, notify.TypeSharedVolume, notify.TypeSpacePort, notify.TypeUpgrade,
			notify.TypeAffinityRule, notify.TypeFaultDomain:
			return notify.EveryObject, nil
		}
	case *key:
		if typ == notify.TypeRegistry {
			return o.id, nil
		}
	case interface{ self() *object }:
		if aimed && notify.TypeOf(o.self().Class) == typ {
			return o.self().Key, nil
		}
	}
	return 0, win32.ErrInvalidParameter
}

// addNotifyResourceTypeV2 implements ApiAddNotifyResourceTypeV2 ([MS-CMRP] 3.1.4.2.144).
func addNotifyResourceTypeV2(c *call, in *wire.AddNotifyResourceTypeV2In, _ *wire.AddNotifyResourceTypeV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	allowed, _ := notify.Filterable(notify.TypeResourceType)
	if in.Version != notifyVersion || in.Filter&^allowed != 0 {
		return win32.ErrInvalidParameter
	}
	kind, err := c.session.Open(schema.ClassResourceType, in.TypeName, admin.LevelRead)
	if err != nil {
		return err
	}
	at := notify.Slot{Version: 2, Type: notify.TypeResourceType, TypeName: registry.FoldName(kind.ID)}
	return c.hub.Watch(&notify.Filter{Port: p, Key: in.NotifyKey, Slots: notify.SlotsOf(at, in.Filter)})
}

// getNotifyV2 implements ApiGetNotifyV2 ([MS-CMRP] 3.1.4.2.138).
func getNotifyV2(c *call, _ *wire.GetNotifyV2In, out *wire.GetNotifyV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	list, err := c.take(c.context(), p, maxEventsPerReply)
	if err == nil {
		err = c.concealEvents(list)
	}
	if err != nil {
		return err
	}
	for _, i := range list {
		e := i.Event
		if i.Lost() {
			e = &notify.Event{Type: notify.TypeCluster, V2: notify.V2Lost}
		}
		out.Notifications = append(out.Notifications, notification(e, i.Key))
	}
	out.Count = uint32(len(list))
	return nil
}

// createBatchPort implements ApiCreateBatchPort ([MS-CMRP] 3.1.4.2.113).
func createBatchPort(c *call, _ *wire.CreateBatchPortIn, _ *wire.CreateBatchPortOut) error {
	p := &notify.Port{Owner: c.rpc.Identity.Account()}
	err := c.view(func(tx *registry.Tx) (err error) {
		p.BatchPath, err = tx.Path(arg[key](c, 0).id)
		return err
	})
	if err != nil {
		return err
	}
	if err := c.hub.Add(c.context(), p); err != nil {
		return err
	}
	c.open(&batchPort{p})
	return nil
}

// getBatchNotification implements ApiGetBatchNotification ([MS-CMRP] 3.1.4.2.114). If batches were
// lost, the client gets an error once. Batches with keys that the caller may not read are skipped.
func getBatchNotification(c *call, _ *wire.GetBatchNotificationIn, out *wire.GetBatchNotificationOut) error {
	port := arg[batchPort](c, 0).Port
	for {
		list, err := c.take(c.context(), port, 1)
		if err != nil {
			return err
		}
		if list[0].Lost() {
			const errNotifyEnumDir win32.Status = 1022 // ERROR_NOTIFY_ENUM_DIR: the client must re-read the keys
			return errNotifyEnumDir
		}
		err = c.view(func(tx *registry.Tx) (failed error) {
			keys := list[0].Keys
			if id, oerr := tx.OpenKey(registry.Root, port.BatchPath); oerr == nil { // the key may have been recreated since the port was opened
				keys = append(keys[:len(keys):len(keys)], id)
			}
			if denied := c.mayReadAll(tx, keys); denied != nil {
				return denied
			}
			out.Data, failed = c.concealBatch(tx, port.BatchPath, list[0].Batch)
			return failed
		})
		if errors.Is(err, sd.ErrDenied) {
			continue
		}
		out.DataSize = uint32(len(out.Data))
		return err
	}
}

// mayReadAll checks that the caller may read the values of keys. Deleted keys have no descriptor
// and are skipped.
func (c *call) mayReadAll(tx *registry.Tx, keys []registry.KeyID) error {
	for _, id := range keys {
		if err := c.demandKey(tx, id, sd.KeyQueryValue); err != nil && !errors.Is(err, registry.ErrKeyDeleted) && !errors.Is(err, registry.ErrNotFound) {
			return err
		}
	}
	return nil
}

// notification converts an event to the wire format of version 2 ports.
func notification(e *notify.Event, key uint32) wire.Notification {
	return wire.Notification{NotifyKey: ndr.Uptr(key), Data: wire.NotificationData{
		Filter: wire.NotifyFilter{ObjectType: uint32(e.Type), FilterFlags: e.V2},
		Buffer: slices.Clone(e.Buffer), BufferSize: uint32(len(e.Buffer)),
		ObjectID: e.ID, ParentID: e.Parent, Name: e.Name, Type: e.TypeName,
	}}
}
