package dcom

import (
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

var (
	clsidTest = MustGUID("11111111-0000-0000-0000-000000000001")
	iidTest   = MustGUID("11111111-0000-0000-0000-000000000002")
	unknownID = MustGUID("11111111-0000-0000-0000-000000000003")

	alice = &auth.Identity{User: "alice", SID: "S-1-5-21-1-2-3-1000"}
	bob   = &auth.Identity{User: "bob", SID: "S-1-5-21-1-2-3-1001"}
)

const objectSize = 100

type number struct{ N uint64 }

// fixture is a server with one class, whose only method adds 1.
type fixture struct {
	*Server
	tb       testing.TB
	refusals refusal.Log
	ifaces   map[string]*msrpc.Interface
	alive    atomic.Int64 // objects that were created and not released
}

func newFixture(tb testing.TB, l Limits) *fixture {
	tb.Helper()
	f := &fixture{tb: tb, ifaces: map[string]*msrpc.Interface{}}
	next := func(_ *Call, _ *fixture, in, out *number) error { out.N = in.N + 1; return nil }
	f.Server = New(Config{
		Limits: l, Refusals: &f.refusals,
		Classes: []Class{{Name: "Test", CLSID: clsidTest, New: func(*Call) (Object, error) {
			f.alive.Add(1)
			return Object{Value: f, Interfaces: []GUID{iidTest}, Size: objectSize, Release: func() { f.alive.Add(-1) }}, nil
		}}},
		Interfaces: []*Interface{{Name: "ITest", IID: iidTest, Methods: map[uint16]Method{3: Handle(next)}}},
		Endpoint: func(net.Addr) Endpoint {
			return Endpoint{Names: []string{"NODE1"}, Services: []uint8{auth.TypeNTLM}, Principal: "host/NODE1"}
		},
	})
	for _, i := range append(f.Resolver(), f.Exporter()...) {
		f.ifaces[i.Name] = i
	}
	tb.Cleanup(func() {
		if f.Close(); f.alive.Load() != 0 || len(f.objects.accounts)+len(f.objects.stubs) != 0 {
			tb.Errorf("after Close: %d objects are not released; accounts: %v", f.alive.Load(), f.objects.accounts)
		}
	})
	return f
}

func (f *fixture) encode(parts ...any) (stub []byte) {
	for _, p := range parts {
		var err error
		if stub, err = ndr.Append(stub, ndr.Format{}, p); err != nil {
			f.tb.Fatal(err)
		}
	}
	return stub
}

func (f *fixture) raw(who *auth.Identity, iface string, opnum uint16, ipid GUID, stub []byte) ([]byte, error) {
	c := &msrpc.Call{
		Opnum: opnum, Object: ipid, Stub: stub, Interface: f.ifaces[iface], Identity: who,
		Local: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 135},
	}
	err := c.Interface.Handler.Serve(c)
	return c.Reply, err
}

type thisIn struct{ This orpcThis }

// call makes a call, with an ORPCTHIS on every interface except the resolver.
func (f *fixture) call(who *auth.Identity, iface string, opnum uint16, ipid GUID, in, out any) error {
	stub, skip := f.encode(in), 0
	if iface != "IObjectExporter" {
		stub, skip = f.encode(&thisIn{orpcThis{Version: serverVersion}}, in), orpcThatSize
	}
	reply, err := f.raw(who, iface, opnum, ipid, stub)
	if err == nil {
		_, err = ndr.Decode(reply[skip:], ndr.Format{}, out)
	}
	return err
}

func (f *fixture) must(who *auth.Identity, iface string, opnum uint16, ipid GUID, in, out any) {
	f.tb.Helper()
	if err := f.call(who, iface, opnum, ipid, in, out); err != nil {
		f.tb.Fatal(err)
	}
}

func refOf(p *InterfacePointer) stdObjref {
	return stdObjref{Refs: le.Uint32(p.Data[28:]), OXID: le.Uint64(p.Data[32:]), OID: le.Uint64(p.Data[40:]), IPID: readGUID(p.Data[48:])}
}

func (f *fixture) activate(who *auth.Identity, clsid, iid GUID) (stdObjref, HRESULT) {
	var out activationOut
	f.must(who, "IActivation", 0, GUID{}, &activationIn{CLSID: clsid, Count: 1, IIDs: []GUID{iid}}, &out)
	if out.Result != OK {
		return stdObjref{}, out.Result
	}
	return refOf(out.Pointers[0]), OK
}

// works reports whether an object answers. The only other outcome allowed is Disconnected.
func (f *fixture) works(who *auth.Identity, r stdObjref) bool {
	f.tb.Helper()
	var out number
	err := f.call(who, "ITest", 3, r.IPID, &number{41}, &out)
	if err == nil && out.N != 42 || err != nil && !errors.Is(err, msrpc.Fault(Disconnected)) {
		f.tb.Fatalf("got %d, %v", out.N, err)
	}
	return err == nil
}

func (f *fixture) release(who *auth.Identity, ipid GUID, n uint32) {
	f.must(who, "IRemUnknown", 5, f.remUnknown, &refsIn{1, []interfaceRef{{IPID: ipid, Public: n}}}, &ResultOut{})
}

func (f *fixture) ping(who *auth.Identity, in complexPingIn) (out complexPingOut) {
	in.NumAdd, in.NumRemoved = uint16(len(in.Add)), uint16(len(in.Remove))
	f.must(who, "IObjectExporter", 2, GUID{}, &in, &out)
	return out
}

func TestReferencesAreCounted(t *testing.T) {
	f := newFixture(t, Limits{})
	r, _ := f.activate(alice, clsidTest, iidTest)
	var q queryOut
	f.must(alice, "IRemUnknown", 3, f.remUnknown, &queryIn{r.IPID, 1, 2, []GUID{iidUnknown, unknownID}}, &q)
	if q.Result != 1 || q.Refs[0].Ref.OID != r.OID || q.Refs[1].Result != NoInterface {
		t.Fatalf("query: %+v", q)
	}
	f.must(alice, "IRemUnknown", 4, f.remUnknown, &refsIn{1, []interfaceRef{{IPID: r.IPID, Private: 1}}}, &addRefOut{})
	if f.release(alice, r.IPID, r.Refs); !f.works(alice, r) {
		t.Fatal("the added reference was lost")
	}
	if f.release(alice, r.IPID, 100); f.works(alice, r) || f.alive.Load() != 1 {
		t.Fatal("the interface must be gone, and IUnknown must keep the object")
	}
	if f.release(alice, q.Refs[0].Ref.IPID, 1); f.alive.Load() != 0 {
		t.Fatal("the object outlived its last reference")
	}
}

func TestObjectsBelongToTheirAccount(t *testing.T) {
	f := newFixture(t, Limits{})
	r, _ := f.activate(alice, clsidTest, iidTest)
	var q query2Out
	f.must(bob, "IRemUnknown2", 6, f.remUnknown, &query2In{r.IPID, 1, []GUID{iidTest}}, &q)
	f.release(bob, r.IPID, r.Refs)
	if f.works(bob, r) || q.Result != InvalidObject || q.Pointers[0] != nil || !f.works(alice, r) {
		t.Errorf("another account has reached the object; its query: %+v", q)
	}
	set := f.ping(alice, complexPingIn{Add: []uint64{r.OID}}).Set
	if out := f.ping(bob, complexPingIn{Set: set, Sequence: 1, Remove: []uint64{r.OID}}); out.Status != statusInvalidSet {
		t.Errorf("another account has changed the ping set: %+v", out)
	}
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, Limits{})
		var idle, called, pinged, removed stdObjref
		for _, r := range []*stdObjref{&idle, &called, &pinged, &removed} {
			*r, _ = f.activate(alice, clsidTest, iidTest)
		}
		set := f.ping(alice, complexPingIn{Sequence: 0xffff, Add: []uint64{pinged.OID, removed.OID, 2}}).Set
		f.ping(alice, complexPingIn{Set: set, Sequence: 0, Remove: []uint64{removed.OID}})
		f.ping(alice, complexPingIn{Set: set, Sequence: 0xffff, Remove: []uint64{pinged.OID}}) // overtaken
		var out statusOut
		for range 3 {
			time.Sleep(lifetime - time.Second)
			f.must(alice, "IObjectExporter", 1, GUID{}, &simplePingIn{set}, &out)
			if out.Status != 0 || !f.works(alice, called) {
				t.Fatalf("expired too early; ping: %d", out.Status)
			}
		}
		if f.works(alice, idle) || f.works(alice, removed) || !f.works(alice, pinged) {
			t.Fatal("only pinged or called objects may remain")
		}
		time.Sleep(lifetime + 2*sweepInterval)
		f.must(alice, "IObjectExporter", 1, GUID{}, &simplePingIn{set}, &out)
		if out.Status != statusInvalidSet || f.alive.Load() != 0 {
			t.Errorf("ping: %d; %d objects remain", out.Status, f.alive.Load())
		}
	})
}

func TestLimits(t *testing.T) {
	for _, l := range []Limits{{Objects: 8, PingSets: 4}, {Memory: 8 * objectSize, PingSets: 4}} {
		f := newFixture(t, l)
		for i, name := range []string{"a", "b", "c", "d", "e"} {
			who, objects, sets := &auth.Identity{SID: name}, 0, 0
			for range 3 {
				if _, result := f.activate(who, clsidTest, iidTest); result == OK {
					objects++
				}
				if f.ping(who, complexPingIn{}).Status == 0 {
					sets++
				}
			}
			if want := min(1, accountShare-i); objects != 2*want || sets != want {
				t.Errorf("%+v: account %d has %d objects and %d sets", l, i, objects, sets)
			}
		}
	}
}

func TestRefusalsAreCounted(t *testing.T) {
	f := newFixture(t, Limits{})
	_, noClass := f.activate(alice, unknownID, iidTest)
	_, noInterface := f.activate(alice, clsidTest, unknownID)
	noMethod := f.call(alice, "ITest", 4, GUID{}, &number{}, &number{})
	if noClass != NoClass || noInterface != NoInterface || !errors.Is(noMethod, msrpc.FaultOpRange) || f.alive.Load() != 0 {
		t.Errorf("got %v, %v and %v; %d objects remain", noClass, noInterface, noMethod, f.alive.Load())
	}
	var got []string
	for _, e := range f.refusals.Entries() {
		got = append(got, string(e.Kind)+" "+e.What)
	}
	if want := []string{"class " + unknownID.String(), "interface " + unknownID.String()}; !slices.Equal(got, want) {
		t.Errorf("counted %q, want %q", got, want)
	}
}

func TestHeader(t *testing.T) {
	f := newFixture(t, Limits{})
	r, _ := f.activate(alice, clsidTest, iidTest)
	extended := orpcThis{Version: version{5, 4}, Extensions: &extentArray{
		Size: 1, Count: 2, Extents: []*extent{{Size: 3, Padded: 8, Data: make([]byte, 8)}, nil},
	}}
	reply, err := f.raw(alice, "ITest", 3, r.IPID, f.encode(&thisIn{extended}, &number{1}))
	if err != nil || le.Uint64(reply[orpcThatSize:]) != 2 {
		t.Errorf("with an extension: %x, %v", reply, err)
	}
	_, err = f.raw(alice, "ITest", 3, r.IPID, f.encode(&thisIn{orpcThis{Version: version{5, 8}}}, &number{1}))
	if !errors.Is(err, msrpc.Fault(VersionMismatch)) {
		t.Errorf("with a later version: %v", err)
	}
}

func (f *fixture) properties() *InterfacePointer {
	body, err1 := serialize(instantiation{CLSID: clsidTest, Count: 1, IIDs: []GUID{iidTest}})
	blob, err2 := buildBlob(blobHeader{Count: 2, CLSIDs: []GUID{unknownID, clsidInstantiation}, Sizes: []uint32{8, size32(len(body))}},
		append(make([]byte, 8), body...))
	if err := errors.Join(err1, err2); err != nil {
		f.tb.Fatal(err)
	}
	return Custom{CLSID: clsidPropertiesIn, Data: blob}.Pointer()
}

func TestClassFactory(t *testing.T) {
	f := newFixture(t, Limits{})
	var factory activationOut
	f.must(alice, "IActivation", 0, GUID{}, &activationIn{CLSID: clsidTest, Mode: 0xffffffff, Count: 1, IIDs: []GUID{iidClassFactory}}, &factory)
	var out PointerOut
	f.must(alice, "IClassFactory", 3, refOf(factory.Pointers[0]).IPID, &struct{ IID GUID }{iidTest}, &out)
	if !f.works(alice, refOf(out.Pointer)) {
		t.Error("the new object does not answer")
	}
}

func FuzzProperties(f *testing.F) {
	seed := newFixture(f, Limits{}).properties()
	if want, err := parseProperties(seed); err != nil || want.CLSID != clsidTest {
		f.Fatalf("the seed: %+v, %v", want, err)
	}
	f.Add(seed.Data)
	f.Fuzz(func(t *testing.T, data []byte) {
		if _, err := parseProperties(pointerTo(data)); err != nil && !errors.Is(err, InvalidArgument) {
			t.Fatal(err)
		}
	})
}

// FuzzCalls sends any stub to any method. Each call must succeed or end in a fault.
func FuzzCalls(f *testing.F) {
	names := []string{"IObjectExporter", "IActivation", "IRemoteSCMActivator", "IRemUnknown2"}
	x, this := newFixture(f, Limits{}), &thisIn{orpcThis{Version: serverVersion}}
	f.Add(uint8(0), uint8(2), x.encode(&complexPingIn{NumAdd: 1, Add: []uint64{1}}))
	f.Add(uint8(0), uint8(4), x.encode(&resolveIn{OXID: 1, Count: 1, Protocols: []uint16{7}}))
	f.Add(uint8(1), uint8(0), x.encode(this, &activationIn{CLSID: clsidTest, Count: 1, IIDs: []GUID{iidTest}}))
	f.Add(uint8(2), uint8(4), x.encode(this, &createInstanceIn{Properties: x.properties()}))
	f.Add(uint8(3), uint8(3), x.encode(this, &queryIn{Count: 1, IIDs: []GUID{iidTest}}))
	f.Add(uint8(3), uint8(5), x.encode(this, &refsIn{1, []interfaceRef{{Public: 1}}}))
	f.Fuzz(func(t *testing.T, iface, opnum uint8, stub []byte) {
		s, name := newFixture(t, Limits{}), names[int(iface)%len(names)]
		_, err := s.raw(alice, name, uint16(opnum)%s.ifaces[name].NumOps, s.remUnknown, stub)
		if fault := msrpc.Fault(0); err != nil && !errors.As(err, &fault) {
			t.Fatal(err)
		}
	})
}
