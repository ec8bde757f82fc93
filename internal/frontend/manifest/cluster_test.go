package manifest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// node is a one-node cluster in this process. It has a database but runs no resources.
type node struct {
	msrpc.Handler
	db     *clusdb.DB
	config client.Config
	calls  atomic.Int64
	noBulk atomic.Bool // refuse the cluster's control codes, as other servers do with clusd's
}

func (n *node) Serve(c *msrpc.Call) (err error) {
	const clusterControl = 106
	n.calls.Add(1)
	if c.Opnum != clusterControl || !n.noBulk.Load() {
		return n.Handler.Serve(c)
	}
	var in wire.ClusterControlIn
	if _, err = ndr.Decode(c.Stub, c.Format, &in); err != nil || in.ControlCode == control.ListUnstored.Code {
		return n.Handler.Serve(c) // the registries of other servers have no such values
	}
	c.Reply, err = ndr.Append(c.Reply, c.ReplyFormat(), &wire.ClusterControlOut{Status: uint32(win32.ErrInvalidFunction)})
	return err
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startNode(t *testing.T) *node {
	t.Helper()
	return startNodeWith(t, admin.NoEngine{})
}

func startNodeWith(t *testing.T, engine admin.Engine) *node {
	t.Helper()
	db := testnode.OpenNode(t, clusdb.FormOptions{Cluster: "DEMO", Node: "NODE1", Version: schema.Personas()[schema.DefaultPersona]})
	return serveNode(t, db, engine)
}

func serveNode(t *testing.T, db *clusdb.DB, engine admin.Engine) *node {
	t.Helper()
	interfaces, err := opnums.New(opnums.Config{DB: db, Engine: engine, NodeName: "NODE1", Logger: zerolog.Nop(), Audit: zerolog.Nop()})
	succeed(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(t, err)
	api := interfaces[0]
	n := &node{Handler: api.Handler, db: db, config: client.Config{Nodes: []string{listener.Addr().String()}, User: "admin", Password: "Manifest-1-Manifest"}}
	api.Handler = n
	users, err := auth.CreateUsers(filepath.Join(t.TempDir(), "users.json"))
	succeed(t, err)
	_, err = users.Add(n.config.User, n.config.Password, []string{"S-1-5-32-544"})
	succeed(t, err)
	var endpoints msrpc.Registry
	endpoints.Add(msrpc.Endpoint{Interface: api.ID, Major: api.Major, Port: uint16(listener.Addr().(*net.TCPAddr).Port)})
	server, err := msrpc.NewServer(msrpc.Config{
		Interfaces: []*msrpc.Interface{api, msrpc.NewEndpointMapper(&endpoints)},
		Mechanisms: map[uint8]auth.Mechanism{auth.TypeNTLM: auth.NewNTLM(users, auth.Target{NetBIOSName: "NODE1"})},
	})
	succeed(t, err)
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(context.Background(), listener) }()
	t.Cleanup(func() {
		succeed(t, server.Shutdown(context.Background()))
		<-ended
	})
	return n
}

func (n *node) connect(ctx context.Context, _ int, fn func(c *client.Client) error) error {
	c, err := client.Dial(ctx, n.config)
	if err != nil {
		return err
	}
	return errors.Join(fn(c), c.Close())
}

func (n *node) plan(t *testing.T, text string) (steps []Step, err error) {
	t.Helper()
	m, err := parse(text)
	succeed(t, err)
	err = n.connect(t.Context(), 0, func(c *client.Client) (failed error) {
		steps, failed = Plan(c, m)
		return failed
	})
	return steps, err
}

// apply applies a file, and checks that a second apply would have nothing to do.
func (n *node) apply(t *testing.T, text string) {
	t.Helper()
	steps, err := n.plan(t, text)
	succeed(t, err)
	succeed(t, (&Applier{Connect: n.connect, RetryTimeout: time.Second, Progress: io.Discard}).Apply(t.Context(), steps))
	if steps, err = n.plan(t, text); err != nil || len(steps) > 0 {
		t.Fatalf("the second plan has %d steps: %v\n%+v", len(steps), err, steps)
	}
}

func (n *node) export(t *testing.T) (text string) {
	t.Helper()
	succeed(t, n.connect(t.Context(), 0, func(c *client.Client) error {
		m, err := Export(c, nil)
		if err == nil {
			text, err = m.Text()
		}
		return err
	}))
	return text
}

const everything = `
groups:
- {name: "A {1}]", type: 111, properties: {Priority: 1000, "x:list": "a,b"}, preferredOwners: [NODE1], dependsOn: [B], dependsOnSet: T, state: offline, resources: [
    {name: "a]", type: Generic Application, properties: {"CommandLine:string": /bin/a, RestartDelay: 10}, checkpoints: [/a, /b]},
    {name: b, type: Generic Service, dependsOn: [["a]", c], d]}, {name: c, type: Generic Service}, {name: d, type: Generic Service}]}
- {name: B, state: offline}
- {name: C, state: offline}
groupSets:
- {name: S, groups: [B], dependsOn: [T], properties: {IsGlobal: 1}}
- {name: T, groups: [C], properties: {IsGlobal: 1}}
`

// An export equals the applied file, whether or not the server has the bulk control codes.
func TestRoundTrip(t *testing.T) {
	for _, noBulk := range []bool{false, true} {
		n := startNode(t)
		n.noBulk.Store(noBulk)
		n.apply(t, everything)
		if got, want := n.export(t), canonical(t, everything); got != want {
			t.Errorf("noBulk=%v: exported\n%swant\n%s", noBulk, got, want)
		}
	}
}

// The steps never pass through a start order that the server refuses.
func TestReverseStartOrder(t *testing.T) {
	n := startNode(t)
	n.apply(t, everything)
	n.apply(t, `
groups: [{name: B, dependsOn: ["A {1}]"]}, {name: "A {1}]", dependsOn: [], dependsOnSet: ""}]
groupSets: [{name: T, dependsOn: [S], properties: {IsGlobal: 0}}, {name: S, dependsOn: [], properties: {IsGlobal: default}}]`)
	n.apply(t, "groupSets: [{name: S, groups: [C]}, {name: T, groups: [B]}]")
	for text, want := range map[string]string{
		"groups: [{name: C, dependsOn: [B]}]":                         "it would never start",
		"groupSets: [{name: T, properties: {IsGlobal: 1}}]":           "it would never start",
		"groupSets: [{name: U, dependsOn: [V]}]":                      `there is no group set "V"`,
		"groups: [{name: B, type: 111}]":                              "its type is 9999, not 111",
		"groups: [{name: B, properties: {Priority: 1, priority: 2}}]": "property Priority is set twice",

		"groups: [{name: B, resources: [{name: e, type: Generic Service, checkpoints: [/a/b]}]}]": `overlaps "/a" of resource "a]"`,
		"groups: [{name: B, resources: [{name: e, type: Generic Service, dependsOn: [c]}]}]":      `group "B" has no such resource`,
		"groups: [{name: B, properties: {Password:dword: hunter2}}]":                              "Password takes a value of type dword",
	} {
		if _, err := n.plan(t, text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

// Planning and exporting need no call for each group. The groups here fill several listings.
func TestCallsDoNotGrow(t *testing.T) {
	t.Parallel()
	const groups, maxCalls = 60, 40
	n := startNode(t)
	text := "groups:\n"
	for i := range groups {
		text += fmt.Sprintf("- {name: G%d, properties: {Description: %s}, resources: [{name: a%[1]d, type: Generic Service}, "+
			"{name: b%[1]d, type: Generic Service, dependsOn: a%[1]d, properties: {RestartDelay: 1}}]}\n", i, strings.Repeat("x", 10_000))
	}
	count := func(what string, run func()) {
		t.Helper()
		before := n.calls.Load()
		if run(); n.calls.Load()-before > maxCalls {
			t.Errorf("%s made %d calls", what, n.calls.Load()-before)
		}
	}
	plan := func() {
		_, err := n.plan(t, text)
		succeed(t, err)
	}
	count("the first plan", plan)
	n.apply(t, text)
	count("the second plan", plan)
	count("export", func() {
		if got := strings.Count(n.export(t), "dependsOn"); got != groups {
			t.Errorf("exported %d dependencies", got)
		}
	})
}

// Batches create the same objects as single steps, with far fewer calls. Nothing is left of a group
// that the server refuses.
func TestBatches(t *testing.T) {
	t.Parallel()
	const groups = 80
	text := "groups:\n"
	for i := range groups {
		text += fmt.Sprintf("- {name: G%d, type: %d, properties: {Priority: low}, preferredOwners: [NODE1], "+
			"resources: [{name: a%[1]d, type: generic service, dependsOn: [b%[1]d]}, "+
			"{name: b%[1]d, type: Generic Service, properties: {RestartDelay: 1, ServiceName: b%[1]d}}]}\n", i, i%2*111)
	}
	batched, single := startNode(t), startNode(t)
	single.noBulk.Store(true)
	batched.apply(t, text)
	if calls := batched.calls.Load(); calls > groups {
		t.Errorf("%d calls for %d groups", calls, groups)
	}
	single.apply(t, text)
	if got, want := batched.export(t), single.export(t); got != want {
		t.Errorf("batches created\n%s\nsingle steps created\n%s", got, want)
	}

	n := startNode(t)
	n.config.Reasons = true
	steps, err := n.plan(t, text)
	succeed(t, err)
	n.apply(t, "groups: [{name: Other, resources: [{name: a7, type: Generic Service}]}]")
	err = (&Applier{Connect: n.connect, RetryTimeout: time.Second, Progress: io.Discard}).Apply(t.Context(), steps)
	if !client.Exists(err) || !strings.Contains(err.Error(), `resource "a7"`) {
		t.Errorf("got %v", err)
	}
	if got := n.export(t); strings.Contains(got, "name: G7\n") || strings.Contains(got, "name: b7\n") || !strings.Contains(got, "name: a7\n") {
		t.Errorf("a part of the refused group exists:\n%s", got)
	}
}

func TestBulkRefusesBadInput(t *testing.T) {
	succeed(t, startNode(t).connect(t.Context(), 0, func(c *client.Client) error {
		group, resource := bulk.Object{Ref: bulk.Ref{Class: bulk.ClassGroup, Name: "G"}}, bulk.Ref{Class: bulk.ClassResource, Name: "r"}
		invalid := bulk.Object{Ref: resource, Group: "G", Type: "Generic Service", Properties: []bulk.Property{{Name: "Colour", Syntax: proplist.SyntaxDWord}}}
		for code, requests := range map[uint32][]any{
			control.ListObjects.Code:   {"text", bulk.ListRequest{Groups: make([]string, bulk.MaxObjects+1)}},
			control.CreateObjects.Code: {"text", bulk.CreateRequest{Objects: []bulk.Object{{Ref: resource}}}, bulk.CreateRequest{Objects: []bulk.Object{group, invalid}}},
			control.CheckObjects.Code:  {"text", bulk.CheckRequest{Objects: make([]bulk.Object, 1)}, bulk.CheckRequest{StartOrder: make([]bulk.Order, 1)}},
		} {
			for _, request := range requests {
				if err := ops.Call(c, control.JSON[any, any]{Code: code}, request, new(any)); !errors.Is(err, win32.ErrInvalidParameter) {
					t.Errorf("%#x with %.40v: got %v", code, request, err)
				}
			}
		}
		return nil
	}))
}
