package opnums

import (
	"reflect"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// requests returns a valid request for each method that rejects an empty request before it checks
// objects or callers.
func requests() map[uint16]any {
	return map[uint16]any{
		2:   &wire.SetClusterNameIn{NewClusterName: "OTHER"},
		7:   &wire.CreateEnumIn{Type: admin.EnumNode},
		9:   &wire.CreateResourceIn{ResourceName: "r", ResourceType: "Generic Service"},
		13:  &wire.SetResourceNameIn{ResourceName: "new"},
		22:  &wire.CreateResEnumIn{Type: admin.EnumProviders},
		26:  &wire.CreateResourceTypeIn{TypeName: "t"},
		35:  &wire.DeleteKeyIn{SubKey: "k"},
		42:  &wire.CreateGroupIn{GroupName: "g"},
		46:  &wire.SetGroupNameIn{GroupName: "new"},
		84:  &wire.SetNetworkNameIn{NetworkName: "new"},
		113: &wire.ExecuteBatchIn{Data: AppendBatch(nil, nil), DataSize: 4},
		124: &wire.CreateNodeEnumExIn{Type: admin.EnumNodeGroups},
		125: &wire.CreateEnumExIn{Type: admin.EnumNode},
		129: &wire.CreateGroupExIn{GroupName: "g"},
		145: &wire.ExecuteReadBatchIn{InData: AppendBatch(nil, nil), InDataSize: 4},
		157: &wire.ExecuteReadBatchExIn{InData: AppendBatch(nil, nil), InDataSize: 4},
		163: &wire.CreateGroupSetIn{GroupSetName: "s"},
	}
}

// send calls a method with handles for the given objects, and returns its status.
func (c *client) send(tb testing.TB, o *op, objects []any) (win32.Status, error) {
	tb.Helper()
	request := requests()[o.opnum]
	if request == nil {
		request = o.frame().request()
	}
	for i, h := range o.shape.handles {
		c.attach(tb, objects[i])
		handle, err := c.assoc.NewHandle(c.iface, objects[i], nil)
		if err != nil {
			tb.Fatal(err)
		}
		h.set(request, handle)
	}
	return c.answerTo(tb, o, request)
}

func (c *client) answerTo(tb testing.TB, o *op, request any) (win32.Status, error) {
	tb.Helper()
	stub, err := ndr.Append(nil, c.format, request)
	if err != nil {
		tb.Fatalf("%s: %v", o.name, err)
	}
	reply, err := c.raw(tb.Context(), o.opnum, stub)
	if err != nil {
		return 0, err
	}
	answer := o.frame().response()
	if n, err := ndr.Decode(reply, c.format, answer); err != nil || n != len(reply) {
		tb.Fatalf("%s: answer % x: read %d bytes: %v", o.name, reply, n, err)
	}
	return win32.Status(reflect.ValueOf(answer).Elem().Field(o.shape.status).Uint()), nil
}

// eachMethod runs a test for all methods.
func eachMethod(t *testing.T, test func(t *testing.T, o *op)) {
	t.Helper()
	tab, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range tab {
		if o != nil {
			t.Run(o.name, func(t *testing.T) { test(t, o) })
		}
	}
}

// stubObjects returns an object from list for each handle of a method. Their access levels and IDs
// may be wrong on purpose.
func stubObjects(t *testing.T, o *op, list []object, held admin.Level) []any {
	t.Helper()
	var objects []any
	for _, h := range o.shape.handles {
		var obj any = &cluster{held}
		if h.object == reflect.TypeFor[*key]() {
			obj = &key{id: registry.Root, rights: ^sd.Mask(0)}
		}
		if p := stubPort(o, h.object); p != nil {
			obj = p
		}
		for _, x := range list {
			x.Level = held
			if made := x.handle(); reflect.TypeOf(made) == h.object {
				obj = made
			}
		}
		objects = append(objects, obj)
	}
	return objects
}

// A handle of the wrong type, a closed handle and a null handle cause a fault in both syntaxes.
// Only the Close methods return a status for a null handle.
func TestWrongHandles(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	list := s.someObjects(t)
	eachMethod(t, func(t *testing.T, o *op) {
		t.Helper()
		for _, name := range []string{"NDR", "NDR64"} {
			c := s.client(administrator())
			c.format = formats()[name]
			for i, h := range o.shape.handles {
				if h.object == nil {
					continue
				}
				objects := stubObjects(t, o, list, admin.LevelAll)
				objects[i] = &struct{ group }{}
				_, err := c.send(t, o, objects)
				wantFault(t, name+": wrong kind", err, msrpc.FaultContextMismatch)

				request := o.frame().request()
				for j, at := range o.shape.handles {
					handle, herr := c.assoc.NewHandle(c.iface, stubObjects(t, o, list, admin.LevelAll)[j], nil)
					if herr != nil {
						t.Fatal(herr)
					}
					if i == j {
						c.assoc.CloseHandle(handle, c.iface)
					}
					at.set(request, handle)
				}
				_, err = c.answerTo(t, o, request)
				wantFault(t, name+": closed", err, msrpc.FaultContextMismatch)

				h.set(request, ndr.Handle{})
				got, err := c.answerTo(t, o, request)
				if o.access == release {
					wantStatus(t, name+": null", uint32(got), win32.ErrInvalidHandle)
				} else {
					wantFault(t, name+": null", err, msrpc.FaultContextMismatch)
				}
			}
		}
	})
}

// A caller without rights is denied every method. A caller with Read access, from the cluster's
// descriptor or the backup privilege, is denied exactly the modifying methods. A caller with All is
// denied nothing. The two kinds of Read differ only for groups with shared volumes, which clusd
// lacks.
func TestAccessOfMethods(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;"+reader().SID+")")
	list := s.someObjects(t)
	type caller struct {
		who  string
		c    *client
		held admin.Level
	}
	stranger, adm := caller{"nobody", s.client(nobody()), admin.LevelNone}, caller{"All", s.client(administrator()), admin.LevelAll}
	readers := []caller{{"Read", s.client(reader()), admin.LevelRead}, {"Read with Backup Privilege", s.client(backupOperator()), admin.LevelBackup}}
	eachMethod(t, func(t *testing.T, o *op) {
		t.Helper()
		check := func(denied bool, callers ...caller) {
			t.Helper()
			for _, x := range callers {
				objects := stubObjects(t, o, list, x.held)
				if o.access == wait { // blocks until the port is closed
					x.c.attach(t, objects[0])
					objects[0].(interface{ rundown() }).rundown()
				}
				got, err := x.c.send(t, o, objects)
				if err != nil {
					t.Fatalf("%s: %v", x.who, err)
				}
				if (got == win32.ErrAccessDenied) != denied {
					t.Errorf("%s: %v", x.who, got)
				}
			}
		}
		check(o.access != free && o.access != release, stranger) // holding a handle implies an earlier right
		switch o.access {
		case free, read, scan, lists, wait, open, release, byCode, enroll:
			check(false, readers...)
		case change, openAll:
			check(true, readers...)
		}
		check(false, adm)
	})
}

// Methods report that a handle's object was deleted, with a status that depends on its class.
func TestDeletedObjects(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	list := s.someObjects(t)
	gone := map[[2]int]win32.Status{ // by opnum and handle; the default is missingOf
		{9, 0}: win32.ErrGroupNotFound, {52, 1}: win32.ErrClusterNodeNotFound, {133, 1}: win32.ErrClusterNodeNotFound, {127, 1}: win32.ErrHostNodeNotAvailable,
		{177, 0}: win32.ErrGroupsetNotFound,
	}
	eachMethod(t, func(t *testing.T, o *op) {
		t.Helper()
		if o.access == release {
			return
		}
		for i := range o.shape.handles {
			objects := stubObjects(t, o, list, admin.LevelAll)
			obj, ok := objects[i].(interface{ self() *object })
			if !ok {
				continue // a key, or the cluster, which cannot be deleted
			}
			obj.self().Key, obj.self().ID = 1<<40, "gone"
			want, special := gone[[2]int{int(o.opnum), i}]
			if !special {
				want = admin.MissingStatus(obj.self().Class).Deleted
			}
			got, err := c.send(t, o, objects)
			if err != nil || got != want {
				t.Errorf("handle %d: %v, %v, want %v", i, got, err, want)
			}
		}
	})
}
