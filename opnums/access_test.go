package opnums

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// A node that is not active takes no changes, and answers questions so that the client asks another
// node: what it knows may be behind.
func TestReadOnlyState(t *testing.T) {
	t.Parallel()
	ifaces, err := New(Config{DB: new(clusdb.DB), NodeName: testNode}) // not open: has no lease, and gets none
	if err != nil {
		t.Fatal(err)
	}
	joining := &server{iface: ifaces[0]}
	left := newServer(t)
	if err := left.db.Close(); err != nil {
		t.Fatal(err)
	}
	for s, want := range map[*server][2]win32.Status{
		joining: {win32.ErrClusterNodeNotReady, win32.ErrSharingPaused},
		left:    {win32.ErrClusterNodeShuttingDown, win32.ErrClusterNodeShuttingDown},
	} {
		c := s.client(administrator())
		wantStatus(t, "name", must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}).Status, want[0])
		wantStatus(t, "nodes", must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: admin.EnumNode}).Status, want[0])
		wantStatus(t, "groups", must[wire.CreateEnumOut](t, c, 7, wire.CreateEnumIn{Type: admin.EnumGroup}).Status, want[0])
		wantStatus(t, "open", must[wire.OpenGroupOut](t, c, 41, wire.OpenGroupIn{GroupName: "x"}).Status, want[0])
		wantStatus(t, "create", must[wire.CreateGroupOut](t, c, 42, wire.CreateGroupIn{GroupName: "x"}).Status, want[1])
		wantStatus(t, "version", must[wire.GetClusterVersionOut](t, c, 4, wire.GetClusterVersionIn{}).Status, win32.ErrCallNotImplemented)
	}
}

func TestLevels(t *testing.T) {
	t.Parallel()
	token := func(user string, groups ...string) *sd.Token {
		k, err := sd.NewToken(user, groups...)
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	const user = "S-1-5-21-1-2-3-1000"
	for _, c := range []struct {
		sddl  string
		token *sd.Token
		want  admin.Level
	}{
		{sd.DefaultClusterSDDL, token(user, "S-1-5-32-544"), admin.LevelAll},
		{sd.DefaultClusterSDDL, token("S-1-5-18"), admin.LevelAll},
		{sd.DefaultClusterSDDL, token(user), admin.LevelNone},
		{sd.DefaultClusterSDDL, token(user, "S-1-5-32-551"), admin.LevelBackup},
		{sd.DefaultClusterSDDL, token(""), admin.LevelNone},
		{"D:(A;;CC;;;AU)", token(user), admin.LevelRead},
		{"D:(A;;CC;;;AU)", token(user, "S-1-5-32-551"), admin.LevelBackup},
		{"D:(A;;DC;;;AU)", token(user), admin.LevelNone}, // Change without Read is nothing
		{"D:(A;;GA;;;AU)", token(user), admin.LevelAll},
		{"D:(A;;GR;;;AU)", token(user), admin.LevelRead},
		{"D:(D;;DC;;;AU)(A;;GA;;;AU)", token(user), admin.LevelRead},
		{"D:(A;;GR;;;AU)", token(""), admin.LevelNone},
		{"D:NO_ACCESS_CONTROL", token(""), admin.LevelAll},
	} {
		d, err := sd.ParseSDDL(c.sddl)
		if err != nil {
			t.Fatal(err)
		}
		if got := admin.LevelOf(d, c.token); got != c.want {
			t.Errorf("%s for %v: level %d, want %d", c.sddl, c.token.User, got, c.want)
		}
	}
}

// Version 2 knows only All.
func TestVersion2WantsAll(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;AU)")
	c := s.client(nobody())
	wantStatus(t, "version 3", must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}).Status, 0)
	c.format.Version = 2
	wantStatus(t, "version 2", must[wire.GetClusterNameOut](t, c, 3, wire.GetClusterNameIn{}).Status, win32.ErrAccessDenied)
	_, err := c.raw(t.Context(), 117, []byte{1, 0, 0, 0})
	wantFault(t, "OpenClusterEx in version 2", err, msrpc.FaultOpRange)
}

// A damaged descriptor leaves the cluster to its administrators.
func TestDamagedDescriptor(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	err := s.db.Update(t.Context(), registry.Who{}, func(tx *registry.Tx) error {
		return tx.SetValue(registry.Root, schema.ValSecurity, registry.TypeBinary, []byte{1, 2, 3})
	})
	if err != nil {
		t.Fatal(err)
	}
	wantStatus(t, "administrator", must[wire.OpenClusterOut](t, s.client(administrator()), 0, wire.OpenClusterIn{}).Status, 0)
	wantStatus(t, "nobody", must[wire.OpenClusterExOut](t, s.client(nobody()), 117, wire.OpenClusterExIn{DesiredAccess: 1}).Status, win32.ErrAccessDenied)
}

// Whoever writes the cluster's descriptor to the registry keeps All by it, as by the property:
// however it is written, and however its name is spelled. Without a descriptor, Administrators have
// All.
func TestRegistryKeepsAdministrator(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	const own = "O:BAG:BAD:(A;;CCDC;;;AU)"
	s.setSecurity(t, own)
	adm := s.client(administrator())
	root := rootKey(t, adm)
	guest := *adm // shares the handle of the key
	guest.id = nobody()
	const name = "security DESCRIPTOR"
	for what, write := range map[string]func(c *client, data []byte) uint32{
		"set":   func(c *client, data []byte) uint32 { return set(t, c, root, name, 3, data) },
		"batch": func(c *client, data []byte) uint32 { return execute(t, c, root, setCommand(name, string(data))).Status },
	} {
		for sddl, want := range map[string]win32.Status{"O:BAG:BAD:(A;;CCDC;;;SY)": win32.ErrInvalidParameter, "O:BAG:BAD:(A;;CC;;;AU)": win32.ErrInvalidParameter, own: 0} {
			wantStatus(t, what+" "+sddl, write(&guest, sddlBytes(t, sddl)), want)
		}
		wantStatus(t, what+" what is none", write(&guest, []byte{1, 2}), win32.ErrInvalidSecurityDescr)
		wantStatus(t, what+" nothing", write(&guest, nil), win32.ErrInvalidParameter)
	}
	remove := func(c *client) uint32 {
		return must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: root, ValueName: name}).Status
	}
	removeAll := BatchCommand{Type: BatchDeleteValue, Name: name, Data: sddlBytes(t, own)} // the data says nothing
	wantStatus(t, "delete", remove(&guest), win32.ErrInvalidParameter)
	wantStatus(t, "batch delete", execute(t, &guest, root, removeAll).Status, win32.ErrInvalidParameter)
	if got := query(t, adm, root, name, roomy); !bytes.Equal(got.Data[:got.Required], sddlBytes(t, own)) {
		t.Errorf("after all refusals: % x", got.Data[:got.Required])
	}
	mustSet(t, &guest, mustCreate(t, adm, root, "Elsewhere"), name, 3, []byte{1, 2})
	wantStatus(t, "delete by an administrator", execute(t, adm, root, removeAll).Status, 0)
	wantStatus(t, "delete what is not there", remove(adm), win32.ErrFileNotFound)
}

// A token is made once for each logon, and ends with it.
func TestTokensOfLogons(t *testing.T) {
	t.Parallel()
	var k tokens
	first := administrator()
	a, err := k.of(first)
	if err != nil {
		t.Fatal(err)
	}
	for range 1000 {
		context := new(struct { // as security contexts have it
			keys [1000]byte
			id   auth.Identity
		})
		context.id = *nobody()
		if _, err := k.of(&context.id); err != nil {
			t.Fatal(err)
		}
	}
	left := func() int {
		k.mu.RLock()
		defer k.mu.RUnlock()
		return len(k.m)
	}
	for deadline := time.Now().Add(time.Minute); left() > 1; runtime.GC() {
		if time.Now().After(deadline) {
			t.Fatalf("%d tokens are left", left())
		}
	}
	if b, err := k.of(first); err != nil || a != b {
		t.Errorf("recreated: %v", err)
	}
	if _, err := k.of(&auth.Identity{SID: "no SID"}); err == nil {
		t.Error("a token without a SID")
	}
}

func TestStatusOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err   error
		want  win32.Status
		known bool
	}{
		{nil, 0, true},
		{win32.ErrMoreData, win32.ErrMoreData, true},
		{fmt.Errorf("read: %w", registry.ErrKeyDeleted), win32.ErrKeyDeleted, true},
		{&registry.OpError{Op: 3, Err: registry.ErrKeyDeleted}, win32.ErrKeyDeleted, true},
		{sd.ErrDenied, win32.ErrAccessDenied, true},
		{errors.New("disk on fire"), win32.ErrGenFailure, false},
	} {
		if got, known := statusOf(c.err); got != c.want || known != c.known {
			t.Errorf("%v: %v, %v", c.err, got, known)
		}
		if f, ok := faultOf(c.err); ok {
			t.Errorf("%v: fault %v", c.err, f)
		}
	}
	for err, want := range map[error]msrpc.Fault{
		msrpc.FaultNoMemory:      msrpc.FaultNoMemory,
		context.Canceled:         msrpc.FaultCancel,
		context.DeadlineExceeded: msrpc.FaultCancel,
		errors.Join(clusdb.ErrOutcomeUnknown, clusdb.ErrClosed): msrpc.FaultCancel,
	} {
		if f, ok := faultOf(err); !ok || f != want {
			t.Errorf("%v: fault %v", err, f)
		}
	}
	if s := win32.ErrAccessDenied.Error(); s != "ERROR_ACCESS_DENIED (5)" {
		t.Error(s)
	}
	if s := win32.Status(7).Error(); s != "Win32 error 7" {
		t.Error(s)
	}
}
