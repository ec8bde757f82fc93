package httpapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/netip"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/failover/engine"
	"clusd/failover/engine/fakemon"
	"clusd/internal/api/health"
	"clusd/internal/api/output"
	"clusd/internal/frontend/httpapi/openapi"
	"clusd/internal/host/tlscert"
	"clusd/internal/testkit/testnode"
	"clusd/internal/winproto/httpauth"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

const (
	password = "Pa55-word"
	patience = 30 * time.Second
	usersSID = "S-1-5-32-545"
	// awkward is a name that needs escaping in paths, JSON, expressions and HTML.
	awkward = `a/b [<ü>] "%2F"?`
)

// document is openapi.yaml as an independent library reads it. Its objects are closed, so that a
// field that the document lacks is an error.
var document = sync.OnceValues(func() (*openapi3.T, error) {
	text, err := openapi.Document()
	if err != nil {
		return nil, err
	}
	doc, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		return nil, err
	}
	for _, s := range doc.Components.Schemas {
		if len(s.Value.Properties) > 0 {
			s.Value.AdditionalProperties.Has = new(false)
		}
	}
	return doc, doc.Validate(context.Background())
})

// nodeEngine adds to the engine what the process of a node adds.
type nodeEngine struct{ *engine.Engine }

func (e nodeEngine) Health(ctx context.Context) (health.Snapshot, error) {
	s, err := e.Engine.Health(ctx)
	s.Remarks = append(s.Remarks, health.Remark(health.Note, "a note"))
	return s, err
}

func (nodeEngine) ReadOutput(_ context.Context, _ uint32, _ string, q output.Query) (output.Page, error) {
	return output.Page{
		Lines: []output.Line{{Time: time.Now(), Source: "app", Text: "hello"}}, Next: output.Cursor{Segment: 1, Offset: q.From.Offset + 6},
	}, nil
}

type lockedBuffer struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// fixture is a server on a real database and engine, with simulated resources. It has the accounts
// admin, reader and nobody.
type fixture struct {
	testing.TB
	server   *Server
	mux      *http.ServeMux // finds the operation of a request
	db       *clusdb.DB
	dir      string // of db
	monitor  *fakemon.Monitor
	users    *auth.Users
	admin    *admin.Session
	auditLog lockedBuffer
	doc      *openapi3.T
	url      string
	tls      *http.Transport
	served   map[string]bool // the operations that have succeeded
	record   bool
}

// fixtureConfig lets a test change the parts of a fixture before they start.
type fixtureConfig struct {
	engine func(nodeEngine) admin.Engine
	admin  func(*admin.Config)
	server func(*Config)
	start  func(*fixture) nodeEngine
	record bool // the engine records incidents
}

func newFixture(tb testing.TB, options ...func(*fixtureConfig)) *fixture {
	tb.Helper()
	f := &fixture{TB: tb, served: map[string]bool{}}
	tb.Cleanup(func() {
		for name := range f.served {
			succeeded.Store(name, true)
		}
	})
	change := fixtureConfig{func(e nodeEngine) admin.Engine { return e }, func(*admin.Config) {}, func(*Config) {}, (*fixture).startNode, false}
	for _, option := range options {
		option(&change)
	}
	f.record = change.record
	var err error
	f.doc, err = document()
	f.ok(err)
	eng := change.engine(change.start(f))
	node := admin.Config{DB: f.db, Engine: eng, NodeName: "N1"}
	change.admin(&node)
	cluster, err := admin.New(node)
	f.ok(err)
	token, err := sd.NewToken("S-1-5-21-1-2-3-500", auth.SIDAdministrators)
	f.ok(err)
	f.admin = cluster.Session(tb.Context(), admin.Caller{Token: token})
	f.ok(f.admin.Admit(clusdb.StateReadWrite, admin.LevelAll))
	f.users, err = auth.CreateUsers(filepath.Join(tb.TempDir(), "users.json"))
	f.ok(err)
	for name, groups := range map[string][]string{"admin": {auth.SIDAdministrators}, "reader": {usersSID}, "nobody": nil} {
		_, err = f.users.Add(name, password, groups)
		f.ok(err)
	}
	rpc, err := msrpc.NewServer(msrpc.Config{})
	f.ok(err)
	cfg := Config{
		Cluster: cluster, DB: f.db, Engine: eng, Accounts: f.users, Console: http.NotFoundHandler(),
		HTTP: httpauth.Config{
			Mechanisms: map[uint8]auth.Mechanism{auth.TypeNTLM: auth.NewNTLM(f.users, auth.Target{NetBIOSName: "N1"})},
			Throttle:   rpc.Throttle(), Logger: zerolog.New(zerolog.NewTestWriter(tb)).Level(zerolog.InfoLevel), Audit: zerolog.New(&f.auditLog),
		},
	}
	change.server(&cfg)
	f.server = NewServer(cfg)
	f.mux = f.server.newMux()
	f.listen()
	return f
}

func (f *fixture) startNode() nodeEngine {
	f.dir = testnode.Form(f, clusdb.FormOptions{
		Cluster: "C1", Node: "N1", Interfaces: []schema.Interface{{Name: "eth0", Prefixes: []netip.Prefix{netip.MustParsePrefix("10.0.0.1/24")}}},
	})
	var err error
	f.db, err = clusdb.Open(clusdb.Options{Dir: f.dir, Logger: zerolog.Nop(), Reserve: 1})
	f.ok(err)
	f.Cleanup(func() { f.ok(f.db.Close()) })
	f.ok(f.db.WaitReady(f.Context()))
	readers, err := sd.ParseSID(usersSID)
	f.ok(err)
	access, err := sd.SetAccount(sd.DefaultCluster(), readers, sd.ClusterRead, sd.Allow).Marshal()
	f.ok(err)
	f.ok(f.db.Update(f.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return errors.Join( // long leases, so that a slow machine does not expire them
			tx.SetDWord(registry.Root, schema.ValSameSubnetDelay, 2000), tx.SetDWord(registry.Root, schema.ValSameSubnetThreshold, 30),
			tx.SetValue(registry.Root, schema.ValSecurity, registry.TypeBinary, access))
	}))
	f.monitor = fakemon.New(nil, nil)
	eng, err := engine.New(engine.Config{DB: f.db, Monitor: f.monitor, NodeID: f.db.NodeID(), Logger: zerolog.Nop(), Record: f.record})
	f.ok(err)
	var wg sync.WaitGroup
	wg.Go(func() { _ = eng.Run(f.Context()) }) // it ends with the context
	f.Cleanup(func() {
		wg.Wait()
		f.ok(f.monitor.Stop(context.Background()))
	})
	return nodeEngine{eng}
}

func (f *fixture) listen() {
	data, err := tlscert.Extend(nil, []string{"127.0.0.1"}, time.Now())
	f.ok(err)
	cert, err := tlscert.ParseShared(data)
	f.ok(err)
	roots := x509.NewCertPool()
	roots.AddCert(cert.Leaf)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	f.ok(err)
	f.url, f.tls = "https://"+l.Addr().String(), &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	var wg sync.WaitGroup
	wg.Go(func() {
		if failed := f.server.ServeTLS(f.Context(), l, func() *tls.Certificate { return cert }); failed != nil {
			f.Error(failed)
		}
	})
	f.Cleanup(func() {
		f.tls.CloseIdleConnections()
		f.server.Shutdown(context.Background())
		wg.Wait()
	})
}

func (f *fixture) ok(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// user is a client. Without a name it has only its cookies.
type user struct {
	*fixture
	name   string
	client *http.Client
	header http.Header
}

func (f *fixture) as(name string) *user {
	jar, err := cookiejar.New(nil)
	f.ok(err)
	return &user{f, name, &http.Client{Transport: f.tls, Jar: jar}, http.Header{"Content-Type": {"application/json"}}}
}

// browser returns a client that has logged in as the console does.
func (f *fixture) browser(name string) *user {
	f.Helper()
	u := f.as("")
	u.header.Set(scriptHeader, "test")
	u.want(200, "POST /session", `{"user":"`+name+`","password":"`+password+`"}`)
	return u
}

func (u *user) open(request, body string) *http.Response {
	u.Helper()
	method, path, _ := strings.Cut(request, " ")
	r, err := http.NewRequestWithContext(u.Context(), method, u.url+prefix+path, strings.NewReader(body))
	u.ok(err)
	if r.Header = u.header.Clone(); u.name != "" {
		r.SetBasicAuth(u.name, password)
	}
	response, err := u.client.Do(r)
	u.ok(err)
	return response
}

var wildcard = regexp.MustCompile(`\{\w+\}`)

// do sends a request such as "GET /groups", and checks the exchange against the document.
func (u *user) do(request, body string) (*http.Response, string) {
	u.Helper()
	response := u.open(request, body)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	u.ok(err)
	r := response.Request
	_, pattern := u.mux.Handler(r)
	method, path, known := strings.Cut(pattern, " "+prefix)
	if !known {
		u.check("Error", data)
		return response, string(data)
	}
	item := u.doc.Paths.Value(path)
	route := &routers.Route{Spec: u.doc, Path: path, PathItem: item, Method: method, Operation: item.GetOperation(method)}
	in := &openapi3filter.RequestValidationInput{
		Request: r, Route: route, PathParams: map[string]string{},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
	for _, name := range wildcard.FindAllString(path, -1) {
		in.PathParams[strings.Trim(name, "{}")] = "any"
	}
	if response.StatusCode < 300 {
		u.served[route.Operation.OperationID] = true
		if route.Operation.Responses.Status(response.StatusCode) == nil {
			u.Errorf("%s: the document lacks the status %d", request, response.StatusCode)
		}
		if r.Body = io.NopCloser(strings.NewReader(body)); strings.HasPrefix(body, "{") {
			u.ok(about(openapi3filter.ValidateRequest(u.Context(), in), "%s", request))
		}
	}
	out := &openapi3filter.ResponseValidationInput{RequestValidationInput: in, Status: response.StatusCode, Header: response.Header}
	if response.Header.Get("Content-Type") != "application/yaml" { // the library would parse it
		u.ok(about(openapi3filter.ValidateResponse(u.Context(), out.SetBodyBytes(data)), "%s", request))
	}
	return response, string(data)
}

// check validates JSON against a schema of the document.
func (f *fixture) check(name string, data []byte) {
	f.Helper()
	var v any
	f.ok(json.Unmarshal(data, &v))
	f.ok(f.doc.Components.Schemas[name].Value.VisitJSON(v))
}

// want expects a status, or any success for 2, and texts in the body. It returns the body.
func (u *user) want(status int, request, body string, texts ...string) string {
	u.Helper()
	response, got := u.do(request, body)
	if response.StatusCode != status && response.StatusCode/100 != status {
		u.Fatalf("%s: status %d, want %d: %s", request, response.StatusCode, status, got)
	}
	for _, text := range texts {
		if !strings.Contains(got, text) {
			u.Errorf("%s: no %s in %s", request, text, got)
		}
	}
	return got
}

// await repeats a request until its answer has a text.
func (u *user) await(request, text string) {
	u.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(10 * time.Millisecond) {
		got := u.want(200, request, "")
		if strings.Contains(got, text) {
			return
		}
		if time.Now().After(end) {
			u.Fatalf("%s: no %s in %s", request, text, got)
		}
	}
}

// events is an open event stream.
type events struct {
	*fixture
	lines *bufio.Reader
	close func()
}

func (u *user) events() *events {
	u.Helper()
	response := u.open("GET /events", "")
	if kind := response.Header.Get("Content-Type"); response.StatusCode != http.StatusOK || kind != "text/event-stream" {
		u.Fatalf("status %d, %s", response.StatusCode, kind)
	}
	u.served["streamEvents"] = true
	e := &events{u.fixture, bufio.NewReader(response.Body), func() { response.Body.Close() }}
	u.Cleanup(e.close)
	return e
}

// next returns the next event without checking it.
func (e *events) next() (name, data string) {
	e.Helper()
	defer time.AfterFunc(patience, e.close).Stop()
	var lines [3]string
	for i := range lines {
		var err error
		lines[i], err = e.lines.ReadString('\n')
		e.ok(err)
	}
	return strings.TrimSpace(strings.TrimPrefix(lines[0], "event:")), strings.TrimPrefix(lines[1], "data:")
}

// until checks events until one of a name has a text, and returns its data.
func (e *events) until(name, text string) string {
	e.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		got, data := e.next()
		if got != "ping" {
			e.check(strings.ToUpper(got[:1])+got[1:], []byte(data))
		}
		if got == name && strings.Contains(data, text) {
			return data
		}
	}
	e.Fatalf("no event %s with %s", name, text)
	return ""
}

// shop is a role whose resource app depends on the resource db.
const shop = `{"name":"Shop","online":true,"common":{"Priority":"high"},"preferredOwners":["n1"],"resources":[
	{"name":"app","type":"generic application","private":{"CommandLine":"/bin/app"},"dependencies":[["db"]],"common":{"RestartAction":0}},
	{"name":"db","type":"Generic Application","private":{"CommandLine":"/bin/db"}}]}`
