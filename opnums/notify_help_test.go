package opnums

import (
	"reflect"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/msrpc/ndr"
	"clusd/opnums/notify"
	"clusd/opnums/wire"
)

// stubPort returns a port for the tests of all methods, or nil for other handle types.
func stubPort(o *op, kind reflect.Type) any {
	version := 1
	if o.opnum == 138 || o.opnum == 139 || o.opnum == 155 {
		version = 2
	}
	switch kind {
	case reflect.TypeFor[*notifyPort]():
		return &notifyPort{&notify.Port{Version: version}}
	case reflect.TypeFor[*batchPort]():
		return &batchPort{&notify.Port{}}
	}
	return nil
}

// attach connects a port from stubPort to the server.
func (c *client) attach(tb testing.TB, obj any) {
	tb.Helper()
	var p *notify.Port
	switch o := obj.(type) {
	case *notifyPort:
		p = o.Port
	case *batchPort:
		p = o.Port
	default:
		return
	}
	if p.Owner != "" { // already added
		return
	}
	p.Owner = c.id.Account()
	if err := c.hub().Add(tb.Context(), p); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(p.Close)
}

func (s *server) hub() *notify.Hub {
	if v2, ok := s.iface.Handler.(version2); ok {
		return v2.hub
	}
	return s.iface.Handler.(*service).hub
}

// waits is the timeout for anything that must happen.
const waits = time.Minute

// later calls a blocking method in the background, and returns a channel for its response.
func later[Out, In any](tb testing.TB, c *client, opnum uint16, in In) <-chan *Out {
	tb.Helper()
	got := make(chan *Out, 1)
	go func() {
		out, err := invoke[In, Out](c, opnum, in)
		if err != nil {
			tb.Errorf("opnum %d: %v", opnum, err)
		}
		got <- out
	}()
	return got
}

// soon waits for an answer.
func soon[Out any](tb testing.TB, ch <-chan *Out) *Out {
	tb.Helper()
	select {
	case out := <-ch:
		return out
	case <-time.After(waits):
		tb.Fatal("no answer")
		return nil
	}
}

// waiting returns once a call is blocked on the port.
func waiting(tb testing.TB, p *notify.Port) {
	tb.Helper()
	for end := time.Now().Add(waits); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if p.Stats().Waiting {
			return
		}
	}
	tb.Fatal("no call is blocked on the port")
}

// portOf is the port behind a handle.
func (c *client) portOf(tb testing.TB, h wire.HNotify) *notify.Port {
	tb.Helper()
	obj, ok := c.assoc.Handle(ndr.Handle(h), c.iface)
	if !ok {
		tb.Fatal("no port")
	}
	return obj.(*notifyPort).Port
}

// port1 and port2 make ports.
func (c *client) port1(tb testing.TB) wire.HNotify {
	tb.Helper()
	out := must[wire.CreateNotifyOut](tb, c, 55, wire.CreateNotifyIn{})
	wantStatus(tb, "create a port", out.Status, 0)
	return out.Notify
}

func (c *client) port2(tb testing.TB) wire.HNotify {
	tb.Helper()
	out := must[wire.CreateNotifyV2Out](tb, c, 137, wire.CreateNotifyV2In{})
	wantStatus(tb, "create a port", out.Status, 0)
	return out.Notify
}

func (c *client) cluster(tb testing.TB) wire.HCluster {
	tb.Helper()
	out := must[wire.OpenClusterOut](tb, c, 0, wire.OpenClusterIn{})
	wantStatus(tb, "open the cluster", out.Status, 0)
	return out.Cluster
}

func (c *client) newGroup(tb testing.TB, name string) wire.HGroup {
	tb.Helper()
	out := must[wire.CreateGroupOut](tb, c, 42, wire.CreateGroupIn{GroupName: name})
	wantStatus(tb, "create group "+name, out.Status, 0)
	return out.Group
}

// set writes volatile records, as the engine does.
func (s *server) set(tb testing.TB, name string, data []byte) {
	tb.Helper()
	err := s.db.Update(tb.Context(), registry.Who{}, func(tx *registry.Tx) error { return tx.SetVolatile(name, data) })
	if err != nil {
		tb.Fatal(err)
	}
}

// get1 returns the next event of a version 1 port.
func (c *client) get1(tb testing.TB, h wire.HNotify) *wire.GetNotifyOut {
	tb.Helper()
	out := soon(tb, later[wire.GetNotifyOut](tb, c, 65, wire.GetNotifyIn{Notify: h}))
	wantStatus(tb, "get an event", out.Status, 0)
	return out
}

// get2 reads events from a version 2 port until one has the flag.
func (c *client) get2(tb testing.TB, h wire.HNotify, flag uint64) wire.Notification {
	tb.Helper()
	for {
		out := soon(tb, later[wire.GetNotifyV2Out](tb, c, 139, wire.GetNotifyV2In{Notify: h}))
		wantStatus(tb, "get events", out.Status, 0)
		for _, n := range out.Notifications {
			if n.Data.Filter.FilterFlags == flag {
				return n
			}
		}
	}
}

func (s *server) newClients() (c, other *client) {
	return s.client(administrator()), s.client(administrator())
}
