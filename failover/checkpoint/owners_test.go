package checkpoint

import (
	"context"
	"os"
	"testing"

	"clusd/clusdb/registry"
	"clusd/internal/host/accounts"
	"clusd/resmon"
)

// only returns a lookup that knows one account.
func only[K comparable, A any](key K, account A) func(context.Context, K) (A, error) {
	return func(_ context.Context, asked K) (none A, _ error) {
		if asked != key {
			return none, accounts.ErrUnknown
		}
		return account, nil
	}
}

// TestOwnersByName checks that owners are restored by account name, not by numeric ID. It gives its
// own IDs names, because the machine may have none for them.
func TestOwnersByName(t *testing.T) {
	n := newNode(t)
	me, ours := accounts.User{Name: "me", UID: uint32(os.Getuid())}, accounts.Group{Name: "ours", GID: uint32(os.Getgid())}
	n.m.lookups = lookups{only(me.UID, me), only(me.Name, me), only(ours.GID, ours), only(ours.Name, ours)}
	n.name(n.file)
	theirs := contents{
		path: n.file, files: []file{{Name: ".", Mode: 0o640, UID: 4711, GID: 4712}},
		owners: owners{map[int]string{4711: me.Name}, map[int]string{4712: ours.Name}},
	}
	n.edit(func(tx *registry.Tx) error { return write(tx, id, 7, []contents{theirs}, 7) })
	n.do(resmon.Online)
	if f := take(t, n.file)[0]; f.UID != os.Getuid() || f.GID != os.Getgid() {
		t.Errorf("restored for %d:%d", f.UID, f.GID)
	}
	n.write("changed")
	n.do(resmon.Offline)
	list, _, err := n.m.load(id, n.paths())
	n.must(err)
	if o := list[0].owners; o.Users[os.Getuid()] != me.Name || o.Groups[os.Getgid()] != ours.Name {
		t.Errorf("stored with %+v", o)
	}
}

// A monitor asks the machine, which always knows root. Other owners keep their numbers.
func TestOwnersOfHost(t *testing.T) {
	find := newNode(t).m.lookups
	o := ownersOf([]file{{UID: 0, GID: 0}}, find)
	if o.Users[0] != "root" || o.Groups[0] != "root" {
		t.Errorf("stored with %+v", o)
	}
	files := []file{{UID: 1, GID: 2}, {UID: 4711, GID: 4712}}
	owners{map[int]string{1: "root", 4711: "nobody has this name"}, map[int]string{2: "root", 4712: ""}}.here(files, find)
	if files[0].UID != 0 || files[0].GID != 0 || files[1].UID != 4711 || files[1].GID != 4712 {
		t.Errorf("%+v", files)
	}
}
