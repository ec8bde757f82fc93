package opnums

import (
	"fmt"
	"testing"

	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
	"clusd/resmon"
)

// Control codes that a resource type implements go to the node that the call names. Without a node,
// a resource's codes go to its owner. A type's codes and upgrades then go to the node that the
// client is connected to.
func TestControlOfNamedNode(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	const ofResource, ofType, upgrade = 0x01200800, 0x02200800, 0x014000ba
	for node, l := range map[uint32]*liveServer{1: w.live, 2: w.other} {
		l.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) {
			if r.Code == upgrade { // its response is only a Win32 code
				return nil, node
			}
			return fmt.Appendf(nil, "%#x of %s%s at %d: %s", r.Code, r.Resource.Type, r.Resource.ID, node, r.In), 0
		})
	}
	g, r := w.onNode(w.down)
	id := w.nameOf(r)
	path := proplist.AppendText(nil, "/opt/new/box")
	const size = 100
	check := func(at, owner uint32, c *client) {
		t.Helper()
		r := must[wire.OpenResourceOut](t, c, 8, wire.OpenResourceIn{ResourceName: id}).Resource
		cluster := c.cluster(t)
		answer := func(what string, got *wire.ControlResult, code, node uint32, of string) {
			t.Helper()
			if want := fmt.Sprintf("%#x of Generic Service%s at %d: in", code, of, node); got.Status != 0 || string(got.OutBuffer) != want {
				t.Errorf("%s, asked at %d: %v, %q, want %q", what, at, win32.Status(got.Status), got.OutBuffer, want)
			}
		}
		answer("resource", c.ctl(t, r, ofResource, []byte("in"), size), ofResource, owner, id)
		answer("type", c.ctl(t, "Generic Service", ofType, []byte("in"), size), ofType, at, "")
		wantStatus(t, fmt.Sprint("program, asked at ", at), c.ctl(t, r, upgrade, path, 0).Status, win32.Status(at))
		for node := range uint32(2) {
			node++
			n := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: fmt.Sprint("NODE", node)}).Node
			answer("resource on a node", (*wire.ControlResult)(must[wire.NodeResourceControlOut](t, c, 72, wire.NodeResourceControlIn{
				Resource: r, Node: n, ControlCode: ofResource, InBuffer: []byte("in"), InBufferSize: 2, OutBufferSize: size,
			})), ofResource, node, id)
			answer("type on a node", (*wire.ControlResult)(must[wire.NodeResourceTypeControlOut](t, c, 74, wire.NodeResourceTypeControlIn{
				Cluster: cluster, TypeName: "Generic Service", Node: n, ControlCode: ofType, InBuffer: []byte("in"), InBufferSize: 2, OutBufferSize: size,
			})), ofType, node, "")
			wantStatus(t, fmt.Sprintf("program on node %d, asked at %d", node, at), must[wire.NodeResourceControlOut](t, c, 72, wire.NodeResourceControlIn{
				Resource: r, Node: n, ControlCode: upgrade, InBuffer: path, InBufferSize: uint32(len(path)),
			}).Status, win32.Status(node))
		}
	}
	there := w.other.client(administrator())
	check(1, 2, w.client)
	check(2, 2, there)
	w.moved(g, w.node)
	check(1, 1, w.client)
	check(2, 1, there)
}

// A resource type receives all vendor-defined control codes, however an SDK composes them. A
// third-party type also receives the codes that only some built-in types implement.
func TestVendorControls(t *testing.T) {
	t.Parallel()
	const foreign, ours = "Acme Volume", "Generic Service"
	s := newLiveServer(t)
	c := s.client(administrator())
	s.monitor.Answer(func(r resmon.ControlRequest) ([]byte, uint32) { return fmt.Appendf(nil, "%#x", r.Code), 0 })
	must[wire.CreateResourceTypeOut](t, c, 26, wire.CreateResourceTypeIn{TypeName: foreign, DisplayName: foreign, DLLName: "/opt/acme/volume"})
	g := c.makeGroup(t, "G")
	resources := map[string]wire.HRes{foreign: c.makeResource(t, g, "volume", foreign), ours: c.makeResource(t, g, "service", ours)}
	for _, x := range []struct {
		what         string
		code         uint32
		ofType, ours bool
	}{
		{"object of its own", 0xdd215955, false, true},
		{"object of its own, of a type", 0xdd215955, true, true},
		{"older SDK", 0x01800004, false, true},
		{"older SDK, of a type", 0x02800004, true, true},
		{"first that modifies", 0x01600004, false, false},
		{"second that modifies", 0x01600008, false, false},
		{"function 0x100", 0x01600402, false, true},
		{"function 0x102", 0x01200409, false, true},
		{"function 0x104", 0x01200411, false, true},
		{"information about disks", 0x010001f1, false, false},
		{"lease of an address", 0x014001be, false, false},
	} {
		for kind, r := range resources {
			var h any = r
			if x.ofType {
				h = kind
			}
			want := win32.ErrInvalidFunction
			if kind == foreign || x.ours {
				want = 0
			}
			got := c.ctl(t, h, x.code, dword(1), roomy)
			if win32.Status(got.Status) != want || want == 0 && string(got.OutBuffer) != fmt.Sprintf("%#x", x.code) {
				t.Errorf("%s: %s: %v, %q", kind, x.what, win32.Status(got.Status), got.OutBuffer)
			}
		}
	}
}

// A control code that reads the database returns the same result for every named node, and without
// a node.
func TestControlOfAnyNode(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	c := w.client
	o := openAllObjects(t, c)
	const common = 0x59 // GET_COMMON_PROPERTIES
	for _, x := range []struct {
		object any
		on     func(n wire.HNode) *wire.ControlResult
	}{
		{o.group, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeGroupControlOut](t, c, 76, wire.NodeGroupControlIn{
				Group: o.group, Node: n, ControlCode: 0x03000000 | common, OutBufferSize: roomy,
			}))
		}},
		{w.down, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeNodeControlOut](t, c, 78, wire.NodeNodeControlIn{
				Node: w.down, HostNode: n, ControlCode: 0x04000000 | common, OutBufferSize: roomy,
			}))
		}},
		{o.net, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeNetworkControlOut](t, c, 88, wire.NodeNetworkControlIn{
				Network: o.net, Node: n, ControlCode: 0x05000000 | common, OutBufferSize: roomy,
			}))
		}},
		{o.iface, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeNetInterfaceControlOut](t, c, 97, wire.NodeNetInterfaceControlIn{
				NetInterface: o.iface, Node: n, ControlCode: 0x06000000 | common, OutBufferSize: roomy,
			}))
		}},
		{o.cluster, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeClusterControlOut](t, c, 105, wire.NodeClusterControlIn{
				Cluster: o.cluster, HostNode: n, ControlCode: 0x07000000 | common, OutBufferSize: roomy,
			}))
		}},
		{o.set, func(n wire.HNode) *wire.ControlResult {
			return (*wire.ControlResult)(must[wire.NodeGroupSetControlOut](t, c, 173, wire.NodeGroupSetControlIn{
				GroupSet: o.set, Node: n, ControlCode: 0x08000000 | common, OutBufferSize: roomy,
			}))
		}},
	} {
		want := string(c.ask(t, x.object, uint32(objectByte(x.object))<<24|common, nil))
		for _, n := range []wire.HNode{w.node, w.down} {
			if got := x.on(n); got.Status != 0 || string(got.OutBuffer) != want || want == "" {
				t.Errorf("%T: %v, % x, want % x", x.object, win32.Status(got.Status), got.OutBuffer, want)
			}
		}
	}
}
