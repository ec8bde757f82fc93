//go:build system || long

package fileserver

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon"
	"clusd/resmon/types"
)

// Samba takes every accepted value as it was typed. Of the values that an earlier release stored, a
// variable in the path fails the share, and one in the remark does not.
func TestSambaTakesTextAsTyped(t *testing.T) {
	n := tooltest.Start(t, Kinds(nil)...)
	tooltest.Shell(t, "chmod 755 %s; ip addr add 192.0.2.91/32 dev lo", n.Dir)
	defer tooltest.Shell(t, "ip addr del 192.0.2.91/32 dev lo")
	text := `100% "sure"  a\b #;=[ü] `
	for c := '!'; c <= '~'; c++ {
		if pair := "%" + string(c); c != '/' && checkSambaValue(types.Properties{"Remark": pair}, "Remark") == nil {
			text += pair
		}
	}
	text += "%"
	database := filepath.Join(n.Dir, `100% "a" #;b.tdb`)
	server := tooltest.Resource(1, "File Server", types.Properties{"Name": "FILES", "PasswordDatabase": database, "Options": []string{"restrict anonymous = 0"}})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.91"}}}
	n.Run(resmon.Online, server, resmon.Onlined)
	share := func(id int, name, dir, remark string) types.Resource {
		path := filepath.Join(n.Dir, dir)
		if err := os.MkdirAll(filepath.Join(path, "inside"), 0o755); err != nil {
			t.Fatal(err)
		}
		r := tooltest.Resource(id, "File Share", types.Properties{"ShareName": name, "Path": path, "Remark": remark, "GuestAccess": uint32(1)})
		r.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type}}
		return r
	}
	wantShown := func(want string, args ...string) {
		t.Helper()
		if out, err := exec.Command("smbclient", append(args, "-N")...).CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Errorf("smbclient %s: %v: no %q in\n%s", args, err, want, out)
		}
	}
	n.Run(resmon.Online, share(2, "typed", text, text), resmon.Onlined)
	wantShown("inside", "//192.0.2.91/typed", "-c", "ls")
	wantShown("|typed|"+text+"\n", "-g", "-L", "192.0.2.91")
	text = strings.ReplaceAll(text, "  ", " ") // now the share is imported from a file
	n.Run(resmon.Online, share(5, "#ü x", text, text), resmon.Onlined)
	wantShown("inside", "//192.0.2.91/#ü x", "-c", "ls")
	wantShown("|#ü x|"+text+"\n", "-g", "-L", "192.0.2.91")
	wantShown("inside", "//192.0.2.91/typed", "-c", "ls")
	if _, err := os.Stat(database); err != nil {
		t.Errorf("Samba uses another password database: %v", err)
	}
	if e := n.Run(resmon.Online, share(3, "path", "100%done", ""), resmon.OnlineFailed); !strings.Contains(e.Reason, "would replace %d") {
		t.Errorf("a variable in the path: %+v", e)
	}
	n.Run(resmon.Online, share(4, "remark", "plain", "50%discount"), resmon.Onlined)
	wantShown("inside", "//192.0.2.91/remark", "-c", "ls")
	wantShown("|remark|\n", "-g", "-L", "192.0.2.91")
}
