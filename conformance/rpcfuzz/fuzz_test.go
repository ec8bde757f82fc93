//go:build system || long

package rpcfuzz

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Requests that would legitimately break up the cluster. ApiEvictNode only gets handles that it
// must reject, and the shutdown control code is never sent.
var (
	ends     = "ApiEvictNode"
	shutdown = []byte{0x4d, 0, 0, 7}
)

// slow is the duration above which a call is logged.
const slow = 5 * time.Second

// events lists the calls that block until an event occurs.
var events = []string{"ApiGetNotify", "ApiGetNotifyV2", "ApiGetNotifyAsync", "ApiGetBatchNotification"}

// waits reports whether a call may block: until the next event, or until a group is online, which
// may depend on another group.
func waits(api string, stub []byte) bool {
	const flagsAt, synchronous = 20, 2 // after the handle
	return slices.Contains(events, api) || api == "ApiOnlineGroupEx" && len(stub) > flagsAt && stub[flagsAt]&synchronous != 0
}

// method identifies a method in one version of the interface.
type method struct {
	version uint16
	api     string
}

// methods returns the methods that must respond at least once. It omits ApiEvictNode in version 2,
// where every node handle would evict the node and any other handle causes a fault.
func methods() map[method]bool {
	all := map[method]bool{}
	for _, m := range wire.Methods() {
		for _, version := range m.Versions() {
			if (m.API != ends || version == 3) && !slices.Contains(events, m.API) {
				all[method{version, m.API}] = true
			}
		}
	}
	return all
}

// client is one connection of the fuzzer.
type client struct {
	*msrpc.Client
	gen    *generator
	format ndr.Format
	last   string // the method that was called last
	done   map[string]int
	silent map[method]bool // methods that have not responded yet on any connection
}

// openers lists the methods that give a client its initial handles, with the object type that
// CreateEnum reports for each, or 0 if CreateEnum does not list that type.
var openers = map[string]uint32{
	"ApiOpenCluster": 0, "ApiCreateNotify": 0, "ApiCreateGroup": 0, "ApiCreateGroupSet": 0, "ApiOpenGroupSet": 0,
	"ApiOpenNode": 1, "ApiOpenNodeEx": 1, "ApiOpenResource": 4, "ApiOpenGroup": 8, "ApiOpenNetwork": 0x10, "ApiOpenNetInterface": 0x20,
}

// dial logs on to a node with one version of the interface, and opens the objects to use in calls.
func dial(t *testing.T, host string, version uint16, gen *generator) *client {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	iface := msrpc.SyntaxID{ID: *uuid.MustParse("b97db8b2-4c63-11cf-bff6-08002be23f2f"), Major: version}
	port, err := msrpc.MapEndpoint(ctx, host, iface)
	if err != nil {
		t.Fatalf("%s: %v", host, err)
	}
	name, _, _ := net.SplitHostPort(host)
	rpc, err := msrpc.Dial(ctx, net.JoinHostPort(name, strconv.Itoa(int(port))))
	if err != nil {
		t.Fatal(err)
	}
	syntaxes := map[ndr.Syntax]msrpc.SyntaxID{ndr.NDR20: msrpc.SyntaxNDR, ndr.NDR64: msrpc.SyntaxNDR64}
	c := &client{Client: rpc, gen: gen, format: ndr.Format{Version: version, Syntax: ndr.NDR20}, done: map[string]int{}}
	if gen.IntN(2) == 0 {
		c.format.Syntax = ndr.NDR64
	}
	if _, err := rpc.Bind(&msrpc.Bind{
		Contexts: []msrpc.Context{{Abstract: iface, Transfer: []msrpc.SyntaxID{syntaxes[c.format.Syntax]}}},
		Auth:     auth.NewNTLMClient(user, "", password), AuthType: auth.TypeNTLM, Level: auth.LevelPrivacy, Flags: msrpc.PFCConcMpx,
	}); err != nil {
		t.Fatal(err)
	}
	gen.handles = map[reflect.Type][]ndr.Handle{}
	root := new(wire.GetRootKeyOut)
	c.must(t, 28, &wire.GetRootKeyIn{DesiredAccess: 0x2000000}, root)
	key := new(wire.CreateKeyOut)
	c.must(t, 29, &wire.CreateKeyIn{Key: root.Key, SubKey: "Fuzz", DesiredAccess: 0xf003f}, key)
	gen.keep(reflect.ValueOf(wire.CreateKeyIn{}), reflect.ValueOf(*key))
	there := new(wire.CreateEnumOut) // earlier connections may have renamed the objects
	c.must(t, 7, &wire.CreateEnumIn{Type: 0x3d}, there)
	for _, m := range wire.Methods() {
		kind, ok := openers[m.API]
		if !ok || !slices.Contains(m.Versions(), version) {
			continue
		}
		for _, e := range append(there.Enum.Entries, wire.EnumEntry{Name: "Fuzz 1"}) {
			if e.Type != kind {
				continue
			}
			in := reflect.New(reflect.TypeOf(m.In))
			if f := in.Elem(); f.NumField() > 0 && f.Field(0).Kind() == reflect.String {
				f.Field(0).SetString(e.Name)
			}
			c.call(t, &m, in.Interface(), nil)
		}
	}
	return c
}

// must is a call that has to succeed.
func (c *client) must(t *testing.T, opnum uint16, in, out any) {
	t.Helper()
	stub, err := ndr.Append(nil, c.format, in)
	if err == nil {
		stub, err = c.exchange(opnum, stub)
	}
	if err == nil {
		_, err = ndr.Decode(stub, c.format, out)
	}
	if err != nil || reflect.ValueOf(out).Elem().FieldByName("Status").Uint() != 0 {
		t.Fatalf("opnum %d: %v, %+v", opnum, err, out)
	}
}

// exchange sends a request and waits for its response, skipping late responses to earlier calls.
func (c *client) exchange(opnum uint16, stub []byte) ([]byte, error) {
	if err := c.Conn().SetDeadline(time.Now().Add(timeout)); err != nil {
		return nil, err
	}
	c.CallID++
	if err := c.SendRequest(c.CallID, 0, opnum, nil, stub); err != nil {
		return nil, err
	}
	for {
		id, out, err := c.ReceiveResponse()
		if f := msrpc.Fault(0); id == c.CallID || err != nil && !errors.As(err, &f) {
			return out, err
		}
	}
}

// call sends a request, possibly corrupted, and checks that it gets a well-formed response.
func (c *client) call(t *testing.T, m *wire.Method, in any, corrupt func([]byte) []byte) {
	t.Helper()
	stub, err := ndr.Append(nil, c.format, in)
	if err != nil {
		c.done["not to be encoded"]++
		return
	}
	if corrupt != nil {
		stub = corrupt(stub)
	}
	if bytes.Contains(stub, shutdown) {
		return
	}
	if waits(m.API, stub) {
		c.CallID++
		if err = c.SendRequest(c.CallID, 0, m.Opnum, nil, stub); err != nil {
			t.Fatalf("%s, after %s: %v", m.API, c.last, err)
		}
		return
	}
	began := time.Now()
	answer, err := c.exchange(m.Opnum, stub)
	if took := time.Since(began); took > slow {
		t.Logf("%s took %s: %.300s", m.API, took, fmt.Sprintf("%+v", in))
	}
	if f := msrpc.Fault(0); errors.As(err, &f) {
		c.last = m.API
		c.done[f.Error()]++
		return
	}
	if err != nil {
		t.Fatalf("%s, after %s: %v\nrequest %.300s", m.API, c.last, err, fmt.Sprintf("%+v", in))
	}
	out := reflect.New(reflect.TypeOf(m.Out))
	if n, err := ndr.Decode(answer, c.format, out.Interface()); err != nil || n != len(answer) {
		t.Errorf("%s: answer % x: read %d bytes: %v\nrequest %.300s", m.API, answer[:min(len(answer), 200)], n, err, fmt.Sprintf("%+v", in))
	}
	delete(c.silent, method{c.format.Version, m.API})
	c.gen.keep(reflect.ValueOf(in).Elem(), out.Elem())
	if strings.HasPrefix(m.API, "ApiClose") {
		c.gen.forget(reflect.ValueOf(in).Elem())
	}
	if c.last = m.API; out.Elem().FieldByName("Status").Uint() == 0 {
		c.done["granted"]++
		if m.API == ends {
			t.Errorf("a node was evicted through a handle without that right: %+v", in)
		}
	} else {
		c.done["refused"]++
	}
}

// TestFuzzRPC makes a fixed number of calls that its seed determines.
func TestFuzzRPC(t *testing.T) { fuzz(t, 1, 13, 0) }

// fuzz makes at least the given number of connections, for at least the duration long. They use
// successive seeds, and RPC_FUZZ_SEED overrides the first. It returns the methods that have never
// answered.
func fuzz(t *testing.T, seed uint64, connections int, long time.Duration) (silent map[method]bool) {
	t.Helper()
	const perConnection, check = 500, 13 // a check exports three registries, which is slow
	if text := os.Getenv("RPC_FUZZ_SEED"); text != "" {
		var err error
		if seed, err = strconv.ParseUint(text, 10, 64); err != nil {
			t.Fatal(err)
		}
	}
	c, began, silent := start(t), time.Now(), methods()
	for i := 0; i < connections || time.Since(began) < long; i++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			gen := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			version := uint16(2 + seed%2)
			client := dial(t, c.Nodes[i%nodes].Host(), version, gen)
			defer func() { _ = client.Close() }()
			client.silent = silent
			for range perConnection {
				m := pick(gen, wire.Methods())
				if !slices.Contains(m.Versions(), version) {
					continue
				}
				in := reflect.New(reflect.TypeOf(m.In))
				gen.fill(in.Elem())
				if node, ok := in.Interface().(*wire.EvictNodeIn); ok {
					node.Node = gen.unevictable()
				}
				client.call(t, &m, in.Interface(), gen.corrupt)
			}
			t.Log("version", version, client.done)
			if least := perConnection / 20; client.done["granted"] < least || client.done["refused"] < least {
				t.Error("too few calls reached a method")
			}
		})
		if t.Failed() || i%check == check-1 {
			c.checkHealth(t)
		}
		if t.Failed() {
			t.FailNow()
		}
		seed++
	}
	c.checkHealth(t)
	return silent
}
