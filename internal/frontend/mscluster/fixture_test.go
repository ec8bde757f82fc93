package mscluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover"
	"clusd/internal/testkit/testnode"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// Backup operators have read-only access by their privilege.
const (
	administrators  = "S-1-5-32-544"
	backupOperators = "S-1-5-32-551"
	ordinaryUsers   = "S-1-5-32-545"
)

// scriptedEngine records requests and leaves them pending. Tests set the states of resources.
type scriptedEngine struct {
	admin.NoEngine
	requests  chan failover.Request
	states    sync.Map // uint32 by resource ID
	diskInfo  []byte
	readError func(*registry.Tx) error // if set, its error fails the reading of a resource

	group     atomic.Pointer[failover.GroupLive] // if set, the state of every group
	onRequest func()                             // if set, the effect of each request
}

func (e *scriptedEngine) Do(_ context.Context, _ registry.Who, r failover.Request) (uint32, error) {
	e.requests <- r
	if e.onRequest != nil {
		e.onRequest()
	}
	if r.Kind == failover.RequestPauseNode && !r.Drain {
		return 0, nil
	}
	return uint32(win32.ErrIOPending), nil
}

func (e *scriptedEngine) ViewGroup(*registry.Tx, string) (*failover.GroupLive, error) {
	return e.group.Load(), nil
}

func (e *scriptedEngine) ViewResource(tx *registry.Tx, id string) (live *failover.ResourceLive, err error) {
	if e.readError != nil {
		err = e.readError(tx)
	}
	if state, ok := e.states.Load(id); ok {
		live = &failover.ResourceLive{State: state.(uint32)}
	}
	return live, err
}

func (e *scriptedEngine) Control(context.Context, uint32, string, string, uint32, []byte) ([]byte, uint32, error) {
	return e.diskInfo, 0, nil
}

// fixture is a cluster with the node N1, and an administrator's view of it.
type fixture struct {
	testing.TB
	server   *Server
	ns       cim.Namespace
	admin    *admin.Session
	engine   *scriptedEngine
	db       *clusdb.DB
	auditLog *bytes.Buffer
}

func newFixture(tb testing.TB) *fixture {
	tb.Helper()
	f := &fixture{TB: tb, engine: &scriptedEngine{requests: make(chan failover.Request, 100)}, auditLog: new(bytes.Buffer)}
	f.db = testnode.OpenNode(tb, clusdb.FormOptions{
		Cluster: "C1", Node: "N1", Version: schema.Personas()[schema.DefaultPersona],
		Interfaces: []schema.Interface{{Name: "eth0", Prefixes: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}}},
	})
	cluster, err := admin.New(admin.Config{DB: f.db, Engine: f.engine, NodeName: "N1"})
	f.ok(err)
	f.server, err = New(Config{
		Cluster: cluster, DB: f.db, Logger: zerolog.New(zerolog.NewTestWriter(tb)), Audit: zerolog.New(f.auditLog), Refusals: new(refusal.Log),
	})
	f.ok(err)
	token, err := sd.NewToken("S-1-5-21-1-2-3-500", administrators)
	f.ok(err)
	f.admin = cluster.Session(tb.Context(), admin.Caller{Token: token})
	f.ok(f.admin.Admit(clusdb.StateReadWrite, admin.LevelAll))
	f.ns, err = f.open(`\\.\ROOT\mscluster`, administrators)
	f.ok(err)
	return f
}

func (f *fixture) open(namespace, group string) (cim.Namespace, error) {
	id := &auth.Identity{User: "ann", Domain: "LAB", SID: "S-1-5-21-1-2-3-1000", Groups: []string{group}}
	return f.server.Open(f.Context(), namespace, id, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5})
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) wantStatus(what string, err error, want cim.Status) {
	f.Helper()
	if e, ok := errors.AsType[*cim.Error](err); !ok || e.Status != want {
		f.Errorf("%s: got %v, want %s", what, err, want)
	}
}

func (f *fixture) find(class schema.Class, name string) admin.Object {
	f.Helper()
	o, err := f.admin.Find(class, name)
	f.ok(err)
	return o.Object
}

// awkward is a name that needs escaping in paths and queries.
const awkward = `it's "a\b" {ü}`

// addShop creates the group Shop, whose resource App depends on Address and on one named awkward.
func (f *fixture) addShop() {
	f.Helper()
	group, err := f.admin.CreateGroup("Shop", schema.GroupTypeUnknown)
	f.ok(err)
	app, err := f.admin.CreateResource(group, "App", "Generic Application", 0)
	f.ok(err)
	for _, r := range [][2]string{{"Address", "IP Address"}, {awkward, "Virtual Machine"}} {
		provider, failed := f.admin.CreateResource(group, r[0], r[1], 0)
		f.ok(failed)
		f.ok(f.admin.AddDependency(app, provider))
	}
	f.ok(f.admin.SetPreferredOwners(group, []string{"1"}))
}

func (f *fixture) path(text string) cim.Path {
	f.Helper()
	p, err := cim.ParsePath(text)
	f.ok(err)
	return p
}

func (f *fixture) get(path string) *cim.Instance {
	f.Helper()
	inst, err := f.ns.Instance(f.Context(), f.path(path))
	f.ok(err)
	return inst
}

func (f *fixture) query(query string) []*cim.Instance {
	f.Helper()
	result, err := f.ns.Query(f.Context(), query)
	if err != nil {
		f.Fatalf("%s: %v", query, err)
	}
	return result.Instances
}

// want checks the sorted answer to a query. Each instance is written as the values of some of its
// properties, separated by "|".
func (f *fixture) want(query, properties string, want ...string) {
	f.Helper()
	var got []string
	for _, inst := range f.query(query) {
		var fields []string
		for name := range strings.FieldsSeq(properties) {
			fields = append(fields, fmt.Sprint(inst.Get(name)))
		}
		got = append(got, strings.Join(fields, "|"))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		f.Errorf("%s: got %q, want %q", query, got, want)
	}
}

// object returns an instance as a client might send it. pairs alternates names and values.
func object(class string, pairs ...any) *cim.Instance {
	var props []cim.Property
	for i := 0; i < len(pairs); i += 2 {
		t := cim.String
		if _, isNumber := pairs[i+1].(int); isNumber {
			t = cim.Sint32
		}
		props = append(props, cim.Property{Name: pairs[i].(string), Type: t, Default: pairs[i+1]})
	}
	return cim.NewInstance(cim.NewClass(class, nil, nil, props, nil))
}

func (f *fixture) try(path, method string, pairs ...any) (*cim.Instance, error) {
	f.Helper()
	return f.ns.Invoke(f.Context(), f.path(path), method, object(cim.ParametersClass, pairs...))
}

func (f *fixture) invoke(path, method string, pairs ...any) *cim.Instance {
	f.Helper()
	out, err := f.try(path, method, pairs...)
	if err != nil {
		f.Fatalf("%s %s: %v", path, method, err)
	}
	return out
}

func (f *fixture) equal(got any, want string) {
	f.Helper()
	if fmt.Sprint(got) != want {
		f.Errorf("got %v, want %s", got, want)
	}
}
