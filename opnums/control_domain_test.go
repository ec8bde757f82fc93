package opnums

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Each node declares its fault domains. If the resource's owner is in no domain of the requested
// kind, the result contains all nodes.
func TestNodesInDomain(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	for _, name := range []string{"NODE2", "NODE3"} {
		s.addNode(t, name)
	}
	s.edit(t, func(tx *registry.Tx) error {
		nodes, err := schema.Nodes(tx)
		for i, domains := range [][]string{{"Site:Berlin", "Rack:1"}, {"site: berlin", "Rack:2"}, {"Site:Rome"}} {
			if err == nil {
				err = tx.SetStrings(nodes[i].Key, "FaultDomain", domains)
			}
		}
		return err
	})
	r := c.clusterName(t)
	const code = 0x01002de1
	for what, x := range map[string]struct {
		in   []byte
		want uint64
	}{
		"site": {dword(1000), 1<<1 | 1<<2}, "rack": {dword(2000), 1 << 1}, "chassis": {dword(3000), 1<<1 | 1<<2 | 1<<3}, "node": {dword(4000), 1 << 1},
		"invalid": {dword(0), math.MaxUint64}, "nothing": {nil, math.MaxUint64},
	} {
		out := c.ctl(t, r, code, x.in, 8)
		if out.Status != 0 || !bytes.Equal(out.OutBuffer, binary.LittleEndian.AppendUint64(nil, x.want)) {
			t.Errorf("%s: %+v, want %#x", what, out, x.want)
		}
	}
	for _, room := range []uint32{0, 7, 9} {
		if out := c.ctl(t, r, code, dword(1000), room); win32.Status(out.Status) != win32.ErrMoreData || out.Required != 8 || out.BytesReturned != 0 {
			t.Errorf("room for %d: %+v", room, out)
		}
	}
}

// GROUP_SET_CCF_FROM_MASTER requires exactly two common properties.
func TestSetTwoProperties(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	g := c.makeGroup(t, "G")
	one := proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("x"))
	two := proplist.One("Priority", proplist.SyntaxDWord, dword(1000))
	set := func(list ...proplist.Property) uint32 {
		return c.ctl(t, g, 0x03402d86, proplist.Append(nil, list), 0).Status
	}
	wantStatus(t, "one", set(one), win32.ErrInvalidParameter)
	wantStatus(t, "two", set(one, two), 0)
	wantStatus(t, "two, one of them unknown", set(one, proplist.One("No such", proplist.SyntaxDWord, dword(1))), win32.ErrInvalidParameter)
}

// For an online resource, common properties apply at once, except the choice of its host process.
// Private properties apply at its next start.
func TestPropertiesStored(t *testing.T) {
	t.Parallel()
	l := newLiveServer(t)
	c := l.client(administrator())
	r := c.makeResource(t, c.makeGroup(t, "G"), "R", "Generic Service")
	wantStatus(t, "online", settled[wire.OnlineResourceOut](t, c, 17, wire.OnlineResourceIn{Resource: r}), 0)
	c.until(t, "R", r, failover.ResourceOnline)
	set := func(code uint32, p ...proplist.Property) uint32 {
		return c.ctl(t, r, code, proplist.Append(nil, p), 0).Status
	}
	wantStatus(t, "description", set(0x0140005e, proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("x"))), 0)
	wantStatus(t, "monitor", set(0x0140005e, proplist.One("SeparateMonitor", proplist.SyntaxDWord, dword(1))), win32.ErrResourcePropertiesStored)
	all, err := proplist.Parse(c.ask(t, r, 0x01000059, nil))
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, "all that there are, as they are", set(0x0140005e, all...), 0)
	wantStatus(t, "monitor, by default", set(0x0140005e, proplist.One("SeparateMonitor", proplist.SyntaxDWord, nil)), win32.ErrResourcePropertiesStored)
	wantStatus(t, "monitor, by default again", set(0x0140005e, proplist.One("SeparateMonitor", proplist.SyntaxDWord, nil)), 0)
	wantStatus(t, "health check", set(0x01400086, proplist.One("HealthCheck", proplist.SyntaxSZ, registry.EncodeSZ("80"))), 0)
	for _, p := range []proplist.Property{ // with a schema and without
		proplist.One("StartupParameters", proplist.SyntaxSZ, registry.EncodeSZ("x")), proplist.One("Anything", proplist.SyntaxDWord, dword(1)),
	} {
		wantStatus(t, p.Name, set(0x01400086, p), win32.ErrResourcePropertiesStored)
		if all, err = proplist.Parse(c.ask(t, r, 0x01000081, nil)); err != nil {
			t.Fatal(err)
		}
		wantStatus(t, "all private ones, as they are", set(0x01400086, all...), 0)
		wantStatus(t, p.Name+", by default", set(0x01400086, proplist.One(p.Name, p.Values[0].Syntax, nil)), win32.ErrResourcePropertiesStored)
		wantStatus(t, p.Name+", by default again", set(0x01400086, proplist.One(p.Name, p.Values[0].Syntax, nil)), 0)
	}
	for _, p := range []struct { // two bytes short of whole words
		name   string
		syntax proplist.Syntax
		data   []byte
	}{
		{"StartupParameters", proplist.SyntaxSZ, registry.EncodeSZ("xy")}, {"List", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{"a"})},
	} {
		wantStatus(t, p.name, set(0x01400086, proplist.One(p.name, p.syntax, p.data)), win32.ErrResourcePropertiesStored)
		for _, padding := range []string{"\x00\x00", "\xff\xff"} {
			padded := append(slices.Clone(p.data), padding...)
			wantStatus(t, "the same, with the padding counted", set(0x01400086, proplist.One(p.name, p.syntax, padded)), 0)
		}
		if got := c.property(t, r, 0x01000081, p.name); !bytes.Equal(got, p.data) {
			t.Errorf("%s % x", p.name, got)
		}
	}
	if names := c.ask(t, r, 0x01001fad, nil); !bytes.Equal(names, registry.EncodeMultiSZ(nil)) {
		t.Errorf("related: % x", names)
	}
}

// The default of PersistentState is 0, also for a resource whose group is online: it is not started
// ([MS-CMRP] 3.1.1.9).
func TestPersistentStateByDefault(t *testing.T) {
	t.Parallel()
	l := newLiveServer(t)
	c := l.client(administrator())
	g := c.makeGroup(t, "G")
	r := c.makeResource(t, g, "R", "Generic Service")
	must[wire.OnlineGroupOut](t, c, 49, wire.OnlineGroupIn{Group: g})
	c.until(t, "R", r, failover.ResourceOnline)
	must[wire.OfflineResourceOut](t, c, 18, wire.OfflineResourceIn{Resource: r})
	c.ask(t, r, 0x0140005e, proplist.Append(nil, []proplist.Property{proplist.One(schema.ValPersistentState, proplist.SyntaxDWord, nil)}))
	if got := l.persistent(t, schema.KeyResources, "R"); got != schema.PersistentOffline {
		t.Errorf("persistent state %d", got)
	}
}

// All nodes report a new group on the node that created it, both before and after the engine has
// seen it.
func TestGroupWhereItWasMade(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	there := w.other.client(administrator())
	g := there.makeGroup(t, "there")
	state := must[wire.GetGroupStateOut](t, there, 45, wire.GetGroupStateIn{Group: g})
	if state.NodeName != "NODE2" {
		t.Errorf("at first on %s", state.NodeName)
	}
	here := must[wire.OpenGroupOut](t, w.client, 41, wire.OpenGroupIn{GroupName: "there"}).Group
	r := there.makeResource(t, g, "r", "Generic Service")
	if got := win32.Status(must[wire.OnlineGroupOut](t, w.client, 49, wire.OnlineGroupIn{Group: here}).Status); got != 0 && !errors.Is(got, win32.ErrIOPending) {
		t.Errorf("online: %v", got)
	}
	there.until(t, "r", r, failover.ResourceOnline)
	if state = must[wire.GetGroupStateOut](t, w.client, 45, wire.GetGroupStateIn{Group: here}); state.NodeName != "NODE2" {
		t.Errorf("online on %s", state.NodeName)
	}
}
