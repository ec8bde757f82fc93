package opnums

import (
	"fmt"
	"slices"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func TestUnknownArgumentsAreReported(t *testing.T) {
	t.Parallel()
	const invalid = win32.ErrInvalidParameter
	w := newWorld(t)
	s := w.iface.Handler.(*service)
	g, r := w.groupOf1()
	port := must[wire.CreateNotifyV2Out](t, w.client, 137, wire.CreateNotifyV2In{}).Notify
	filter := func(object uint32, flags uint64) any {
		f := wire.NotifyFilter{ObjectType: object, FilterFlags: flags}
		return &wire.AddNotifyV2In{Notify: port, Object: wire.HGeneric(w.cluster), Filter: f, Version: 2}
	}
	set := func(code uint32, name string) any {
		in := guestInput(name, 77)
		return &wire.ResourceControlIn{Resource: r, ControlCode: code, InBuffer: in, InBufferSize: uint32(len(in))}
	}
	selection := func(names ...string) any {
		in := registry.EncodeMultiSZ(names)
		return &wire.CreateGroupEnumIn{Cluster: w.cluster, Properties: in, PropertiesSize: uint32(len(in))}
	}
	reported := func(opnum uint16, request any, status win32.Status) (list []string) {
		s.refusals = new(refusal.Log)
		w.expect(t, s.table.find(opnum, 3), request, status)
		for _, e := range s.refusals.Entries() {
			list = append(list, fmt.Sprint(e.Kind, " ", e.What))
		}
		return list
	}
	check := func(opnum uint16, request any, status win32.Status, want ...string) {
		t.Helper()
		if got := reported(opnum, request, status); !slices.Equal(got, want) {
			t.Errorf("%T: reported %q, want %q", request, got, want)
		}
	}
	check(7, &wire.CreateEnumIn{Type: 0x3f}, 0)
	check(7, &wire.CreateEnumIn{Type: 0x08000000}, invalid, "type CreateEnum: enumeration type 0x8000000")
	check(53, &wire.CreateGroupResourceEnumIn{Group: g, Type: 0x41}, 0, "type CreateGroupResourceEnum: enumeration type 0x40")
	check(103, &wire.CreateResTypeEnumIn{TypeName: "Toaster", Type: 1}, win32.ErrClusterResourceTypeNotFound,
		"type CreateResTypeEnum: resource type Toaster")
	check(138, filter(18, 1), invalid, "type AddNotifyV2: object type 18 with flags 0x1")
	check(138, filter(2, 0x10001), invalid, "flag AddNotifyV2: flags 0x10000 of object type 2")
	check(130, &wire.OnlineGroupExIn{Group: g, OnlineFlags: 0x100}, invalid, "flag OnlineGroupEx: flags 0x100")
	check(146, &wire.RestartResourceIn{Resource: r, Flags: 2}, 0, "flag RestartResource: flags 0x2")
	check(73, set(0x0140005e, "RestartThreshold"), 0)
	check(73, set(0x0140005e, "Colour"), invalid, "property ResourceControl 0x0140005e: unknown property Colour")
	check(73, set(0x0140005e, "RestartAction"), invalid, "property ResourceControl 0x0140005e: refused property RestartAction")
	check(73, set(0x01400086, "Colour"), 0, "property ResourceControl 0x01400086: unknown property Colour")
	check(143, selection("A", "Priority", "B"), invalid,
		"property CreateGroupEnum: unknown writable property A", "property CreateGroupEnum: unknown writable property B")

	wantNode := func(want uint32) {
		t.Helper()
		if got := must[wire.GetNodeStateOut](t, w.client, 68, wire.GetNodeStateIn{Node: w.node}).State; got != want {
			t.Errorf("the node is in state %d, want %d", got, want)
		}
	}
	check(126, &wire.PauseNodeExIn{Node: w.node, Drain: 1, PauseFlags: 9}, invalid, "flag PauseNodeEx: flags 0x8")
	wantNode(admin.NodeUp)
	check(126, &wire.PauseNodeExIn{Node: w.node, PauseFlags: 2}, 0, "flag PauseNodeEx: flags 0x2")
	check(128, &wire.ResumeNodeExIn{Node: w.node, FailbackType: 1, FlagsReserved: 0x12}, invalid, "flag ResumeNodeEx: flags 0x10")
	check(128, &wire.ResumeNodeExIn{Node: w.node, FailbackType: 3}, invalid, "type ResumeNodeEx: failback type 3")
	wantNode(admin.NodePaused)

	var many []string
	for i := range 1000 {
		many = append(many, fmt.Sprint("P", i))
	}
	if got := len(reported(143, selection(many...), invalid)); got != 64 {
		t.Errorf("one request made %d entries, want 64", got)
	}
	w.client = w.live.client(nobody())
	check(103, &wire.CreateResTypeEnumIn{TypeName: "Toaster", Type: 0x80}, win32.ErrAccessDenied)
}
