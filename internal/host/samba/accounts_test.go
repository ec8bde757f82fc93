package samba

import (
	"strings"
	"testing"
)

func TestNoUIDIsGivenTwice(t *testing.T) {
	a, other := Accounts{SID: "S-1"}, Accounts{SID: "S-2"}
	other.Add("alice", nil)
	a.Add("alice", nil)
	a.Find("ALICE").Removed = true
	node := []User{{Name: "local", UID: a.Users[0].UID + 1}}
	a.Add("alice", node)
	a.Inherit(User{Name: "bob", UID: 1000}, nil)
	a.Inherit(User{Name: "carol", UID: 1000}, nil)
	seen := append(node, other.Users...)
	for _, u := range a.Users {
		if hasUID(seen, u.UID) {
			t.Errorf("%+v has the UID of one of %+v", u, seen)
		}
		seen = append(seen, u)
	}
	if bob := a.Find("bob"); bob.UID != 1000 {
		t.Errorf("%+v has lost his files", bob)
	}
}

// Whatever a node's files hold, the server's are well formed, and its own users come through.
func FuzzNodeFiles(f *testing.F) {
	f.Add("root:x:0:0::/root:/bin/sh\n+::::::\n# a\nBob:x:7:7:::\ncarol:x:1000:1:::\nstaff:x:50:bob\nb:1:X:Y:[U ]:LCT-1:")
	f.Fuzz(func(t *testing.T, text string) {
		a := Accounts{Users: []User{{Name: "bob", UID: 1000}}}
		passwd := a.Passwd(text)
		users := ParsePasswd(passwd)
		rest := Accounts{Users: users[1:]}
		if len(users) != strings.Count(passwd, "\n") || users[0] != a.Users[0] || rest.EverHad("bob") || hasUID(rest.Users, 1000) {
			t.Errorf("passwd: %q", passwd)
		}
		if group := Group(text); Group(group) != group {
			t.Errorf("group: %q", group)
		}
		for name, fields := range ParsePasswords(text) {
			if ParsePasswords(name + ":0:" + fields)[name] != fields {
				t.Errorf("%q: %q", name, fields)
			}
		}
	})
}
