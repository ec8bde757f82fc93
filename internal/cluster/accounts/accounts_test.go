package accounts

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/testkit/testnode"
	"clusd/msrpc/auth"
)

func account(t *testing.T, name, password string) Account {
	t.Helper()
	a, err := auth.NewAccount(name, password, []string{auth.SIDAdministrators})
	if err != nil {
		t.Fatal(err)
	}
	return Account(*a)
}

func apply(t *testing.T, db Database, op Op, a Account) Result {
	t.Helper()
	r, err := Apply(t.Context(), db, &Change{Op: op, Account: a, By: "carol"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// directory returns a directory whose file has ann and bob, with the password "file".
func directory(t *testing.T) *Directory {
	t.Helper()
	file, err := auth.CreateUsers(filepath.Join(t.TempDir(), "users.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ann", "bob"} {
		if _, err = file.Add(name, "file", nil); err != nil {
			t.Fatal(err)
		}
	}
	return NewDirectory(file, zerolog.Nop())
}

// wantPassword checks the password with which a user can log on; "" means none.
func wantPassword(t *testing.T, d *Directory, user, password string) {
	t.Helper()
	a, ok := d.Lookup(user, "")
	if ok != (password != "") || ok && a.NTHash != account(t, user, password).NTHash {
		t.Errorf("%s: found is %v, want the password %q", user, ok, password)
	}
	if listed := slices.ContainsFunc(d.All(), func(e *auth.Account) bool { return strings.EqualFold(e.Name, user) }); listed != ok {
		t.Errorf("%s: found is %v, but listed is %v", user, ok, listed)
	}
}

// The cluster's account hides one of the same name in the file, even after its removal.
func TestPrecedence(t *testing.T) {
	db, d := testnode.OpenDB(t), directory(t)
	detach := d.Attach(db)
	wantPassword(t, d, "ann", "file")
	added := apply(t, db, Add, account(t, "Ann", "one"))
	wantPassword(t, d, "ANN", "one")
	if r := apply(t, db, Passwd, account(t, "ann", "two")); r.SID != added.SID || len(r.Behind) > 0 {
		t.Errorf("passwd: %+v, after %+v", r, added)
	}
	wantPassword(t, d, "ann", "two")
	apply(t, db, Remove, Account{Name: "ann"})
	wantPassword(t, d, "ann", "")
	wantPassword(t, d, "bob", "file")
	if r := apply(t, db, Import, account(t, "ann", "file")); !strings.Contains(r.Refused, "was removed") {
		t.Errorf("import of a removed account: %+v", r)
	}
	if r := apply(t, db, Add, account(t, "ann", "three")); r.SID == added.SID {
		t.Error("a new account has the SID of the removed one")
	}
	detach()
	wantPassword(t, d, "ann", "three")
}

func TestRefusals(t *testing.T) {
	db, ann := testnode.OpenDB(t), account(t, "ann", "one")
	apply(t, db, Add, ann)
	if r := apply(t, db, Add, account(t, "ANN", "one")); !r.Unchanged || r.SID != ann.SID {
		t.Errorf("the same account again: %+v", r)
	}
	twin, fewer := ann, ann
	twin.Name, fewer.Groups = "twin", nil
	for _, tt := range []struct {
		op   Op
		a    Account
		want string
	}{
		{Add, account(t, "ann", "two"), "user exists"},
		{Import, fewer, "user exists"},
		{Import, twin, "belongs to the cluster's account ann"},
		{Add, Account{Name: "a/b", SID: ann.SID}, "must not contain"},
		{Passwd, twin, "no such user"},
		{Remove, twin, "no such user"},
		{"rename", ann, "unknown change"},
	} {
		if r := apply(t, db, tt.op, tt.a); !strings.Contains(r.Refused, tt.want) {
			t.Errorf("%s %s: %+v, want %q", tt.op, tt.a.Name, r, tt.want)
		}
	}
	if l, err := List(t.Context(), db); err != nil || len(l.Accounts) != 1 || l.Accounts[0].NTHash != [16]byte{} {
		t.Errorf("listing: %+v, %v", l, err)
	}
}

func TestLimits(t *testing.T) {
	tab := &table{Accounts: map[string]*Account{}}
	a := account(t, "a", "x")
	for i := range maxRemoved + 1 {
		a.Name = fmt.Sprint("U", i)
		for _, op := range []Op{Add, Remove} {
			if _, err := tab.apply(&Change{Op: op, Account: a}); err != nil {
				t.Fatal(err)
			}
		}
	}
	if len(tab.Removed) != maxRemoved || tab.Removed[0] != "U1" {
		t.Errorf("%d removed names, from %s", len(tab.Removed), tab.Removed[0])
	}
	tab.Accounts["BIG"] = &Account{Name: strings.Repeat("x", maxBytes)}
	if _, err := tab.apply(&Change{Op: Add, Account: a}); err == nil || !strings.Contains(err.Error(), "512 KiB") {
		t.Errorf("got %v", err)
	}
}

// mixed is a database that has a node of an earlier version.
type mixed struct{ *clusdb.DB }

func (mixed) AllKnow(version uint32) bool { return version < registry.MaintenanceVersion }

func TestOldNodes(t *testing.T) {
	db := testnode.OpenDB(t)
	r := apply(t, mixed{db}, Add, account(t, "ann", "one"))
	if l, err := List(t.Context(), db); err != nil || l.Has("ann") || !strings.Contains(r.Unavailable, "version") {
		t.Errorf("%+v; listing %+v, %v", r, l, err)
	}
}

// idle is a replica that applies a change only when it is asked to catch up.
type idle struct {
	*clusdb.DB
	catchUp func()
}

func (db idle) Current(context.Context) error { db.catchUp(); return nil }

// A write does not wait for an idle node, so a logon must make that node catch up.
func TestLookupCatchesUp(t *testing.T) {
	db, d := testnode.OpenDB(t), directory(t)
	apply(t, db, Add, account(t, "ann", "one"))
	d.Attach(idle{db, func() { apply(t, db, Remove, Account{Name: "ann"}) }})
	wantPassword(t, d, "ann", "")
}

// If a changed record cannot be decrypted, the old passwords do not stay valid.
func TestUnreadableRecord(t *testing.T) {
	db, d := testnode.OpenDB(t), directory(t)
	apply(t, db, Add, account(t, "ann", "one"))
	d.Attach(db)
	testnode.Update(t, db, func(tx *registry.Tx) error { return tx.SetHidden(recordName, make([]byte, 64)) })
	wantPassword(t, d, "ann", "")
	wantPassword(t, d, "bob", "file")
}

// The hash is in no file of the database. Watchers and the history learn who changed the account,
// and no registry key or value changes.
func TestHashesStaySealed(t *testing.T) {
	db, ann := testnode.OpenDB(t), account(t, "ann", "one")
	asJSON, _ := json.Marshal(ann.NTHash)
	check := func(what string, data []byte) {
		for _, form := range [][]byte{ann.NTHash[:], []byte(hex.EncodeToString(ann.NTHash[:])), asJSON} {
			if bytes.Contains(data, form) {
				t.Errorf("%s has the hash", what)
			}
		}
	}
	w := db.Watch(0)
	defer w.Close()
	apply(t, db, Add, ann)
	change, err := w.Next(t.Context())
	for err == nil && change.Who.User != "carol" {
		change, err = w.Next(t.Context())
	}
	if err != nil || slices.ContainsFunc(change.Ops, func(o registry.ChangeOp) bool { return o.Key != 0 || len(o.Value.Data) > 0 }) {
		t.Errorf("watchers see %+v, %v", change, err)
	}
	events, err := db.History(t.Context(), registry.HistoryFilter{Who: "carol"}, 10)
	if err != nil || len(events) != 1 || events[0].Who.Call != "user add: user ann added, with the groups S-1-5-32-544" {
		t.Errorf("history: %+v, %v", events, err)
	}
	var dir string
	if err = db.Local(func(tx *registry.Tx) error { dir = tx.Dir(); return nil }); err != nil {
		t.Fatal(err)
	}
	logged := false
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, failed error) error {
		if failed == nil && !e.IsDir() {
			data, _ := os.ReadFile(path) // the store may delete a file meanwhile
			check(path, data)
			logged = logged || bytes.Contains(data, []byte("user ann added"))
		}
		return failed
	})
	if err != nil || !logged {
		t.Errorf("the files with the change were not read: %v", err)
	}
}
