package devcluster

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"clusd/cmd/clusd/internal/node"
	"clusd/internal/testkit/testnode"
)

// clusd dev writes the user's default profile and removes it on exit. It never touches a profile
// that it did not write.
func TestDevProfile(t *testing.T) {
	const foreign = "hosts: [192.0.2.1]\n"
	tests := []struct{ name, address, before, meanwhile, during, after string }{
		{"there was none", DefaultAddress, "", "", "made", ""},
		{"one of clusd dev", DefaultAddress, profileMarker + "hosts: []\n", "", "made", ""},
		{"somebody else's", DefaultAddress, foreign, "", foreign, foreign},
		{"replaced while it runs", DefaultAddress, "", foreign, "made", foreign},
		{"not where clusters are tried first", "127.0.0.2", "", "", "", ""},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			home := t.TempDir()
			t.Setenv("HOME", home)
			t.Setenv("XDG_CONFIG_HOME", "")
			own := filepath.Join(home, ".config", "clusd", "clusctl.yaml")
			write := func(text string) {
				if text == "" {
					return
				}
				if err := errors.Join(os.MkdirAll(filepath.Dir(own), 0o700), os.WriteFile(own, []byte(text), 0o600)); err != nil {
					t.Fatal(err)
				}
			}
			write(tt.before)
			d := &Cluster{Dir: t.TempDir(), Addr: tt.address, User: "admin", Password: "p", ready: []map[string]string{{node.NotifyEPM: "135"}, {node.NotifyEPM: "1135"}}}
			forget, err := d.writeProfiles(netip.MustParseAddr(tt.address))
			if err != nil {
				t.Fatal(err)
			}
			made := testnode.ReadFile(t, d.profile())
			if want := profileMarker + "hosts:\n- " + tt.address + "\n- " + netip.MustParseAddr(tt.address).Next().String() + ":1135\nuser: admin\npassword: p\n"; made != want {
				t.Errorf("the profile is\n%s\nwant\n%s", made, want)
			}
			check := func(when, want string) {
				t.Helper()
				if want == "made" {
					want = made
				}
				if text, err := os.ReadFile(own); string(text) != want || errors.Is(err, os.ErrNotExist) != (want == "") {
					t.Errorf("%s the user's profile is %q, %v", when, text, err)
				}
			}
			check("while it runs", tt.during)
			write(tt.meanwhile)
			forget()
			check("at the end", tt.after)
		})
	}
}
