package auth

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

func newUsers(tb testing.TB) (*Users, string) {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "users.json")
	u, err := CreateUsers(path)
	if err != nil {
		tb.Fatal(err)
	}
	return u, path
}

func addUser(tb testing.TB, u *Users, name, password string) *Account {
	tb.Helper()
	a, err := u.Add(name, password, []string{SIDAdministrators})
	if err != nil {
		tb.Fatal(err)
	}
	return a
}

func TestUsersLife(t *testing.T) {
	u, path := newUsers(t)
	admin := addUser(t, u, "Admin", "one")
	if !strings.HasPrefix(admin.SID, "S-1-5-21-") || admin.NTHash != ntHash("one") {
		t.Errorf("account %+v", admin)
	}
	bob := addUser(t, u, "bob", "two")
	if _, err := u.Add("ADMIN", "x", nil); !errors.Is(err, ErrUserExists) {
		t.Errorf("second admin: %v", err)
	}
	for _, name := range []string{"admin", "ADMIN"} {
		if a, ok := u.Lookup(name, "any"); !ok || a.SID != admin.SID {
			t.Errorf("look-up of %s: %v", name, ok)
		}
	}
	other, err := LoadUsers(path)
	if err != nil {
		t.Fatal(err)
	}
	if err = other.SetPassword("admin", "three"); err != nil {
		t.Fatal(err)
	}
	if err = other.edit("BOB", func(e *userEntry) { e.Disabled = true }); err != nil {
		t.Fatal(err)
	}
	if err = other.edit("bob", func(e *userEntry) { e.Groups = nil }); err != nil {
		t.Fatal(err)
	}
	// The first instance immediately sees the other's change.
	if a, ok := u.Lookup("Admin", ""); !ok || a.NTHash != ntHash("three") || a.SID != admin.SID {
		t.Error("changed password is not seen")
	}
	if a, ok := u.Lookup("bob", ""); !ok || !a.Disabled || len(a.Groups) != 0 {
		t.Errorf("bob: %v %+v", ok, a)
	}
	if err = other.Remove("bob"); err != nil {
		t.Fatal(err)
	}
	if _, ok := u.Lookup("bob", ""); ok {
		t.Error("removed user is found")
	}
	if again := addUser(t, u, "bob", "again"); again.SID == bob.SID {
		t.Errorf("SID of a removed user is used again: %s", bob.SID)
	}
	list, err := u.List()
	if err != nil || len(list) != 2 || list[0].Name != "Admin" || list[1].Name != "bob" || list[0].NTHash != [16]byte{} {
		t.Errorf("list %+v, %v", list, err)
	}
	for _, err := range []error{u.SetPassword("nobody", "x"), u.Remove("nobody")} {
		if !errors.Is(err, ErrNoUser) {
			t.Errorf("unknown user: %v", err)
		}
	}
}

func TestUsersFileIsPrivate(t *testing.T) {
	u, path := newUsers(t)
	addUser(t, u, "admin", "S3cret-word")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(data), "S3cret-word") {
		t.Error("password is in the file")
	}
	fi, err := os.Stat(path)
	if err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", fi.Mode(), err)
	}
	left, err := filepath.Glob(filepath.Join(filepath.Dir(path), "*.new"))
	if err != nil || len(left) != 0 {
		t.Errorf("left behind: %v %v", left, err)
	}
}

// Each refusal is one line that says what to do.
func TestUsersFileRefused(t *testing.T) {
	_, path := newUsers(t)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	refused := func(what, want string) {
		t.Helper()
		_, err := LoadUsers(path)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: %v, want %q", what, err, want)
		}
	}
	for _, mode := range []os.FileMode{0o640, 0o604, 0o620, 0o601} {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		refused(mode.String(), "run chmod 600 "+path)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	user := func(s string) string {
		return fmt.Sprintf(`{"version":1,"machine_sid":"S-1-5-21-1-2-3","next_rid":1002,"users":[%s]}`, s)
	}
	const hash = `"nt_hash":"00112233445566778899aabbccddeeff"`
	for want, text := range map[string]string{
		"line 2: json: unknown field":           "{\"version\":1,\n\"colour\":3}",
		"line 3":                                "{\"version\":1,\n\"next_rid\":4,\n!}",
		"line 1: EOF":                           "",
		"unexpected text after the JSON object": string(good) + "{}",
		"version is 2":                          `{"version":2}`,
		"machine_sid":                           `{"version":1,"machine_sid":"S-1-5-21-1-2","next_rid":1000,"users":[]}`,
		"32 hexadecimal digits":                 user(`{"name":"a","rid":1000,"nt_hash":"00","groups":[]}`),
		"nt_hash: encoding/hex":                 user(`{"name":"a","rid":1000,"nt_hash":"0011223344556677889900112233445g","groups":[]}`),
		"rid 999":                               user(`{"name":"a","rid":999,` + hash + `,"groups":[]}`),
		"rid 1002":                              user(`{"name":"a","rid":1002,` + hash + `,"groups":[]}`),
		`user "A" is listed twice`:              user(`{"name":"a","rid":1000,` + hash + `,"groups":[]},{"name":"A","rid":1001,` + hash + `,"groups":[]}`),
		"rid 1000 is taken":                     user(`{"name":"a","rid":1000,` + hash + `,"groups":[]},{"name":"b","rid":1000,` + hash + `,"groups":[]}`),
		`group "admins" is not a SID`:           user(`{"name":"a","rid":1000,` + hash + `,"groups":["admins"]}`),
		"user names":                            user(`{"name":"a/b","rid":1000,` + hash + `,"groups":[]}`),
		"cannot unmarshal number -1":            user(`{"name":"a","rid":-1,` + hash + `,"groups":[]}`),
		"larger than":                           string(good) + strings.Repeat(" ", maxUsersFile),
	} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		refused(text[:min(len(text), 60)], want)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	refused("missing", "does not exist, add a user to create it")
	if _, err := LoadUsers(path); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing: %v", err)
	}
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	refused("pipe", "not a regular file")
}

func TestUsersFileOfAnotherOwner(t *testing.T) {
	_, path := newUsers(t)
	fi, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	fi.Sys().(*syscall.Stat_t).Uid++
	if err := checkPrivate("users file", path, fi); err == nil || !strings.Contains(err.Error(), "run chown") {
		t.Errorf("owned by another user: %v", err)
	}
}

func TestCreateUsersKeepsWhatIsThere(t *testing.T) {
	_, path := newUsers(t)
	if _, err := CreateUsers(path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("created twice: %v", err)
	}
	if _, err := CreateUsers(filepath.Join(path, "below")); err == nil {
		t.Error("created below a file")
	}
}

// An invalid change to the file is reported once and does not lock users out.
func TestInvalidChange(t *testing.T) {
	u, path := newUsers(t)
	addUser(t, u, "admin", "pw")
	var reports []error
	u.OnReloadError = func(err error) { reports = append(reports, err) }
	found := func(want int) {
		t.Helper()
		for range 3 {
			if _, ok := u.Lookup("admin", ""); !ok {
				t.Fatal("admin is not found")
			}
		}
		if len(reports) != want {
			t.Fatalf("reports %v, want %d", reports, want)
		}
	}
	found(0)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	found(1)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	found(2)
	if err := os.WriteFile(path, good, 0o644); err != nil {
		t.Fatal(err)
	}
	found(3)
	if err := os.Chmod(path, 0o600); err != nil {
		t.Fatal(err)
	}
	found(3)
	if err := u.Remove("admin"); err != nil {
		t.Fatal(err)
	}
	if _, ok := u.Lookup("admin", ""); ok {
		t.Error("removed user is found")
	}
}

// A file with an unchanged stamp is reread while its timestamp is too recent to be reliable.
func TestStaleWithinClockGrain(t *testing.T) {
	at := time.Unix(1700000000, 0)
	stamp := fileStamp{ino: 1, mtime: syscall.NsecToTimespec(at.UnixNano()), ctime: syscall.NsecToTimespec(at.UnixNano())}
	for _, c := range []struct {
		after time.Duration
		want  bool
	}{{0, true}, {timestampGranularity - 1, true}, {timestampGranularity, false}, {time.Hour, false}, {-time.Hour, true}} {
		s := version[int]{stamp: stamp, readAt: at.Add(c.after)}
		if s.stale(stamp) != c.want {
			t.Errorf("read %v after the change: stale %v", c.after, !c.want)
		}
		if other := (fileStamp{ino: 2}); !s.stale(other) {
			t.Error("another file is not stale")
		}
	}
}

func TestConcurrentWriters(t *testing.T) {
	u, path := newUsers(t)
	var wg sync.WaitGroup
	const writers, each = 4, 5
	for w := range writers {
		wg.Go(func() {
			mine, err := LoadUsers(path)
			if err != nil {
				t.Error(err)
				return
			}
			for i := range each {
				if _, err := mine.Add(fmt.Sprintf("user%d-%d", w, i), "pw", nil); err != nil {
					t.Error(err)
				}
				u.Lookup("user0-0", "")
			}
		})
	}
	wg.Wait()
	list, err := u.List()
	if err != nil || len(list) != writers*each {
		t.Errorf("%d users, %v; want %d", len(list), err, writers*each)
	}
}

func TestLockedByAnotherProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u, path := newUsers(t)
		unlock, err := lockUsers(path)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = u.Add("admin", "pw", nil); err == nil || !strings.Contains(err.Error(), "try again") {
			t.Errorf("locked file: %v", err)
		}
		unlock()
		addUser(t, u, "admin", "pw")
	})
}

func TestNamesAndPasswords(t *testing.T) {
	u, _ := newUsers(t)
	for _, name := range []string{"", " a", "a ", "a.", `a\b`, "a/b", "a@b", "a:b", "a\nb", "\xff", strings.Repeat("a", 65)} {
		if _, err := u.Add(name, "pw", nil); err == nil {
			t.Errorf("name %q is taken", name)
		}
	}
	for _, password := range []string{"", "\xff", strings.Repeat("p", maxName+1)} {
		if _, err := u.Add("a", password, nil); err == nil {
			t.Errorf("password %q is taken", password)
		}
		if err := u.SetPassword("a", password); err == nil || errors.Is(err, ErrNoUser) {
			t.Errorf("password %q is taken: %v", password, err)
		}
	}
	if _, err := u.Add("a", "pw", []string{"Administrators"}); err == nil {
		t.Error("a group that is not a SID is taken")
	}
	if list, err := u.List(); err != nil || len(list) != 0 {
		t.Errorf("refused users are in the file: %v, %v", list, err)
	}
}

// Accounts added to two copies of one file get different SIDs.
func TestAddedToCopies(t *testing.T) {
	u, path := newUsers(t)
	addUser(t, u, "admin", "pw")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	twin := filepath.Join(t.TempDir(), "users.json")
	if err = os.WriteFile(twin, text, 0o600); err != nil {
		t.Fatal(err)
	}
	other, err := LoadUsers(twin)
	if err != nil {
		t.Fatal(err)
	}
	if carol, dave := addUser(t, u, "carol", "pw"), addUser(t, other, "dave", "pw"); carol.SID == dave.SID {
		t.Errorf("carol and dave are both %s", carol.SID)
	}
}

// After any sequence of operations, the file matches a model.
func TestUsersModel(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(t *rapid.T) {
		n++
		u, err := CreateUsers(filepath.Join(dir, fmt.Sprint(n)))
		if err != nil {
			t.Fatal(err)
		}
		model := map[string]string{} // folded name to password
		names := rapid.SampledFrom([]string{"a", "A", "ä", "Ä", "b"})
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			name, password := names.Draw(t, "name"), rapid.StringMatching(`[a-z]{1,3}`).Draw(t, "password")
			key := foldName(name)
			_, exists := model[key]
			switch rapid.IntRange(0, 2).Draw(t, "op") {
			case 0:
				if _, err = u.Add(name, password, nil); (err == nil) == exists {
					t.Fatalf("add %s: %v, exists %v", name, err, exists)
				}
				if !exists {
					model[key] = password
				}
			case 1:
				if err = u.SetPassword(name, password); (err == nil) != exists {
					t.Fatalf("change %s: %v, exists %v", name, err, exists)
				}
				if exists {
					model[key] = password
				}
			case 2:
				if err = u.Remove(name); (err == nil) != exists {
					t.Fatalf("remove %s: %v, exists %v", name, err, exists)
				}
				delete(model, key)
			}
			for _, name := range []string{"a", "ä", "b"} {
				a, ok := u.Lookup(name, "")
				want, exists := model[foldName(name)]
				if ok != exists || ok && a.NTHash != ntHash(want) {
					t.Fatalf("%s: found %v, exists %v", name, ok, exists)
				}
			}
		}
	})
}

// Users is a Directory that the mechanisms work with.
func TestLogonFromFile(t *testing.T) {
	u, _ := newUsers(t)
	addUser(t, u, "admin", "Passw0rd!")
	mech := NewSPNEGO(NewNTLM(u, testTarget))
	if err := handshake(NewSPNEGOClient("ADMIN", "X", "Passw0rd!"), mech.New()); err != nil {
		t.Error(err)
	}
	if err := u.SetPassword("admin", "other"); err != nil {
		t.Fatal(err)
	}
	wantReason(t, handshake(NewSPNEGOClient("ADMIN", "X", "Passw0rd!"), mech.New()), ReasonWrongPassword)
}
