package opnums

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const (
	testCluster = "DEMO"
	testNode    = "NODE1"
)

// formats returns the stub formats by name.
func formats() map[string]ndr.Format {
	return map[string]ndr.Format{
		"NDR":   {Syntax: ndr.NDR20, Version: 3},
		"NDR64": {Syntax: ndr.NDR64, Version: 3},
		"big":   {Syntax: ndr.NDR20, Version: 3, BigEndian: true},
	}
}

func administrator() *auth.Identity {
	return &auth.Identity{User: "admin", Domain: "DEMO", SID: "S-1-5-21-1-2-3-1000", Groups: []string{auth.SIDAdministrators}}
}

func nobody() *auth.Identity {
	return &auth.Identity{User: "guest", SID: "S-1-5-21-1-2-3-2000", Groups: []string{auth.SIDAuthenticatedUsers}}
}

// reader returns an identity that has Read access if the cluster's descriptor grants it.
func reader() *auth.Identity {
	return &auth.Identity{User: "reader", SID: "S-1-5-21-1-2-3-4000", Groups: []string{auth.SIDAuthenticatedUsers}}
}

func backupOperator() *auth.Identity {
	return &auth.Identity{User: "backup", SID: "S-1-5-21-1-2-3-3000", Groups: []string{"S-1-5-32-551"}}
}

// unhex decodes a hex dump, ignoring white space.
func unhex(tb testing.TB, s string) []byte {
	tb.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

// server is an RPC interface with its own database.
type server struct {
	db    *clusdb.DB
	iface *msrpc.Interface
	dir   string // of the database
}

func newServer(tb testing.TB) *server {
	tb.Helper()
	form := clusdb.FormOptions{Cluster: testCluster, Node: testNode, Version: schema.Personas()[schema.DefaultPersona]}
	o := clusdb.Options{Dir: testnode.Form(tb, form), Logger: zerolog.Nop()}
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
	ifaces, err := New(Config{DB: db, NodeName: testNode, Logger: zerolog.Nop()})
	if err != nil {
		tb.Fatal(err)
	}
	return &server{db, ifaces[0], o.Dir}
}

// client is one association of one identity; stubs go straight to the dispatcher.
type client struct {
	*server
	assoc  *msrpc.Assoc
	id     *auth.Identity
	format ndr.Format
	object uuid.UUID // of its requests
}

func (s *server) client(id *auth.Identity) *client {
	return &client{server: s, assoc: new(msrpc.Assoc), id: id, format: formats()["NDR"]}
}

// raw dispatches a stub, as the server does.
func (c *client) raw(ctx context.Context, opnum uint16, stub []byte) ([]byte, error) {
	rpc := &msrpc.Call{
		Opnum: opnum, Format: c.format, Stub: stub, Interface: c.iface, Identity: c.id, Object: c.object,
		Level: auth.LevelPrivacy, Assoc: c.assoc, Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 4000},
	}
	rpc.SetContext(ctx)
	rpc.Inline = !c.iface.Handler.Blocks(opnum)
	err := c.iface.Handler.Serve(rpc)
	if rpc.Inline && errors.Is(err, msrpc.ErrBlocks) {
		rpc.Inline = false
		err = c.iface.Handler.Serve(rpc)
	}
	return rpc.Reply, err
}

// invoke calls a method with its wire structs. It checks that the response is well formed by
// encoding it again, which also reveals bytes that decoding ignores. The error is the fault, or
// describes the malformed response.
func invoke[In, Out any](c *client, opnum uint16, in In) (*Out, error) {
	stub, err := ndr.Append(nil, c.format, &in)
	if err != nil {
		return nil, err
	}
	reply, err := c.raw(context.Background(), opnum, stub)
	if err != nil {
		return nil, err
	}
	f := c.format
	f.BigEndian = false
	out := new(Out)
	n, err := ndr.Decode(reply, f, out)
	if err != nil || n != len(reply) {
		return nil, fmt.Errorf("answer % x: read %d of %d bytes: %w", reply, n, len(reply), err)
	}
	if again, err := ndr.Append(nil, f, out); err != nil || !bytes.Equal(again, reply) {
		return nil, fmt.Errorf("answer % x became % x: %w", reply, again, err)
	}
	return out, nil
}

// must is like invoke, for calls that must not fault.
func must[Out, In any](tb testing.TB, c *client, opnum uint16, in In) *Out {
	tb.Helper()
	out, err := invoke[In, Out](c, opnum, in)
	if err != nil {
		tb.Fatalf("opnum %d: %v", opnum, err)
	}
	return out
}

// wantStatus compares the status of an answer.
func wantStatus(tb testing.TB, what string, got uint32, want win32.Status) {
	tb.Helper()
	if win32.Status(got) != want {
		tb.Errorf("%s: got %v, want %v", what, win32.Status(got), want)
	}
}

// wantFault checks that a call is faulted.
func wantFault(tb testing.TB, what string, err error, want msrpc.Fault) {
	tb.Helper()
	var f msrpc.Fault
	if !errors.As(err, &f) || f != want {
		tb.Errorf("%s: got %v, want %v", what, err, want)
	}
}

// someObjects returns one object of each class that has handles.
func (s *server) someObjects(tb testing.TB) []object {
	tb.Helper()
	c := s.client(administrator())
	set := must[wire.CreateGroupSetOut](tb, c, 163, wire.CreateGroupSetIn{GroupSetName: "A set"})
	wantStatus(tb, "create a group set", set.Status, 0)
	var list []object
	err := s.db.View(context.Background(), func(tx *registry.Tx) error {
		for _, class := range []schema.Class{
			schema.ClassNode, schema.ClassGroup, schema.ClassResource, schema.ClassNetwork, schema.ClassNetInterface, schema.ClassGroupSet,
		} {
			all, err := schema.Objects(tx, class)
			if err != nil {
				return err
			}
			list = append(list, object{admin.LevelAll, class, all[0].Key, all[0].ID})
		}
		return nil
	})
	if err != nil {
		tb.Fatal(err)
	}
	return list
}
