package opnums

import (
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/sd"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// notifyVersion is what dwVersion of opnums 138 and 155 must be.
const notifyVersion = 2

// addNotifyV2 is ApiAddNotifyV2 ([MS-CMRP] 3.1.4.2.137).
func addNotifyV2(c *call, in *wire.AddNotifyV2In, _ *wire.AddNotifyV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	typ := objectType(in.Filter.ObjectType)
	allowed, known := filterable(typ)
	if !known || in.Version != notifyVersion || in.Filter.FilterFlags&^allowed != 0 {
		return win32.ErrInvalidParameter
	}
	at, err := target(c.args[1], typ, in.TargetedAtObject != 0)
	if err != nil {
		return err
	}
	flags, deep := in.Filter.FilterFlags, false
	if typ == typeRegistry {
		flags, deep = registryFlags(flags, allowed&^v2RegSubtree, v2RegSubtree)
		if at == everyObject {
			at = clusdb.Root
		}
	}
	return c.watch(&filter{port: p, key: in.NotifyKey, slots: slotsOf(slot{version: 2, typ: typ, key: at, deep: deep}, flags)})
}

// target finds what a filter is aimed at. The handle must be that of an object of the type, or of the cluster: for types whose
// objects have no handles, and for all objects of a type.
func target(obj any, typ objectType, aimed bool) (clusdb.KeyID, error) {
	switch o := obj.(type) {
	case *cluster:
		if !aimed {
			return everyObject, nil
		}
		switch typ { //nolint:exhaustive // the others have handles of their own
		case typeCluster, typeQuorum, typeResourceType, typeSharedVolume, typeSpacePort, typeUpgrade:
			return everyObject, nil
		}
	case *key:
		if typ == typeRegistry {
			return o.id, nil
		}
	case interface{ self() *object }:
		if aimed && faces[o.self().Class].typ == typ {
			return o.self().Key, nil
		}
	}
	return 0, win32.ErrInvalidParameter
}

// addNotifyResourceTypeV2 is ApiAddNotifyResourceTypeV2 ([MS-CMRP] 3.1.4.2.144).
func addNotifyResourceTypeV2(c *call, in *wire.AddNotifyResourceTypeV2In, _ *wire.AddNotifyResourceTypeV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	allowed, _ := filterable(typeResourceType)
	if in.Version != notifyVersion || in.Filter&^allowed != 0 {
		return win32.ErrInvalidParameter
	}
	kind, err := c.session.Open(clusdb.ClassResourceType, in.TypeName, admin.LevelRead)
	if err != nil {
		return err
	}
	at := slot{version: 2, typ: typeResourceType, kind: clusdb.FoldName(kind.ID)}
	return c.hub.watch(&filter{port: p, key: in.NotifyKey, slots: slotsOf(at, in.Filter)})
}

// getNotifyV2 is ApiGetNotifyV2 ([MS-CMRP] 3.1.4.2.138).
func getNotifyV2(c *call, _ *wire.GetNotifyV2In, out *wire.GetNotifyV2Out) error {
	p, err := c.port(2)
	if err != nil {
		return err
	}
	list, err := c.take(c.context(), p, maxBatch)
	if err != nil {
		return err
	}
	for _, i := range list {
		e := i.event
		if i.lost() {
			e = &event{typ: typeCluster, v2: v2Lost}
		}
		out.Notifications = append(out.Notifications, e.notification(i.key))
	}
	out.Count = uint32(len(list))
	return nil
}

// createBatchPort is ApiCreateBatchPort ([MS-CMRP] 3.1.4.2.113).
func createBatchPort(c *call, _ *wire.CreateBatchPortIn, _ *wire.CreateBatchPortOut) error {
	p := &port{owner: c.rpc.Identity.Account()}
	err := c.view(func(tx *clusdb.Tx) (err error) {
		p.batches, err = tx.Path(arg[key](c, 0).id)
		return err
	})
	if err != nil {
		return err
	}
	if err := c.hub.add(c.context(), p); err != nil {
		return err
	}
	c.open(&batchPort{p})
	return nil
}

// getBatchNotification is ApiGetBatchNotification ([MS-CMRP] 3.1.4.2.114). When batches were lost, the client gets an error once.
// A batch with keys that the caller may not read is left out.
func getBatchNotification(c *call, _ *wire.GetBatchNotificationIn, out *wire.GetBatchNotificationOut) error {
	port := arg[batchPort](c, 0).port
	for {
		list, err := c.take(c.context(), port, 1)
		if err != nil {
			return err
		}
		if list[0].lost() {
			const errNotifyEnumDir win32.Status = 1022 // what happened must be looked up
			return errNotifyEnumDir
		}
		err = c.view(func(tx *clusdb.Tx) error {
			keys := list[0].keys
			if id, oerr := tx.OpenKey(clusdb.Root, port.batches); oerr == nil { // it may be another one than when the port was made
				keys = append(keys[:len(keys):len(keys)], id)
			}
			return c.mayReadAll(tx, keys)
		})
		if errors.Is(err, sd.ErrDenied) {
			continue
		}
		out.Data, out.DataSize = list[0].batch, uint32(len(list[0].batch))
		return err
	}
}

// mayReadAll checks the caller's right to read the values of keys; those that are gone have no descriptor any more.
func (c *call) mayReadAll(tx *clusdb.Tx, keys []clusdb.KeyID) error {
	for _, id := range keys {
		if err := c.demandKey(tx, id, sd.KeyQueryValue); err != nil && !errors.Is(err, clusdb.ErrKeyDeleted) && !errors.Is(err, clusdb.ErrNotFound) {
			return err
		}
	}
	return nil
}
