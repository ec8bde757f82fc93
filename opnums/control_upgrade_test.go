package opnums

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/opnums/notify"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// UPGRADE_DLL passes the path to the resource type on the node that receives the call, whether or
// not that node owns the resource.
func TestUpgradeDLL(t *testing.T) {
	t.Parallel()
	l := newLiveServer(t)
	const code = 0x014000ba
	l.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
		path, _ := proplist.Text(r.In)
		switch {
		case r.Code != code || r.Resource.ID != "" || r.Resource.Type != "Generic Script":
			return nil, uint32(win32.ErrInvalidFunction)
		case path != "/opt/new/box":
			return nil, uint32(win32.ErrInvalidParameter)
		}
		return nil, 0
	})
	c := l.client(administrator())
	group := must[wire.CreateGroupOut](t, c, 42, wire.CreateGroupIn{GroupName: "upgraded"}).Group
	r := c.makeResource(t, group, "box", "Generic Script")
	path := func(s string) []byte { return proplist.AppendText(nil, s) }
	events := []struct {
		typ        notify.ObjectType
		flag       uint64
		name, kind string
	}{
		{notify.TypeResource, notify.V2ResUpgraded, "box", "Generic Script"},
		{notify.TypeResourceType, notify.V2TypeUpgraded, "Generic Script", ""},
	}
	ports := make([]wire.HNotify, len(events))
	for i, e := range events {
		ports[i] = c.port2(t)
		in := wire.AddNotifyV2In{
			Notify: ports[i], Object: wire.HGeneric(c.cluster(t)), Filter: wire.NotifyFilter{ObjectType: uint32(e.typ), FilterFlags: e.flag}, Version: 2,
		}
		wantStatus(t, "add", must[wire.AddNotifyV2Out](t, c, 138, in).Status, 0)
	}
	wantStatus(t, "upgrade", c.ctl(t, r, code, path("/opt/new/box"), 0).Status, 0)
	for i, e := range events {
		got := c.get2(t, ports[i], e.flag).Data
		if got.Name != e.name || got.Type != e.kind || registry.DecodeSZ(got.Buffer) != "1" {
			t.Errorf("event %+v, want %+v of node 1", got, e)
		}
	}
	wantStatus(t, "another name", c.ctl(t, r, code, path("/opt/new/bag"), 0).Status, win32.ErrInvalidParameter)
	wantStatus(t, "empty", c.ctl(t, r, code, path(""), 0).Status, win32.ErrInvalidParameter)
	wantStatus(t, "nothing", c.ctl(t, r, code, nil, 0).Status, win32.ErrInvalidData)
}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	o := openAllObjects(t, c)
	const upgrade, ready = 0x074000ce, 0x070000d5
	wantStatus(t, "not ready", c.ctl(t, o.cluster, ready, nil, 0).Status, win32.ErrClusterUpgradeIncompatible)
	wantStatus(t, "nothing to check", c.ctl(t, o.cluster, upgrade, dword(1), 4).Status, 0)
	if got := c.ask(t, o.cluster, upgrade, dword(2)); string(got) != string(dword(0xb)) {
		t.Errorf("nothing to do: % x", got)
	}
	s.setHighest(t, 1, 0xc0006)
	s.addNode(t, "NODE2")
	wantStatus(t, "one node", c.ctl(t, o.cluster, upgrade, dword(1), 4).Status, win32.ErrClusterUpgradeIncompatible)
	wantStatus(t, "one node", c.ctl(t, o.cluster, upgrade, dword(2), 4).Status, win32.ErrClusterUpgradeIncompatible)
	s.setHighest(t, 2, 0xc0006)
	wantStatus(t, "ready", c.ctl(t, o.cluster, ready, nil, 0).Status, 0)
	wantStatus(t, "other request", c.ctl(t, o.cluster, upgrade, dword(3), 4).Status, win32.ErrInvalidParameter)
	wantStatus(t, "no request", c.ctl(t, o.cluster, upgrade, nil, 4).Status, win32.ErrInvalidData)
	if got := c.ctl(t, o.cluster, upgrade, dword(2), 3); !sameResult(got, &wire.ControlResult{Required: 4, Status: uint32(win32.ErrMoreData)}) {
		t.Errorf("no room for the answer: %+v", got)
	}
	wantStatus(t, "ready after what had no room", c.ctl(t, o.cluster, ready, nil, 0).Status, 0)
	if got := c.ask(t, o.cluster, upgrade, dword(2)); string(got) != string(dword(0xc)) {
		t.Errorf("upgraded: % x", got)
	}
	if v := must[wire.GetClusterVersion2Out](t, c, 102, wire.GetClusterVersion2In{}); v.OperationalVersion.HighestVersion != 0xc0006 {
		t.Errorf("version %+v", v.OperationalVersion)
	}
	wantStatus(t, "done", c.ctl(t, o.cluster, 0x074000d2, nil, 0).Status, 0)
}
