package logins

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shop(id, password string, hosts ...string) *Login {
	return &Login{Cluster: "SHOP", ClusterID: id, User: "admin", Password: password, Hosts: hosts}
}

func save(path string, l *Login) error {
	return Update(path, func(s *Set) error {
		s.Current = l
		return s.Put(l)
	})
}

func load(t *testing.T, path string) *Set {
	t.Helper()
	s, err := Load(path)
	succeed(t, err)
	return s
}

func TestPutKeepsOtherClusters(t *testing.T) {
	released := func() *Login { return shop("", "old", "a", "SHOP").profile() }
	for name, c := range map[string]struct {
		old, next *Login
		want      string
	}{
		"new password":               {shop("1", "old", "a"), shop("1", "new", "b", "A:135"), "SHOP"},
		"same name":                  {shop("1", "old", "a", "SHOP"), shop("2", "old", "b", "SHOP"), "SHOP, SHOP-2"},
		"same addresses":             {shop("1", "old", "a"), shop("2", "old", "a"), "SHOP, SHOP-2"},
		"restored copy":              {shop("1", "old", "a", "SHOP"), shop("1", "old", "b", "SHOP"), "SHOP, SHOP-2"},
		"finished build":             {shop("", "old", "a", "b"), shop("1", "old", "a"), "SHOP"},
		"released, same":             {released(), shop("1", "old", "a", "b", "SHOP"), "default"},
		"released, same name":        {released(), shop("1", "old", "b", "SHOP"), "SHOP, default"},
		"released, another password": {released(), shop("1", "new", "a", "SHOP"), "SHOP, default"},
	} {
		var s Set
		succeed(t, s.Put(c.old))
		succeed(t, s.Put(c.next))
		if got := names(s.All); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
		if !c.old.differs(c.next) {
			continue
		}
		if c.old.has("SHOP") || c.next.has("SHOP") {
			t.Errorf("%s: a name that can lead to either cluster stays a host", name)
		}
		if l, err := s.Named("shop", nil); err == nil {
			t.Errorf("%s: the name of both clusters leads to %+v", name, l)
		}
		forced := *c.next
		forced.Name = strings.ToLower(c.old.Name)
		if s.Put(&forced) == nil {
			t.Errorf("%s: naming the other cluster's login replaces it", name)
		}
	}
}

func TestConcurrentUpdates(t *testing.T) {
	const writers = 8
	path := filepath.Join(t.TempDir(), "new", "clusctl.yaml")
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			if err := save(path, shop(fmt.Sprint(i), "p", fmt.Sprint("node", i))); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if s := load(t, path); len(s.All) != writers || s.Current == nil {
		t.Errorf("got %s", names(s.All))
	}
}

// An earlier release has written the profile. An update fails at either file, and is repeated.
func TestInterruptedUpdate(t *testing.T) {
	for _, file := range []string{"", Suffix} {
		path := filepath.Join(t.TempDir(), "clusctl.yaml")
		succeed(t, os.WriteFile(path, []byte("hosts: [a]\nuser: admin\npassword: old\n"), 0o600))
		obstacle := filepath.Join(path+file+".writing", "obstacle")
		succeed(t, os.MkdirAll(obstacle, 0o700))
		if save(path, shop("2", "new", "b")) == nil || load(t, path).Current.Password != "old" {
			t.Fatalf("%q: the update has not failed, or has changed the current login", file)
		}
		succeed(t, os.Remove(obstacle))
		succeed(t, save(path, shop("2", "new", "b")))
		if s := load(t, path); names(s.All) != "SHOP, default" || s.Find("default").Password != "old" {
			t.Errorf("%q: got %s", file, names(s.All))
		}
		// Earlier releases refuse any other key.
		if text, _ := os.ReadFile(path); string(text) != "hosts:\n- b\nuser: admin\npassword: new\n" {
			t.Errorf("the profile is\n%s", text)
		}
	}
}

// A password means the same whether it was written by hand or by login.
func TestProfilePasswords(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusctl.yaml")
	for _, password := range []string{"007123", "1.10", "0x1F", "a\tb", ".inf", "null", "Yes", `a\b`, "---"} {
		want := &Login{Hosts: []string{"127.0.0.1"}, User: `CORP\admin`, Password: password}
		got, err := parse([]byte("hosts: 127.0.0.1\r\nuser: CORP\\admin\r\npassword: "+password+"\r\n"), false)
		if err != nil || !got[0].sameProfile(want) {
			t.Errorf("%q by hand: got %+v, %v", password, got, err)
		}
		succeed(t, save(path, want))
		if saved := load(t, path).Current; !saved.sameProfile(want) || saved.Name != want.Name {
			t.Errorf("%q saved: got %+v", password, saved)
		}
	}
}

func TestNameLengthCountsCharacters(t *testing.T) {
	for length, valid := range map[int]bool{0: false, 1: true, 80: true, 81: false} {
		if err := checkName(strings.Repeat("ü", length)); (err == nil) != valid {
			t.Errorf("%d characters: %v", length, err)
		}
	}
}

func FuzzProfile(f *testing.F) {
	f.Add([]byte("hosts: [a, b]\nkerberos: no\nuser: u\npassword: p\n"), false)
	f.Add([]byte("name: a\ncluster: C\nclusterId: 1\nhosts: a\n---\nname: b\n"), true)
	f.Fuzz(func(t *testing.T, data []byte, named bool) {
		list, _ := parse(data, named)
		for _, l := range list {
			if (l.Name != "") != named {
				t.Errorf("the name is %q", l.Name)
			}
		}
	})
}

func TestProfileErrorsQuoteNothing(t *testing.T) {
	for _, line := range []string{
		"password:secret", "password secret: x", "password: *secret", "password: !secret", "password: &secret x", "password: [secret]",
		"password: {secret}", "password: \"secret", "password: secret\xfc", "kerberos: secret", "---\npassword: secret",
	} {
		_, err := parse([]byte("user: admin\n"+line+"\n"), false)
		if err == nil || !strings.HasPrefix(err.Error(), "line ") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}
