//go:build system || long

package fileserver

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"clusd/internal/testkit/tooltest"
	"clusd/internal/workload/tool"
	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// A client that keeps asking for a share during its start gets it on the same connection.
func TestShareAdmitsEarlyClient(t *testing.T) {
	n := tooltest.Start(t, Kinds(nil)...)
	dir := filepath.Join(n.Dir, "data")
	tooltest.Shell(t, "chmod 755 %s; mkdir -m 777 %s; ip addr add 192.0.2.94/32 dev lo", n.Dir, dir)
	t.Cleanup(func() { tooltest.Shell(t, "ip addr del 192.0.2.94/32 dev lo") }) // after the clients have left
	server := tooltest.Resource(1, "File Server", types.Properties{
		"Name": "FILES", "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb"), "Options": []string{"restrict anonymous = 0"},
	})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.94"}}}
	n.Run(resmon.Online, server, resmon.Onlined)
	tooltest.Intercept(t, "/usr/bin/net", "sleep 0.1")
	for i, options := range [][]string{nil, {"oplocks = no"}} {
		name := fmt.Sprint("share", i)
		share := tooltest.Resource(2+i, "File Share", types.Properties{"ShareName": name, "Path": dir, "GuestAccess": uint32(1), "Options": options})
		share.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type}}
		client := exec.Command("smbclient", "-N", "//192.0.2.94/IPC$")
		commands, err := client.StdinPipe()
		if err == nil {
			err = client.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			commands.Close()
			_ = client.Wait() // some commands have failed
		})
		n.Do(resmon.Online, share)
		typetest.Until(t, "the client has written to "+name, func() (string, bool) {
			for _, command := range []string{"tcon", "mkdir"} {
				fmt.Fprintln(commands, command, name)
				time.Sleep(50 * time.Millisecond) // smbclient reads only one line of each write
			}
			return "", tool.Exists(filepath.Join(dir, name))
		})
	}
}
