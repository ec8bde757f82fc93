package opnums

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/failover/detect"
	"clusd/failover/engine"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// quarantine is an engine that keeps every node in quarantine until a cluster time.
type quarantine struct {
	admin.NoEngine
	until time.Duration
}

func (q quarantine) ViewNode(*registry.Tx, uint32) (*failover.NodeLive, error) {
	return &failover.NodeLive{Quarantine: q.until}, nil
}

// A node's StatusInformation shows a current quarantine, but not an expired one.
func TestStatusInformationOfQuarantine(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.edit(t, func(tx *registry.Tx) error { return tx.AdvanceClusterTime(2 * time.Hour) })
	for hours, want := range map[int]uint32{0: 0, 1: 0, 3: admin.NodeQuarantined} {
		ifaces, err := New(Config{DB: s.db, Engine: quarantine{until: time.Duration(hours) * time.Hour}, NodeName: testNode, Logger: zerolog.Nop()})
		if err != nil {
			t.Fatal(err)
		}
		s.iface = ifaces[0]
		c := s.client(administrator())
		node := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: testNode}).Node
		if got := c.property(t, node, readOnlyCommon, "StatusInformation"); !bytes.Equal(got, dword(want)) {
			t.Errorf("in quarantine until hour %d, at hour 2: % x", hours, got)
		}
	}
}

const readOnlyCommon = 0x04000055 // CLUSCTL_NODE_GET_RO_COMMON_PROPERTIES

// property returns the data of a property in a control code's response, or nil if it is missing.
func (c *client) property(tb testing.TB, h any, code uint32, name string) []byte {
	tb.Helper()
	list, err := proplist.Parse(c.ask(tb, h, code, nil))
	if err != nil {
		tb.Fatal(err)
	}
	for _, p := range list {
		if p.Name == name {
			return p.Values[0].Data
		}
	}
	return nil
}

// StatusInformation shows a node as isolated if it is not active but its heartbeats arrive. Other
// gossip state is not exposed to clients.
func TestStatusInformationOfIsolation(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.addNode(t, "NODE2")
	c := s.client(administrator())
	node := must[wire.OpenNodeOut](t, c, 66, wire.OpenNodeIn{NodeName: "NODE2"}).Node
	check := func(what string, want uint32) {
		t.Helper()
		if got := c.property(t, node, readOnlyCommon, "StatusInformation"); !bytes.Equal(got, dword(want)) {
			t.Errorf("%s: % x, want %#x", what, got, want)
		}
	}
	check("nothing heard", 0)
	for heard, want := range map[detect.Status]uint32{
		detect.NodeIsolated: uint32(detect.NodeIsolated), detect.NodeIncompatible: 0, detect.NodeIsolated | detect.NodeIncompatible: uint32(detect.NodeIsolated), 0: 0,
	} {
		s.edit(t, func(tx *registry.Tx) error { return tx.SetVolatile(schema.VolatileNodeStatus+"2", []byte{byte(heard)}) })
		check(fmt.Sprintf("heard %#x", heard), want)
	}
}

// fixedStatusEngine is an engine that reports the same location and status for every resource.
type fixedStatusEngine struct {
	admin.NoEngine
	at     *failover.Place
	status *engine.Status
}

func (e *fixedStatusEngine) ViewResource(*registry.Tx, string) (*failover.ResourceLive, error) {
	return &failover.ResourceLive{At: e.at}, nil
}

func (e *fixedStatusEngine) ViewStatus(*registry.Tx, string) (*engine.Status, error) {
	return e.status, nil
}

// The status from a resource's host applies only while the resource is there, and clients cannot
// set it. A client that writes the list back, or copies it to another resource, stores none of it.
func TestStatusOfHost(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	e := &fixedStatusEngine{at: &failover.Place{Node: 1, Incarnation: 7}, status: &engine.Status{Node: 1, Incarnation: 7, Host: 77, Text: "10.0.0.5 on eth0", Information: 0x180}}
	ifaces, err := New(Config{DB: s.db, Engine: e, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	s.iface = ifaces[0]
	c := s.client(administrator())
	g := c.newGroup(t, "g")
	both := []wire.HRes{c.makeResource(t, g, "first", "Generic Application"), c.makeResource(t, g, "copy", "Generic Application")}
	const getReadOnly, get, set = 0x01000055, 0x01000059, 0x0140005e
	check := func(what string, process uint32, bits uint64, text string) {
		t.Helper()
		for _, r := range both {
			got := [][]byte{c.property(t, r, getReadOnly, "MonitorProcessId"), c.property(t, r, getReadOnly, "StatusInformation"), c.property(t, r, get, "ResourceSpecificStatus")}
			if want := [][]byte{dword(process), property.EncodeUint64(bits), registry.EncodeSZ(text)}; !reflect.DeepEqual(got, want) {
				t.Errorf("%s: % x, want % x", what, got, want)
			}
		}
	}
	check("it runs", 77, 0x180, "10.0.0.5 on eth0")
	list := c.ask(t, both[0], get, nil)
	for _, r := range both {
		c.ask(t, r, set, list)
	}
	e.status = &engine.Status{Node: 1, Incarnation: 7, Host: 77}
	check("all is well", 77, 0, "")
	e.status.Information = 0x180
	e.at = &failover.Place{Node: 2, Incarnation: 8}
	check("its node has died, and it starts elsewhere", 0, 0, "")
	e.at = nil
	check("it is nowhere", 0, 0, "")
}

// Every combination of heartbeat properties within their ranges is valid. If a client has written
// an out-of-range value to the registry, a property that would leave a lease inequality violated is
// refused. A client can ask which inequality.
func TestHeartbeatProperties(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	cluster := c.cluster(t)
	explain := func(list []proplist.Property) string {
		in := proplist.Append(nil, list)
		why := registry.DecodeSZ(c.ask(t, cluster, 0x07000000|admin.ControlExplainCommon, in))
		want := win32.Status(0)
		if why != "" {
			want = win32.ErrInvalidParameter
		}
		wantStatus(t, fmt.Sprintf("%+v", list), c.ctl(t, cluster, 0x07000061, in, 0).Status, want)
		return why
	}
	schemas, err := property.Load()
	if err != nil {
		t.Fatal(err)
	}
	names := []string{schema.ValSameSubnetDelay, schema.ValSameSubnetThreshold, schema.ValCrossSubnetDelay, schema.ValCrossSubnetThreshold}
	for corner := range 1 << len(names) {
		var list []proplist.Property
		for i, name := range names {
			row, ok := schemas.Common(property.ClassName(0)).Find(name)
			if !ok {
				t.Fatalf("no %s", name)
			}
			n := row.Min
			if corner>>i&1 != 0 {
				n = row.Max
			}
			list = append(list, proplist.One(name, proplist.SyntaxDWord, dword(uint32(n))))
		}
		if why := explain(list); why != "" {
			t.Errorf("%+v: %s", list, why)
		}
	}
	mustSet(t, c, rootKey(t, c), schema.ValSameSubnetDelay, 4, dword(100))
	number := func(name string, data []byte) proplist.Property {
		return proplist.One(name, proplist.SyntaxDWord, data)
	}
	for _, x := range []struct {
		set proplist.Property
		why string
	}{
		{number(schema.ValCrossSubnetDelay, dword(500)), "a vote can reach the disk: 100 ms <= E, but 100ms > 50ms"},
		{number(schema.ValSameSubnetThreshold, dword(3)), "a vote can reach the disk: 100 ms <= E"},
		{number(schema.ValSameSubnetThreshold, dword(10)), ""},
		{number(schema.ValSameSubnetDelay, dword(250)), ""},
		{number(schema.ValSameSubnetDelay, nil), ""}, // the default
		{proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("x")), ""},
	} {
		if why := explain([]proplist.Property{x.set}); (why == "") != (x.why == "") || !strings.Contains(why, x.why) {
			t.Errorf("%+v beside a delay of 100 ms: %q, want %q", x.set, why, x.why)
		}
	}
}
