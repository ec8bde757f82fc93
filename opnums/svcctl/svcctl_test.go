package svcctl

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/proplist"
)

// server is a service with its own database.
type server struct {
	db      *clusdb.DB
	service *Service
	iface   *msrpc.Interface
	stopped int
	cleared int    // times that it was taken out of quarantine
	end     func() // ends the current run
	started []Options
	audit   bytes.Buffer
}

func newServer(tb testing.TB) *server {
	tb.Helper()
	o := clusdb.Options{Dir: tb.TempDir(), Logger: zerolog.Nop()}
	form := clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]}
	if err := clusdb.Form(o.Dir, form); err != nil {
		tb.Fatal(err)
	}
	db, err := clusdb.Open(o)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if cerr := db.Close(); cerr != nil {
			tb.Error(cerr)
		}
	})
	if err = db.WaitReady(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	s := &server{db: db}
	s.service = New(Config{
		Node: "NODE1", Path: "/usr/sbin/clusd", Process: 4711, Start: func(o Options) { s.started = append(s.started, o) }, Logger: zerolog.Nop(),
	})
	s.service.Audit = zerolog.New(&s.audit)
	s.iface = s.service.Interface
	s.run()
	return s
}

func (s *server) setSecurity(t *testing.T, sddl string) {
	t.Helper()
	d, err := sd.ParseSDDL(sddl)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := d.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	err = s.db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
		return tx.SetValue(registry.Root, schema.ValSecurity, registry.TypeBinary, raw)
	})
	if err != nil {
		t.Fatal(err)
	}
}

// run marks the node as running.
func (s *server) run() {
	s.end = s.service.Run(s.db, func() { s.stopped++ }, func(context.Context) { s.cleared++ })
}

// client is one association of one identity; stubs go straight to the handler.
type client struct {
	*server
	assoc  *msrpc.Assoc
	id     *auth.Identity
	format ndr.Format
}

func (s *server) client(groups ...string) *client {
	id := &auth.Identity{User: "someone", SID: "S-1-5-21-1-2-3-1000", Groups: groups}
	return &client{s, new(msrpc.Assoc), id, ndr.Format{}}
}

// raw serves a stub.
func (c *client) raw(opnum uint16, stub []byte) ([]byte, error) {
	rpc := &msrpc.Call{
		Opnum: opnum, Format: c.format, Stub: stub, Interface: c.iface, Identity: c.id,
		Level: auth.LevelPrivacy, Assoc: c.assoc, Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4000},
	}
	err := c.iface.Handler.Serve(rpc)
	return rpc.Reply, err
}

// invoke calls a method.
func invoke[Out, In any](tb testing.TB, c *client, opnum uint16, in In) *Out {
	tb.Helper()
	stub, err := ndr.Append(nil, c.format, &in)
	if err != nil {
		tb.Fatal(err)
	}
	reply, err := c.raw(opnum, stub)
	if err != nil {
		tb.Fatalf("opnum %d: %v", opnum, err)
	}
	out := new(Out)
	if n, err := ndr.Decode(reply, c.format, out); err != nil || n != len(reply) {
		tb.Fatalf("opnum %d: answer % x: read %d bytes: %v", opnum, reply, n, err)
	}
	return out
}

func wantStatus(tb testing.TB, what string, got uint32, want status) {
	tb.Helper()
	if status(got) != want {
		tb.Errorf("%s: got %d, want %d", what, got, want)
	}
}

// open opens the manager and the service with rights.
func (c *client) open(tb testing.TB, rights sd.Mask) (manager, service SCHandle) {
	tb.Helper()
	m := invoke[OpenOut](tb, c, 15, OpenManagerIn{Access: uint32(managerEnumerate)})
	wantStatus(tb, "open the manager", m.Status, 0)
	o := invoke[OpenOut](tb, c, 16, OpenServiceIn{Manager: m.Object, Name: "clussvc", Access: uint32(rights)})
	wantStatus(tb, "open the service", o.Status, 0)
	return m.Object, o.Object
}

func TestQueries(t *testing.T) {
	c := newServer(t).client(auth.SIDAdministrators)
	manager, service := c.open(t, serviceRead)
	st := invoke[StatusOut](t, c, 6, HandleIn{service})
	if st.Service != (ServiceStatus{Type: ownProcess, State: running, Accepted: acceptStop | acceptShutdown}) {
		t.Errorf("status %+v", st.Service)
	}
	ex := invoke[BufferOut](t, c, 40, LevelIn{service, 0, 36})
	if got := binary.LittleEndian.Uint32(ex.Buffer[28:]); got != 4711 || ex.Status != 0 {
		t.Errorf("process %d, status %d", got, ex.Status)
	}
	if small := invoke[BufferOut](t, c, 40, LevelIn{service, 0, 35}); small.Status != uint32(errInsufficientBuffer) || small.Needed != 36 {
		t.Errorf("buffer of 35: status %d, needed %d", small.Status, small.Needed)
	}
	cfg := invoke[ConfigOut](t, c, 17, ConfigIn{service, 0})
	wantStatus(t, "configuration with an empty buffer", cfg.Status, errInsufficientBuffer)
	cfg = invoke[ConfigOut](t, c, 17, ConfigIn{service, cfg.Needed})
	if cfg.Status != 0 || cfg.Config.StartType != autoStart || cfg.Config.Path != "/usr/sbin/clusd" || cfg.Config.DisplayName != displayName {
		t.Errorf("configuration %+v", cfg)
	}
	about := invoke[BufferOut](t, c, 39, LevelIn{service, 1, 1024})
	if about.Status != 0 || !bytes.Equal(about.Buffer[4:about.Needed], proplist.AppendText(nil, description)) {
		t.Errorf("description % x", about.Buffer)
	}
	wantStatus(t, "configuration of level 99", invoke[BufferOut](t, c, 39, LevelIn{service, 99, 1024}).Status, errInvalidLevel)
	dep := invoke[EnumDependentOut](t, c, 13, EnumDependentIn{service, 3, 0})
	if dep.Status != 0 || dep.Returned != 0 {
		t.Errorf("dependents %+v", dep)
	}
	for _, state := range []uint32{0, 4} {
		wantStatus(t, "enumerate a state", invoke[EnumOut](t, c, 14, EnumIn{manager, ownProcess, state, 0, nil}).Status, errInvalidParameter)
	}
}

// TestNames translates between the key name and the display name, ignoring case.
func TestNames(t *testing.T) {
	c := newServer(t).client(auth.SIDAdministrators)
	manager, service := c.open(t, serviceRead)
	const key, display = 21, 20
	for _, x := range []struct {
		opnum  uint16
		name   string
		room   uint32
		want   string
		length uint32
		status status
	}{
		{key, "Cluster service", 7, "ClusSvc", 7, 0},
		{key, "Cluster Service", 6, "", 7, errInsufficientBuffer},
		{key, "ClusSvc", 100, "", 0, errDoesNotExist}, // not errInvalidName, although it is not a display name
		{key, "", 100, "", 0, errInvalidName},
		{display, "clussvc", 15, "Cluster Service", 15, 0},
		{display, "ClusSvc", 0, "", 15, errInsufficientBuffer},
		{display, "Spooler", 100, "", 0, errDoesNotExist},
		{display, "Cluster Service", 100, "", 0, errInvalidName},
	} {
		got := invoke[NameOut](t, c, x.opnum, NameIn{manager, x.name, x.room})
		if want := (NameOut{Name: x.want, Size: x.length + 1, Length: x.length, Status: uint32(x.status)}); *got != want {
			t.Errorf("%d of %q, room for %d: %+v, want %+v", x.opnum, x.name, x.room, *got, want)
		}
	}
	wantStatus(t, "by the service's handle", invoke[NameOut](t, c, key, NameIn{service, "Cluster Service", 100}).Status, errInvalidHandle)
}

// TestEnumerate reads the buffers as clients do: offsets, status, names.
func TestEnumerate(t *testing.T) {
	c := newServer(t).client(auth.SIDAdministrators)
	manager, _ := c.open(t, serviceRead)
	zero := uint32(0)
	none := "No Such Group"
	for name, enum := range map[string]func(size uint32) *EnumOut{
		"plain": func(size uint32) *EnumOut {
			return invoke[EnumOut](t, c, 14, EnumIn{manager, 0x30, 3, size, &zero})
		},
		"process": func(size uint32) *EnumOut {
			return invoke[EnumOut](t, c, 42, EnumExIn{manager, 0, 0x30, 3, size, &zero, nil})
		},
	} {
		need := enum(0)
		wantStatus(t, name+" with an empty buffer", need.Status, errMoreData)
		got := enum(need.Needed)
		if got.Status != 0 || got.Returned != 1 || got.Resume == nil || *got.Resume != 0 {
			t.Fatalf("%s: %+v", name, got)
		}
		for i, text := range []string{serviceName, displayName} {
			at := binary.LittleEndian.Uint32(got.Buffer[4*i:])
			if want := proplist.AppendText(nil, text); !bytes.HasPrefix(got.Buffer[at:], want) {
				t.Errorf("%s: at %d: % x, want %q", name, at, got.Buffer[at:], text)
			}
		}
	}
	if out := invoke[EnumOut](t, c, 42, EnumExIn{manager, 0, 0x30, 3, 512, nil, &none}); out.Status != 0 || out.Returned != 0 {
		t.Errorf("of a group: %+v", out)
	}
	if out := invoke[EnumOut](t, c, 14, EnumIn{manager, 0x30, 2, 512, nil}); out.Status != 0 || out.Returned != 0 {
		t.Errorf("stopped ones: %+v", out)
	}
	wantStatus(t, "level 1", invoke[EnumOut](t, c, 42, EnumExIn{manager, 1, 0x30, 3, 0, nil, nil}).Status, errInvalidLevel)
}

func TestOpen(t *testing.T) {
	c := newServer(t).client(auth.SIDAdministrators)
	for name, want := range map[string]status{"ServicesActive": 0, "ServicesFailed": errDatabaseDoesNotExist, "Nonsense": errInvalidName} {
		wantStatus(t, name, invoke[OpenOut](t, c, 64, OpenManager2In{Database: &name, Access: 1}).Status, want)
	}
	manager, service := c.open(t, serviceAll)
	for name, want := range map[string]status{"ClusSvc": 0, "Spooler": errDoesNotExist, `a\b`: errInvalidName} {
		wantStatus(t, name, invoke[OpenOut](t, c, 16, OpenServiceIn{manager, name, 4}).Status, want)
	}
	wantStatus(t, "a service in a service", invoke[OpenOut](t, c, 16, OpenServiceIn{service, "ClusSvc", 4}).Status, errInvalidHandle)
	wantStatus(t, "status of the manager", invoke[StatusOut](t, c, 6, HandleIn{manager}).Status, errInvalidHandle)
	closed := invoke[CloseOut](t, c, 0, HandleIn{service})
	if closed.Status != 0 || closed.Object != (SCHandle{}) {
		t.Errorf("close: %+v", closed)
	}
	stub, err := ndr.Append(nil, c.format, &HandleIn{service})
	if err != nil {
		t.Fatal(err)
	}
	if _, err = c.raw(6, stub); !errors.Is(err, msrpc.FaultContextMismatch) {
		t.Errorf("closed handle: %v", err)
	}
	if _, err = c.raw(12, nil); !errors.Is(err, faultUnsupported) {
		t.Errorf("create a service: %v", err)
	}
}

// TestAccess gives a caller Read, then All, by the cluster's descriptor.
func TestAccess(t *testing.T) {
	s := newServer(t)
	c := s.client()
	wantStatus(t, "no rights", invoke[OpenOut](t, c, 15, OpenManagerIn{Access: 1}).Status, errAccessDenied)
	s.setSecurity(t, sd.DefaultClusterSDDL+"(A;;CC;;;S-1-5-21-1-2-3-1000)")
	manager, service := c.open(t, serviceRead)
	for _, rights := range []sd.Mask{startService, stopService, serviceAll, sd.GenericAll} {
		wantStatus(t, "more than Read", invoke[OpenOut](t, c, 16, OpenServiceIn{manager, "ClusSvc", uint32(rights)}).Status, errAccessDenied)
	}
	wantStatus(t, "stop with Read", invoke[StatusOut](t, c, 1, ControlIn{service, controlStop}).Status, errAccessDenied)
	wantStatus(t, "start with Read", invoke[StartOut](t, c, 19, StartIn{Service: service}).Status, errAccessDenied)
	if s.stopped != 0 {
		t.Error("stopped without All")
	}

	sec := invoke[BufferOut](t, c, 4, LevelIn{service, uint32(sd.DACLInformation), 4096})
	wantStatus(t, "security", sec.Status, 0)
	got, err := sd.Parse(sec.Buffer[:sec.Needed])
	if err != nil {
		t.Fatal(err)
	}
	if last := got.DACL.ACEs[len(got.DACL.ACEs)-1]; last.Mask != serviceRead || got.DACL.ACEs[0].Mask != serviceAll {
		t.Errorf("descriptor of the service: %+v", got.DACL.ACEs)
	}
	wantStatus(t, "audit entries", invoke[BufferOut](t, c, 4, LevelIn{service, uint32(sd.SACLInformation), 4096}).Status, errAccessDenied)
	wantStatus(t, "no parts", invoke[BufferOut](t, c, 4, LevelIn{service, 0, 4096}).Status, errInvalidParameter)
}

func TestControl(t *testing.T) {
	s := newServer(t)
	c := s.client(auth.SIDAdministrators)
	_, service := c.open(t, serviceAll)
	for control, want := range map[uint32]status{
		0: errInvalidParameter, 2: errInvalidServiceControl, 3: errInvalidServiceControl, controlInterrogate: 0, 5: errInvalidParameter,
		10: errInvalidServiceControl, 11: errInvalidParameter, 128: errInvalidServiceControl, 255: errInvalidServiceControl, 256: errInvalidParameter,
	} {
		wantStatus(t, "control", invoke[StatusOut](t, c, 1, ControlIn{service, control}).Status, want)
	}
	args := []Argument{{new(string)}}
	wantStatus(t, "start", invoke[StartOut](t, c, 19, StartIn{service, 1, args}).Status, errAlreadyRunning)
	if s.stopped != 0 {
		t.Fatal("stopped by another control")
	}
	stop := invoke[StatusOut](t, c, 1, ControlIn{service, controlStop})
	if stop.Status != 0 || stop.Service.State != stopPending || s.stopped != 1 {
		t.Errorf("stop: %+v, called %d times", stop, s.stopped)
	}
	wantStatus(t, "stop again", invoke[StatusOut](t, c, 1, ControlIn{service, controlStop}).Status, errCannotAcceptControl)
	if s.stopped != 1 {
		t.Errorf("Stop called %d times", s.stopped)
	}
}

// TestSlow checks that the checkpoint increases within the wait hint. Otherwise a client considers
// the service hung.
func TestSlow(t *testing.T) {
	runs := func(s *Service) { s.Run(&clusdb.DB{}, func() {}, nil) } // without a lease
	for _, x := range []struct {
		state uint32
		begin func(*Service)
	}{
		{startPending, func(*Service) {}}, {startPending, runs}, {stopPending, func(s *Service) { runs(s); s.beginStop() }},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, began := New(Config{}), time.Now()
			x.begin(s)
			for last := uint32(0); time.Since(began) < 5*time.Minute; time.Sleep(waitHint * time.Millisecond) {
				st := s.status()
				if st.State != x.state || st.CheckPoint <= last {
					t.Fatalf("after %v: %+v, the last check point was %d", time.Since(began), st, last)
				}
				last = st.CheckPoint
			}
		})
	}
}

// TestStart restarts a stopped node through a handle that was opened while it ran.
func TestStart(t *testing.T) {
	s := newServer(t)
	c := s.client(auth.SIDAdministrators)
	manager, service := c.open(t, serviceAll)
	state := func(what string, want ServiceStatus) {
		t.Helper()
		got := invoke[StatusOut](t, c, 6, HandleIn{service}).Service
		got.CheckPoint = min(got.CheckPoint, want.CheckPoint) // it rises on a slow machine, see TestSlow
		if got != want {
			t.Errorf("%s: %+v, want %+v", what, got, want)
		}
	}
	start := func(args ...string) status {
		in := StartIn{Service: service, Count: uint32(len(args))}
		for _, a := range args {
			in.Arguments = append(in.Arguments, Argument{&a})
		}
		return status(invoke[StartOut](t, c, 19, in).Status)
	}
	pending := ServiceStatus{Type: ownProcess, State: startPending, CheckPoint: 1, WaitMillisecond: waitHint}
	wantStatus(t, "start a running node", uint32(start("ClusSvc")), errAlreadyRunning)
	if s.cleared > 0 {
		t.Error("taken out of quarantine by a start without /cq")
	}
	wantStatus(t, "start a running node, without quarantine", uint32(start("ClusSvc", "/ClearQuarantine")), errAlreadyRunning)
	if s.cleared != 1 {
		t.Errorf("taken out of quarantine %d times", s.cleared)
	}
	s.end()
	state("ending", ServiceStatus{Type: ownProcess, State: stopPending, CheckPoint: 1, WaitMillisecond: waitHint})
	wantStatus(t, "start before the end", uint32(start()), errAlreadyRunning)
	s.service.Stopped()
	state("stopped", ServiceStatus{Type: ownProcess, State: stopped})
	for _, control := range []uint32{controlStop, controlInterrogate} {
		wantStatus(t, "control of a stopped one", invoke[StatusOut](t, c, 1, ControlIn{service, control}).Status, errNotActive)
	}
	if ex := invoke[BufferOut](t, c, 40, LevelIn{service, 0, 36}); binary.LittleEndian.Uint32(ex.Buffer[28:]) != 0 {
		t.Errorf("process of a stopped service: % x", ex.Buffer)
	}
	if out := invoke[EnumOut](t, c, 14, EnumIn{manager, 0x30, 2, 512, nil}); out.Status != 0 || out.Returned != 1 {
		t.Errorf("stopped ones: %+v", out)
	}
	c.open(t, serviceAll) // uses the last descriptor seen
	wantStatus(t, "without the groups that were online", uint32(start("ClusSvc", "/ips")), errNotSupported)
	wantStatus(t, "with quorum forced", uint32(start("ClusSvc", "/ForceQuorum")), errNotSupported)
	wantStatus(t, "with quorum forced on another node", uint32(start("/fq", "/confirm:NODE2")), errNotSupported)
	wantStatus(t, "with quorum forced and prevented", uint32(start("/fq", "/confirm:NODE1", "/pq")), errNotSupported)
	wantStatus(t, "start", uint32(start("ClusSvc", "-cq", "/FixQuorum", "/Confirm:NODE1", "other")), 0)
	state("starting", pending)
	wantStatus(t, "start again", uint32(start()), errAlreadyRunning)
	s.run()
	state("running", ServiceStatus{Type: ownProcess, State: running, Accepted: acceptStop | acceptShutdown})
	s.end()
	s.service.Stopped()
	wantStatus(t, "start without forming a cluster", uint32(start("ClusSvc", "/PreventQuorum")), 0)
	s.run()
	if !slices.Equal(s.started, []Options{{ClearQuarantine: true, ForceQuorum: true}, {PreventQuorum: true}}) {
		t.Errorf("started: %v", s.started)
	}
}

// TestAudit checks that stops, starts and denied calls are logged, and that queries are not.
func TestAudit(t *testing.T) {
	s := newServer(t)
	admin, guest := s.client(auth.SIDAdministrators), s.client()
	_, service := admin.open(t, serviceAll)
	invoke[StatusOut](t, admin, 1, ControlIn{service, controlInterrogate})
	if s.audit.Len() > 0 {
		t.Errorf("queries were audited: %s", s.audit.String())
	}
	invoke[OpenOut](t, guest, 15, OpenManagerIn{Access: uint32(managerConnect)})
	invoke[StatusOut](t, admin, 1, ControlIn{service, controlStop})
	s.end()
	s.service.Stopped()
	option := "/pq"
	invoke[StartOut](t, admin, 19, StartIn{service, 1, []Argument{{&option}}})
	const who = `"user":"someone","sid":"S-1-5-21-1-2-3-1000","remote":"127.0.0.1:4000","method":`
	want := `{"level":"warn","outcome":"denied",` + who + `"OpenSCManager","names":[],"message":"call"}
{"level":"warn","outcome":"changed",` + who + `"ControlService","names":["stop of NODE1"],"what":"stop of NODE1","message":"call"}
{"level":"warn","outcome":"changed",` + who + `"StartService","names":["start of NODE1","pq"],"what":"start of NODE1, pq","message":"call"}
`
	if got := s.audit.String(); got != want {
		t.Errorf("got %s", got)
	}
}

// FuzzStub sends arbitrary bytes to each method, prefixed with a valid handle.
func FuzzStub(f *testing.F) {
	s := newServer(f)
	for _, m := range methods() {
		f.Add(m.opnum, true, []byte{0, 1, 0, 0, 3, 0, 0, 0})
	}
	f.Fuzz(func(t *testing.T, opnum uint16, service bool, stub []byte) {
		c := s.client(auth.SIDAdministrators)
		manager, svc := c.open(t, serviceAll)
		h := manager
		if service {
			h = svc
		}
		if reply, err := c.raw(opnum%numOps, append(h[:], stub...)); err == nil && len(reply) > maxEnum+64 {
			t.Errorf("opnum %d: answer of %d bytes", opnum, len(reply))
		}
	})
}

// A backup operator needs no entry, and a handle has no more rights than its account has at present.
func TestRightsFollowTheLevel(t *testing.T) {
	s := newServer(t)
	operator, administrator := s.client("S-1-5-32-551"), s.client(auth.SIDAdministrators)
	_, readable := operator.open(t, serviceRead)
	_, stoppable := administrator.open(t, serviceAll)
	for _, step := range []struct {
		entries string
		query   status
	}{{"(A;;CC;;;BA)", 0}, {"(D;;CCDC;;;S-1-5-21-1-2-3-1000)(A;;CCDC;;;BA)", errAccessDenied}} {
		s.setSecurity(t, "O:BAG:BAD:"+step.entries)
		wantStatus(t, "operator's query", invoke[StatusOut](t, operator, 6, HandleIn{readable}).Status, step.query)
		wantStatus(t, "query", invoke[StatusOut](t, administrator, 6, HandleIn{stoppable}).Status, step.query)
		wantStatus(t, "stop", invoke[StatusOut](t, administrator, 1, ControlIn{stoppable, controlStop}).Status, errAccessDenied)
	}
	if s.stopped != 0 || !strings.Contains(s.audit.String(), `"what":"stop of NODE1"`) {
		t.Errorf("%d stops, and the audit log has:\n%s", s.stopped, &s.audit)
	}
}
