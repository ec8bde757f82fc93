package opnums

import (
	"errors"
	"reflect"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/wire"
)

// FuzzDispatch sends arbitrary bytes to any method, which must return a fault or a well-formed
// response. The request's leading handles are made valid, because a fuzzer cannot guess them.
func FuzzDispatch(f *testing.F) {
	s := newServer(f)
	tab, err := rows()
	if err != nil {
		f.Fatal(err)
	}
	for _, format := range []ndr.Format{formats()["NDR"], formats()["NDR64"]} {
		for _, o := range tab {
			if o == nil {
				continue
			}
			if stub, aerr := ndr.Append(nil, format, o.frame().request()); aerr == nil { // fails if the size fields are inconsistent
				f.Add(o.opnum, format.Syntax == ndr.NDR64, o.opnum%2 == 0, stub)
			}
		}
	}
	batch := AppendBatch(nil, batchCommands())
	stub, err := ndr.Append(nil, formats()["NDR"], &wire.ExecuteBatchIn{Data: batch, DataSize: uint32(len(batch))})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(uint16(113), false, false, stub)

	var key registry.KeyID
	err = s.db.Update(f.Context(), registry.Who{}, func(tx *registry.Tx) error {
		key, _, err = tx.CreateKey(registry.Root, "Fuzz", nil)
		return err
	})
	if err != nil {
		f.Fatal(err)
	}
	objects := s.someObjects(f)
	f.Fuzz(func(t *testing.T, opnum uint16, wide, v2 bool, stub []byte) {
		c := s.client(administrator())
		c.format = formats()["NDR"]
		if wide {
			c.format = formats()["NDR64"]
		}
		if v2 {
			c.format.Version = 2
		}
		o := tab.find(opnum, c.format.Version)
		patchHandles(t, c, o, objects, key, stub)
		reply, err := c.raw(t.Context(), opnum, stub)
		var fault msrpc.Fault
		if err != nil {
			if !errors.As(err, &fault) || len(reply) > 0 {
				t.Fatalf("opnum %d: error %v, answer % x", opnum, err, reply)
			}
			return
		}
		if n, err := ndr.Decode(reply, c.format, o.frame().response()); err != nil || n != len(reply) {
			t.Fatalf("opnum %d: answer % x: read %d bytes: %v", opnum, reply, n, err)
		}
	})
}

// patchHandles overwrites a request's first and second handle with valid ones.
func patchHandles(t *testing.T, c *client, o *op, objects []object, id registry.KeyID, stub []byte) {
	t.Helper()
	if o == nil {
		return
	}
	for i, h := range o.shape.handles {
		if len(stub) < 20*(i+1) || stub[20*i]%16 == 15 { // sometimes keep the invalid handle
			return
		}
		var obj any = &cluster{admin.LevelAll}
		if h.object == reflect.TypeFor[*key]() {
			obj = &key{id: id, rights: sd.KeyAllAccess}
		}
		for _, o := range objects {
			if made := o.handle(); reflect.TypeOf(made) == h.object {
				obj = made
			}
		}
		handle, err := c.assoc.NewHandle(c.iface, obj, nil)
		if err != nil {
			t.Fatal(err)
		}
		copy(stub[20*i:], handle[:])
	}
}
