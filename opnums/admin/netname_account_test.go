package admin

import (
	"strings"
	"testing"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/fileserver"
	"clusd/opnums/win32"
)

// The codes that change an account lack the bit that asks for full access.
func TestReaderChangesNoAccount(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	s := sessionOf(t, c, administrators)
	name, err := s.CreateResource(newGroup(t, s, "web"), "name", TypeNetworkName, 0)
	succeed(t, err)
	name.Level = LevelRead
	for _, code := range []uint32{0x0100017a, 0x0100031a, 0x0100017e, 0x01000185, 0x01c0018a} {
		_, err = sessionOf(t, c, backupOperators).Control(ControlRequest{Target: name, Code: code})
		wantError(t, Controls(schema.ClassResource)[code].Name, err, win32.ErrAccessDenied)
	}
}

// A file server joins by itself, and would refuse an account that the cluster has made for its
// name.
func TestNamesWithAccounts(t *testing.T) {
	t.Parallel()
	s := sessionOf(t, newCluster(t), administrators)
	for _, label := range []string{"shop", "files", "unaware"} {
		g := newGroup(t, s, label)
		r, err := s.CreateResource(g, label, TypeNetworkName, 0)
		succeed(t, err)
		succeed(t, s.Update(func(tx *registry.Tx) error {
			key, _, failed := tx.CreateKey(r.Key, schema.KeyParameters, nil)
			if failed == nil && label == "unaware" {
				failed = tx.SetDWord(key, "ADAware", 0)
			}
			if failed != nil {
				return failed
			}
			return tx.SetString(key, schema.ValName, label)
		}))
		if label == "files" {
			_, err = s.CreateResource(g, "server", fileserver.Type, 0)
			succeed(t, err)
		}
	}
	succeed(t, s.View(func(tx *registry.Tx) error {
		w, err := s.wantedInDomain(tx)
		if err != nil {
			return err
		}
		onlyShop := len(w.Names) == 1 && w.Names[0].Name == "SHOP"
		if !onlyShop || w.Hosts[0] != "DEMO" || strings.Join(w.Nodes, " ") != "NODE1" {
			t.Errorf("got %+v", w)
		}
		return nil
	}))
}

func FuzzPasswordInfo(f *testing.F) {
	f.Add(append([]byte{3, 0, 0, 0, 'x'}, make([]byte, 900)...))
	f.Fuzz(func(t *testing.T, in []byte) {
		for _, size := range []int{pwdInfoPassword, pwdInfoExPassword} {
			if given, err := parsePasswordInfo(in, size); err == nil && (given.Password == "" || len([]rune(given.Password)) >= size/2) {
				t.Errorf("accepted the password %q", given.Password)
			}
		}
	})
}
