package opnums

import (
	"bytes"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"clusd/failover"
	"clusd/internal/testkit/guestcluster"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

func guestInput(name string, values ...uint32) []byte {
	var list []proplist.Property
	for _, v := range values {
		list = append(list, proplist.One(name, proplist.SyntaxDWord, dword(v)))
	}
	return proplist.Append(nil, list)
}

func TestRefusedRequestLeavesGuestRunning(t *testing.T) {
	t.Parallel()
	const kind, asOpenStack = "Virtual Machine", 0xe
	w := newPair(t)
	there := must[wire.OpenNodeOut](t, w.client, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node
	g, disk := w.groupOf1()
	between, guest := w.in(g), w.makeResource(t, g, "guest", kind)
	w.depend(between, disk)
	w.depend(guest, between)
	id := w.nameOf(w.online(guest))
	stops := func() []resmon.Command {
		return slices.DeleteFunc(w.live.monitor.Done(), func(c resmon.Command) bool {
			return c.Resource.ID != id || c.Kind != resmon.Offline && c.Kind != resmon.Terminate
		})
	}
	move := func(g wire.HGroup, in []byte) uint32 {
		request := wire.MoveGroupToNodeExIn{Group: g, Node: there, MoveFlags: asOpenStack, InBuffer: in, InBufferSize: uint32(len(in))}
		return must[wire.MoveGroupToNodeExOut](t, w.client, 133, request).Status
	}
	stop := func(r wire.HRes, in []byte) uint32 {
		request := wire.OfflineResourceExIn{Resource: r, InBuffer: in, InBufferSize: uint32(len(in))}
		return must[wire.OfflineResourceExOut](t, w.client, 136, request).Status
	}
	asText := proplist.One(kind, proplist.SyntaxSZ, proplist.AppendText(nil, "4"))
	for name, c := range map[string]struct {
		in   []byte
		want win32.Status
	}{
		"migrate":        {guestInput(kind, 4), win32.ErrNotSupported}, // this guest offers neither
		"an order":       {[]byte("clusd migration\n{}"), win32.ErrInvalidParameter},
		"save":           {guestInput(kind, 1), win32.ErrNotSupported},
		"upper case":     {guestInput("VIRTUAL MACHINE", 4), win32.ErrNotSupported},
		"as a WMI name":  {guestInput("VirtualMachine", 4), win32.ErrNotSupported},
		"unknown value":  {guestInput(kind, 5), win32.ErrInvalidParameter},
		"two values":     {guestInput(kind, 2, 4), win32.ErrInvalidParameter},
		"truncated list": {guestInput(kind, 4)[:56], win32.ErrInvalidParameter},
		"a string":       {proplist.Append(nil, []proplist.Property{asText}), win32.ErrInvalidParameter},
	} {
		size := uint32(len(c.in))
		anywhere := wire.MoveGroupExIn{Group: g, InBuffer: c.in, InBufferSize: size}
		offline := wire.OfflineGroupExIn{Group: g, InBuffer: c.in, InBufferSize: size}
		wantStatus(t, name+": move to a node", move(g, c.in), c.want)
		wantStatus(t, name+": move", must[wire.MoveGroupExOut](t, w.client, 132, anywhere).Status, c.want)
		wantStatus(t, name+": stop the group", must[wire.OfflineGroupExOut](t, w.client, 131, offline).Status, c.want)
		wantStatus(t, name+": stop the guest", stop(guest, c.in), c.want)
		wantStatus(t, name+": stop its provider", stop(disk, c.in), c.want)
	}
	bystander := w.online(w.in(g))
	stop(bystander, guestInput(kind, 1))
	w.until(t, "a resource that the guest does not need", bystander, failover.ResourceOffline)
	if w.stateOf(t, guest) != failover.ResourceOnline || !slices.Contains(w.live.monitor.Running(), id) || len(stops()) > 0 {
		t.Fatalf("the guest is in state %d after %+v", w.stateOf(t, guest), stops())
	}

	stop(guest, guestInput("virtual machine", 0))
	w.until(t, "the guest, turned off", guest, failover.ResourceOffline)
	if got := stops(); len(got) != 1 || !bytes.Equal(got[0].In, guestInput(kind, 0)) {
		t.Errorf("the resource type did not get the property in its own spelling: %+v", got)
	}
	move(g, guestInput(kind, 4))
	w.wait("the move of a guest that does not run", w.at(g, there))
}

// [MS-CMRP] 3.1.4.2.130 to 3.1.4.2.133, and 3.1.4.2.135.
func TestInputKeepsMemory(t *testing.T) {
	t.Parallel()
	const kind, getReadOnlyPrivate = "Virtual Machine", 0x0100007d
	guests := guestcluster.Start(t)
	first := guests.Nodes[0]
	interfaces, err := New(Config{DB: first.DB, Engine: first.Engine, NodeName: "N1", Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	c := (&server{db: first.DB, iface: interfaces[0]}).client(administrator())
	g := c.makeGroup(t, "Web")
	guest := c.makeResource(t, g, "vm", kind)
	start := func() {
		must[wire.OnlineGroupOut](t, c, 49, wire.OnlineGroupIn{Group: g})
		guests.AwaitOffer(t)
	}
	move := func(node string, action uint32) {
		in, to := guestInput(kind, action), must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: node}).Node
		request := wire.MoveGroupToNodeExIn{Group: g, Node: to, MoveFlags: 0xe, InBuffer: in, InBufferSize: uint32(len(in))}
		wantStatus(t, "move", must[wire.MoveGroupToNodeExOut](t, c, 133, request).Status, win32.ErrIOPending)
	}
	want := func(node string, boots int) {
		t.Helper()
		guests.AwaitOffer(t)
		if at := must[wire.GetGroupStateOut](t, c, 45, wire.GetGroupStateIn{Group: g}).NodeName; at != node || guests.Boots() != boots {
			t.Fatalf("the guest is on %s after %d boots, want %s and %d", at, guests.Boots(), node, boots)
		}
	}
	cancel := func() uint32 {
		return must[wire.CancelClusterGroupOperationOut](t, c, 134, wire.CancelClusterGroupOperationIn{Group: g}).Status
	}
	start()
	guests.Set(guestcluster.Kept(true))
	move("N2", 4)
	guests.AwaitSend(t, first)
	c.until(t, "a group that migrates", g, failover.GroupPending)
	wantStatus(t, "cancel", cancel(), win32.ErrIOPending)
	guests.Release()
	want("N1", 1)
	wantStatus(t, "cancel again", cancel(), win32.ErrInvalidState)

	guests.Set(guestcluster.Outcomes{})
	move("N2", 4)
	want("N2", 1)
	move("N3", 1)
	want("N3", 1)
	move("N1", 3)
	want("N1", 2)

	in := guestInput(kind, 1)
	must[wire.OfflineResourceExOut](t, c, 136, wire.OfflineResourceExIn{Resource: guest, InBuffer: in, InBufferSize: uint32(len(in))})
	c.until(t, "the saved guest", guest, failover.ResourceOffline)
	if got := c.property(t, guest, getReadOnlyPrivate, "MigrationProgress"); !bytes.Equal(got, dword(100)) {
		t.Errorf("MigrationProgress is %v", got)
	}
	start()
	want("N1", 2)
}
