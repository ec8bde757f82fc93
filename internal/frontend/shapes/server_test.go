package shapes

import (
	"context"
	"encoding/csv"
	"net"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums"
	"clusd/opnums/admin"
	"clusd/opnums/client"
)

const (
	password = "Shapes-1-Shapes"
	canary   = "canary" // is in each name and value of the test's site
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func text(t *testing.T, r *Report) string {
	t.Helper()
	var b strings.Builder
	must(t, r.Write(&b))
	return b.String()
}

func connect(t *testing.T, s Server) *client.Client {
	t.Helper()
	c, err := client.Dial(t.Context(), client.Config{Nodes: []string{s.Host}, User: s.User, Password: s.Password})
	must(t, err)
	return c
}

const groupTypeUnknown = 9999

// populate creates a group set, and a group with a resource of each of Microsoft's types.
func populate(t *testing.T, c *client.Client, prefix string) {
	t.Helper()
	must(t, c.CreateGroupSet(prefix+" set"))
	must(t, c.CreateGroup(prefix+" group", groupTypeUnknown))
	for _, name := range windowsTypes {
		must(t, c.CreateResource(prefix+" group", prefix+" "+name, name))
	}
}

func formatTable(t *testing.T, all []shape) string {
	t.Helper()
	rows := [][]string{strings.Split(columns, ",")}
	for _, s := range all {
		var properties []string
		for _, p := range s.properties {
			properties = append(properties, strings.TrimSuffix(p.name+":"+p.format, ":"))
		}
		rows = append(rows, []string{s.subject, s.call, s.result, s.form, s.empty, s.tail, strings.Join(properties, "|")})
	}
	var b strings.Builder
	must(t, csv.NewWriter(&b).WriteAll(rows))
	return b.String()
}

// site is a one-node cluster in this process, which records what it receives and audits.
type site struct {
	msrpc.Handler
	db            *clusdb.DB
	admin, reader Server
	readerSID     string

	mu       sync.Mutex
	requests []msrpc.Call // with the opnum and the stub
	audit    []string
	before   func(c *msrpc.Call) error // if set, an error from it replaces the answer
}

func (s *site) Serve(c *msrpc.Call) error {
	s.mu.Lock()
	s.requests = append(s.requests, msrpc.Call{Opnum: c.Opnum, Format: c.Format, Stub: append([]byte(nil), c.Stub...)})
	before := s.before
	s.mu.Unlock()
	if before != nil {
		if err := before(c); err != nil {
			return err
		}
	}
	return s.Handler.Serve(c)
}

// Blocks makes each request reach Serve exactly once.
func (s *site) Blocks(uint16) bool { return true }

// Write receives a line of the audit log.
func (s *site) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.audit = append(s.audit, string(line))
	return len(line), nil
}

func (s *site) intercept(before func(c *msrpc.Call) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = before
}

// observed returns the requests and the lines of the audit log since its last call.
func (s *site) observed() (requests []msrpc.Call, audit []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests, audit, s.requests, s.audit = s.requests, s.audit, nil, nil
	return requests, audit
}

// startSite starts a populated site. Each of wrap may replace the handlers of its interfaces.
func startSite(t *testing.T, wrap ...func([]*msrpc.Interface)) *site {
	t.Helper()
	const node = canary + "node"
	s := &site{db: testnode.OpenNode(t, clusdb.FormOptions{
		Cluster: canary + "cluster", Node: node, AdapterLabel: canary,
		Interfaces: []schema.Interface{{Name: canary + "0", Prefixes: []netip.Prefix{netip.MustParsePrefix("192.0.2.77/24")}}},
	})}
	interfaces, err := opnums.New(opnums.Config{DB: s.db, Engine: admin.NoEngine{}, NodeName: node, Logger: zerolog.Nop(), Audit: zerolog.New(s)})
	must(t, err)
	for _, w := range wrap {
		w(interfaces)
	}
	api := interfaces[0]
	s.Handler, api.Handler = api.Handler, s

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	s.admin = Server{Host: listener.Addr().String(), User: canary + "admin", Password: password}
	s.reader = Server{Host: s.admin.Host, User: canary + "reader", Password: password}
	users, err := auth.CreateUsers(filepath.Join(t.TempDir(), "users.json"))
	must(t, err)
	_, err = users.Add(s.admin.User, password, []string{auth.SIDAdministrators})
	must(t, err)
	reader, err := users.Add(s.reader.User, password, nil)
	must(t, err)
	s.readerSID = reader.SID

	var endpoints msrpc.Registry
	endpoints.Add(msrpc.Endpoint{Interface: api.ID, Major: api.Major, Port: testnode.Port(listener)})
	ntlm := auth.NewNTLM(users, auth.Target{NetBIOSName: node})
	server, err := msrpc.NewServer(msrpc.Config{
		Interfaces: []*msrpc.Interface{api, msrpc.NewEndpointMapper(&endpoints)},
		Mechanisms: map[uint8]auth.Mechanism{auth.TypeNTLM: ntlm, auth.TypeSPNEGO: auth.NewSPNEGO(ntlm)},
	})
	must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(context.Background(), listener) })
	t.Cleanup(func() {
		must(t, server.Shutdown(context.Background()))
		serving.Wait()
	})
	populate(t, connect(t, s.admin), canary)
	return s
}

// shapes returns the shapes that the site has now.
func (s *site) shapes(t *testing.T) []shape {
	t.Helper()
	found, err := read(t.Context(), s.admin)
	must(t, err)
	return found.shapes
}
