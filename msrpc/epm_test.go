package msrpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/ndr"
)

// withMapper serves the endpoint mapper beside the test interface.
func withMapper(r *Registry) option {
	return func(c *Config) { c.Interfaces = append(c.Interfaces, NewEndpointMapper(r)) }
}

var epmID = SyntaxID{ID: *uuid.MustParse("e1af8308-5d1f-11c9-91a4-08002b14a0fa"), Major: 3}

// invoke makes a call with tagged structs in both directions.
func invoke[Out any](t *testing.T, c *Client, ctx, op uint16, f ndr.Format, in any) (*Out, error) {
	t.Helper()
	stub, err := ndr.Append(nil, f, in)
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Call(ctx, op, stub)
	if err != nil {
		return nil, err
	}
	out := new(Out)
	n, err := ndr.Decode(got, f, out)
	if err != nil || n != len(got) {
		t.Fatalf("answer %x: %d bytes read, %v", got, n, err)
	}
	return out, nil
}

func testRegistry(n int) *Registry {
	var r Registry
	object := *uuid.MustParse("00000000-0000-0000-0000-0000000000ff")
	for i := range n {
		ep := Endpoint{Interface: testID, Major: uint16(1 + i%2), Minor: uint16(i), Annotation: fmt.Sprint("ep", i), Port: uint16(5000 + i)}
		if i%3 == 2 {
			ep.Object = object
		}
		r.Add(ep)
	}
	return &r
}

func dialMapper(t *testing.T, r *Registry, syntax SyntaxID) (*Client, ndr.Format) {
	t.Helper()
	f := overTCP(t, withMapper(r))
	c := f.bound(Bind{Contexts: []Context{{ID: 0, Abstract: epmID, Transfer: []SyntaxID{syntax}}}})
	format := ndr.Format{Version: 3}
	if syntax == SyntaxNDR64 {
		format.Syntax = ndr.NDR64
	}
	return c, format
}

func annotations(entries []eptEntry) []string {
	var a []string
	for _, e := range entries {
		a = append(a, e.Annotation)
	}
	return a
}

// If one page holds all entries, the first response is final. With a small page size, the last
// entries fill a whole page, and the next response reports the end.
func TestLookupWindows(t *testing.T) {
	for _, syntax := range []SyntaxID{SyntaxNDR, SyntaxNDR64} {
		for n := range 25 {
			c, f := dialMapper(t, testRegistry(n), syntax)
			out, err := invoke[eptLookupOut](t, c, 0, eptLookup, f, &eptLookupIn{MaxEnts: 500})
			if err != nil || len(out.Entries) != n || out.Handle != (ndr.Handle{}) || (out.Status == statusOK) != (n > 0) {
				t.Fatalf("%d entries, window 500: %+v, %v", n, out, err)
			}
			var in eptLookupIn
			in.MaxEnts = 10
			seen := map[string]bool{}
			for calls := 0; ; calls++ {
				if out, err = invoke[eptLookupOut](t, c, 0, eptLookup, f, &in); err != nil || calls > n {
					t.Fatalf("%d entries, window 10, call %d: %v", n, calls, err)
				}
				for _, a := range annotations(out.Entries) {
					seen[a] = true
				}
				if len(out.Entries) < 10 {
					break
				}
				if out.Status != statusOK {
					t.Errorf("%d entries, window 10, call %d: status %x", n, calls, out.Status)
				}
				in.Handle = out.Handle
			}
			if len(out.Entries) != 0 || out.Status != eptNotRegistered || out.Handle != (ndr.Handle{}) || len(seen) != n {
				t.Errorf("%d entries, window 10: %d seen, last %+v", n, len(seen), out)
			}
		}
	}
}

// TestLookupInquiries checks the inquiry types and version options.
func TestLookupInquiries(t *testing.T) {
	c, f := dialMapper(t, testRegistry(6), SyntaxNDR)
	object := *uuid.MustParse("00000000-0000-0000-0000-0000000000ff")
	id := func(major, minor uint16) *ifID { return &ifID{ID: testID, Major: major, Minor: minor} }
	for _, q := range []struct {
		name string
		in   eptLookupIn
		want string // numbers of entries: 1.0 2.1 1.2 2.3 1.4 2.5; 2 and 5 with an object
	}{
		{"all", eptLookupIn{}, "012345"},
		{"unknown kind", eptLookupIn{InquiryType: 77}, "012345"},
		{"interface, all versions", eptLookupIn{InquiryType: 1, Interface: id(9, 9), VersOption: 1}, "012345"},
		{"interface, compatible", eptLookupIn{InquiryType: 1, Interface: id(1, 2), VersOption: 2}, "24"},
		{"interface, exact", eptLookupIn{InquiryType: 1, Interface: id(1, 2), VersOption: 3}, "2"},
		{"interface, major", eptLookupIn{InquiryType: 1, Interface: id(2, 9), VersOption: 4}, "135"},
		{"interface, up to", eptLookupIn{InquiryType: 1, Interface: id(2, 3), VersOption: 5}, "01234"},
		{"other interface", eptLookupIn{InquiryType: 1, Interface: &ifID{ID: object}, VersOption: 1}, ""},
		{"no interface", eptLookupIn{InquiryType: 1, VersOption: 1}, ""},
		{"object", eptLookupIn{InquiryType: 2, Object: &object}, "25"},
		{"both", eptLookupIn{InquiryType: 3, Object: &object, Interface: id(1, 0), VersOption: 2}, "2"},
	} {
		q.in.MaxEnts = 500
		out, err := invoke[eptLookupOut](t, c, 0, eptLookup, f, &q.in)
		if err != nil {
			t.Fatalf("%s: %v", q.name, err)
		}
		if got := strings.ReplaceAll(strings.Join(annotations(out.Entries), ""), "ep", ""); got != q.want {
			t.Errorf("%s: entries %s, want %s", q.name, got, q.want)
		}
	}
}

// TestMap: the answer has the address to which the client connected and the port of the endpoint.
func TestMap(t *testing.T) {
	var r Registry
	remove := r.Add(Endpoint{Interface: testID, Major: 3, Minor: 1, Port: 49152}, Endpoint{Interface: testID, Major: 3, Minor: 1, Port: 49153})
	for _, syntax := range []SyntaxID{SyntaxNDR, SyntaxNDR64} {
		c, f := dialMapper(t, &r, syntax)
		ask := ipTower{iface: SyntaxID{ID: testID, Major: 3}, transfer: syntax}
		in := eptMapIn{Tower: newTwr(&ask), MaxTowers: 1}
		for _, port := range []uint16{49152, 49153} {
			out, err := invoke[eptMapOut](t, c, 0, eptMap, f, &in)
			if err != nil || len(out.Towers) != 1 || out.Status != statusOK {
				t.Fatalf("map: %+v, %v", out, err)
			}
			got, err := parseIPTower(out.Towers[0].Octets)
			want := ipTower{iface: SyntaxID{ID: testID, Major: 3, Minor: 1}, transfer: syntax, port: port, addr: netip.MustParseAddr("127.0.0.1")}
			if err != nil || got != want {
				t.Errorf("tower %+v, %v, want %+v", got, err, want)
			}
			if in.Handle = out.Handle; (in.Handle == ndr.Handle{}) != (port == 49153) {
				t.Errorf("port %d: handle %x", port, in.Handle)
			}
		}
		for name, tower := range map[string]*twr{
			"no tower":         nil,
			"empty":            {},
			"other interface":  newTwr(&ipTower{iface: SyntaxID{ID: epmID.ID, Major: 3}, transfer: syntax}),
			"other major":      newTwr(&ipTower{iface: SyntaxID{ID: testID, Major: 2}, transfer: syntax}),
			"newer minor":      newTwr(&ipTower{iface: SyntaxID{ID: testID, Major: 3, Minor: 2}, transfer: syntax}),
			"unknown transfer": newTwr(&ipTower{iface: SyntaxID{ID: testID, Major: 3}, transfer: unknownSyntax}),
		} {
			out, err := invoke[eptMapOut](t, c, 0, eptMap, f, &eptMapIn{Tower: tower, MaxTowers: 4})
			if err != nil || len(out.Towers) != 0 || out.Status != eptNotRegistered || out.Handle != (ndr.Handle{}) {
				t.Errorf("%s: %+v, %v", name, out, err)
			}
		}
	}
	remove()
	if left := r.snapshot(); len(left) != 0 {
		t.Errorf("%d endpoints are left", len(left))
	}
}

// An endpoint without an object matches all objects; one with an object matches only that object.
func TestMapObject(t *testing.T) {
	object, other := *uuid.MustParse("00000000-0000-0000-0000-0000000000ff"), *uuid.MustParse("00000000-0000-0000-0000-0000000000fe")
	var r Registry
	r.Add(Endpoint{Interface: testID, Major: 1, Port: 1}, Endpoint{Interface: testID, Major: 1, Object: object, Port: 2})
	c, f := dialMapper(t, &r, SyntaxNDR)
	tower := newTwr(&ipTower{iface: SyntaxID{ID: testID, Major: 1}, transfer: SyntaxNDR})
	for _, q := range []struct {
		object *uuid.UUID
		want   uint32
	}{{nil, 1}, {&other, 1}, {&object, 2}} {
		out, err := invoke[eptMapOut](t, c, 0, eptMap, f, &eptMapIn{Object: q.object, Tower: tower, MaxTowers: 4})
		if err != nil || out.NumTowers != q.want {
			t.Errorf("object %v: %+v, %v, want %d towers", q.object, out, err, q.want)
		}
	}
}

// TestLookupHandles: a search lives in its group until it is freed or read to its end.
func TestLookupHandles(t *testing.T) {
	r := testRegistry(5)
	f := overTCP(t, withMapper(r))
	b := Bind{Contexts: []Context{{Abstract: epmID, Transfer: []SyntaxID{SyntaxNDR}}}}
	c, other, format := f.bound(b), f.bound(b), ndr.Format{Version: 3}
	out, err := invoke[eptLookupOut](t, c, 0, eptLookup, format, &eptLookupIn{MaxEnts: 1})
	if err != nil {
		t.Fatal(err)
	}
	h := out.Handle
	_, err = invoke[eptLookupOut](t, other, 0, eptLookup, format, &eptLookupIn{Handle: h, MaxEnts: 1})
	wantFault(t, err, FaultContextMismatch)
	_, err = invoke[eptHandleFreeOut](t, other, 0, eptLookupHandleFree, format, &eptHandleFree{h})
	wantFault(t, err, FaultContextMismatch)
	freed, err := invoke[eptHandleFreeOut](t, c, 0, eptLookupHandleFree, format, &eptHandleFree{h})
	if err != nil || *freed != (eptHandleFreeOut{}) {
		t.Errorf("free: %+v, %v", freed, err)
	}
	_, err = invoke[eptLookupOut](t, c, 0, eptLookup, format, &eptLookupIn{Handle: h, MaxEnts: 1})
	wantFault(t, err, FaultContextMismatch)
	if _, err = invoke[eptHandleFreeOut](t, c, 0, eptLookupHandleFree, format, &eptHandleFree{}); err != nil {
		t.Errorf("free of a null handle: %v", err)
	}
	out, err = invoke[eptLookupOut](t, c, 0, eptLookup, format, &eptLookupIn{MaxEnts: 0})
	if err != nil || len(out.Entries) != 0 {
		t.Errorf("window 0: %+v, %v", out, err)
	}
}

// TestMapperRefuses checks that local-only operations and malformed stubs are refused.
func TestMapperRefuses(t *testing.T) {
	c, f := dialMapper(t, testRegistry(1), SyntaxNDR)
	for _, op := range []uint16{0, 1, 5, 6} {
		_, err := c.Call(0, op, nil)
		wantFault(t, err, FaultCantPerform)
	}
	_, err := c.Call(0, eptOps, nil)
	wantFault(t, err, FaultOpRange)
	for _, op := range []uint16{eptLookup, eptMap, eptLookupHandleFree} {
		_, err = c.Call(0, op, []byte{1, 2, 3})
		wantFault(t, err, FaultBadStub)
	}
	_, err = invoke[eptLookupOut](t, c, 0, eptLookup, f, &eptLookupIn{MaxEnts: 501})
	wantFault(t, err, FaultBadStub)
	_, err = invoke[eptMapOut](t, c, 0, eptMap, f, &eptMapIn{MaxTowers: 501})
	wantFault(t, err, FaultBadStub)
	_, err = invoke[eptMapOut](t, c, 0, eptMap, f, &eptMapIn{Tower: &twr{Length: 2001, Octets: make([]byte, 2001)}, MaxTowers: 1})
	wantFault(t, err, FaultBadStub)
}

func TestAnnotation(t *testing.T) {
	for in, want := range map[string]string{"": "", "Cluster": "Cluster", "Ä\x00": "???", strings.Repeat("x", 70): strings.Repeat("x", 63)} {
		if got := annotation(in); got != want {
			t.Errorf("%q: %q, want %q", in, got, want)
		}
	}
}

func TestTower(t *testing.T) {
	tower := ipTower{
		iface: SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: 3}, transfer: SyntaxNDR,
		port: 135, addr: netip.MustParseAddr("192.0.2.1"),
	}
	want := unhex(t, `0500
		1300 0d b2b87db9634ccf11bff608002be23f2f 0300 0200 0000
		1300 0d 045d888aeb1cc9119fe808002b104860 0200 0200 0000
		0100 0b 0200 0000  0100 07 0200 0087  0100 09 0400 c0000201`)
	got := tower.marshal()
	if !bytes.Equal(got, want) {
		t.Errorf("tower %x, want %x", got, want)
	}
	if back, err := parseIPTower(got); err != nil || back != tower {
		t.Errorf("parsed %+v, %v", back, err)
	}
	tall := append([]byte{7, 0}, want[2:]...)
	tall = append(tall, want[len(want)-16:]...) // floors 4 and 5 once more
	if _, err := parseTower(append([]byte{6, 0}, tall[2:]...)); err != nil {
		t.Errorf("6 floors: %v", err)
	}
	if _, err := parseTower(tall); err == nil {
		t.Error("7 floors parse")
	}
	for i := range got { // truncated at every position
		if _, err := parseIPTower(got[:i]); err == nil {
			t.Errorf("a tower of %d bytes parses", i)
		}
	}
	for name, edit := range map[string]func([]byte){
		"7 floors":                 func(b []byte) { b[0] = 7 },
		"65,535 floors":            func(b []byte) { b[0], b[1] = 0xff, 0xff },
		"3 floors":                 func(b []byte) { b[0] = 3 },
		"floor of 65,535 bytes":    func(b []byte) { b[2], b[3] = 0xff, 0xff },
		"floor 1 of another kind":  func(b []byte) { b[4] = 0x07 },
		"floor 2 of another kind":  func(b []byte) { b[29] = 0x07 },
		"named pipes":              func(b []byte) { b[61] = 0x0f },
		"connectionless":           func(b []byte) { b[54] = 0x0a },
		"floor without a protocol": func(b []byte) { b[52] = 0 },
		"more than 2,000 bytes":    nil,
	} {
		b := slices.Clone(want)
		if edit != nil {
			edit(b)
		} else {
			b = append(b, make([]byte, maxTower)...)
		}
		if _, err := parseIPTower(b); err == nil {
			t.Errorf("%s: parses", name)
		}
	}
}

func dialMgmt(t *testing.T, syntax SyntaxID) (*Client, ndr.Format) {
	t.Helper()
	ctx := mgmtContext(0)
	ctx.Transfer = []SyntaxID{syntax}
	f := ndr.Format{Version: 1}
	if syntax == SyntaxNDR64 {
		f.Syntax = ndr.NDR64
	}
	return overTCP(t).bound(Bind{Contexts: []Context{ctx}}), f
}

func TestMgmt(t *testing.T) {
	for _, syntax := range []SyntaxID{SyntaxNDR, SyntaxNDR64} {
		c, f := dialMgmt(t, syntax)
		ids, err := invoke[inqIfIDsOut](t, c, 0, mgmtInqIfIDs, f, &struct{}{})
		if err != nil || ids.Status != statusOK || ids.Vector == nil || len(ids.Vector.IDs) != 2 ||
			*ids.Vector.IDs[0] != (ifID{ID: testID, Major: 1, Minor: 2}) || *ids.Vector.IDs[1] != (ifID{ID: mgmtContext(0).Abstract.ID, Major: 1}) {
			t.Errorf("inq_if_ids: %+v, %v", ids, err)
		}
		for count := range uint32(6) {
			st, err := invoke[inqStatsOut](t, c, 0, mgmtInqStats, f, &inqStatsIn{Count: count})
			if err != nil || st.Status != statusOK || len(st.Stats) != int(min(count, 4)) || count > 3 && (st.Stats[0] < 2 || st.Stats[2] < st.Stats[0] || st.Stats[3] < 3) {
				t.Errorf("inq_stats of %d: %+v, %v", count, st, err)
			}
		}
		if out, err := invoke[listeningOut](t, c, 0, mgmtIsListening, f, &struct{}{}); err != nil || *out != (listeningOut{Result: 1}) {
			t.Errorf("is_server_listening: %+v, %v", out, err)
		}
		if out, err := invoke[statusOut](t, c, 0, mgmtStopListening, f, &struct{}{}); err != nil || out.Status != statusAccessDenied {
			t.Errorf("stop_server_listening: %+v, %v", out, err)
		}
		for _, q := range []struct {
			proto, size, status uint32
			name                string
		}{
			{10, 11, statusOK, "host/node1"},
			{9, 4096, statusOK, "host/node1"},
			{10, 10, statusBufferTooSmall, ""},
			{10, 1, statusBufferTooSmall, ""},
			{16, 100, statusUnknownService, ""},
			{0x10a, 100, statusUnknownService, ""},
		} {
			stub := binary.LittleEndian.AppendUint32(u32(q.proto), q.size)
			got, err := c.Call(0, mgmtInqPrincName, stub)
			out := inqPrincNameOut{Size: q.size}
			if err == nil {
				_, err = ndr.Decode(got, f, &out)
			}
			if err != nil || out.Status != q.status || out.Name != q.name {
				t.Errorf("inq_princ_name %+v: %+v, %v", q, out, err)
			}
		}
		for _, bad := range []struct {
			op   uint16
			stub []byte
		}{
			{mgmtInqStats, nil},
			{mgmtInqStats, u32(51)},
			{mgmtInqPrincName, u32(10)},
			{mgmtInqPrincName, append(u32(10), u32(4097)...)},
			{mgmtInqPrincName, append(u32(10), u32(0)...)},
		} {
			_, err := c.Call(0, bad.op, bad.stub)
			wantFault(t, err, FaultBadStub)
		}
	}
}

// A client finds the port of a registered interface, and gets ErrNotRegistered for any other.
func TestMapEndpoint(t *testing.T) {
	var r Registry
	r.Add(Endpoint{Interface: testID, Major: 3, Minor: 1, Port: 49152})
	f := overTCP(t, withMapper(&r))
	addr := f.dial().Conn().RemoteAddr().String()
	port, err := MapEndpoint(t.Context(), addr, SyntaxID{ID: testID, Major: 3})
	if err != nil || port != 49152 {
		t.Errorf("port %d, %v, want 49152", port, err)
	}
	if _, err := MapEndpoint(t.Context(), addr, SyntaxID{ID: testID, Major: 4}); !errors.Is(err, ErrNotRegistered) {
		t.Errorf("another version: %v, want %v", err, ErrNotRegistered)
	}
}
