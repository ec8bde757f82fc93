//go:build system || long

package storage

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/resmon"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// A client that is connected when its share goes offline cannot write any more, and cannot connect
// to the share again in the same session.
func TestShareDisconnectsClients(t *testing.T) {
	n := start(t)
	dir := filepath.Join(n.Dir, "data")
	shell(t, "chmod 755 %s; mkdir -m 777 %s; ip addr add 192.0.2.90/32 dev lo", n.Dir, dir)
	defer shell(t, "ip addr del 192.0.2.90/32 dev lo")
	port := freePort(t)
	server := resource(1, "File Server", types.Properties{"Name": "FILES", "Port": port, "PasswordDatabase": filepath.Join(n.Dir, "passdb.tdb")})
	server.Providers = []types.Provider{{ID: "1", Type: "IP Address", Properties: types.Properties{"Address": "192.0.2.90"}}}
	share := resource(2, "File Share", types.Properties{"ShareName": "data", "Path": dir, "GuestAccess": uint32(1)})
	share.Providers = []types.Provider{{ID: server.ID, Name: server.Name, Type: server.Type, Properties: server.Properties}}
	n.Run(resmon.Online, server, resmon.Onlined)
	n.Run(resmon.Online, share, resmon.Onlined)

	var said strings.Builder
	client := exec.Command("smbclient", "-N", "-p", fmt.Sprint(port), "//192.0.2.90/data")
	client.Stdout, client.Stderr = &said, &said
	commands, err := client.StdinPipe()
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	defer commands.Close()
	_, _ = io.WriteString(commands, "mkdir before\n") // the wait below notices a failure
	typetest.Until(t, "the client has written", func() (string, bool) {
		_, missing := os.Stat(filepath.Join(dir, "before"))
		return "", missing == nil
	})
	n.Run(resmon.Offline, share, resmon.Stopped)
	for _, command := range []string{"mkdir after", "tcon data", "mkdir again"} {
		_, _ = io.WriteString(commands, command+"\n") // it may have exited
		time.Sleep(100 * time.Millisecond)            // smbclient reads only one line of each write
	}
	commands.Close()
	_ = client.Wait() // its commands have failed
	if got := shell(t, "ls %s", dir); got != "before" || !strings.Contains(said.String(), "NT_STATUS_") {
		t.Errorf("the directory has %q, and the client says %s", got, &said)
	}
	n.Run(resmon.Offline, server, resmon.Stopped)
}

// OfflineAction 3 turns a guest off that ignores the request to shut down, or cannot be asked.
func TestMachineForcedOff(t *testing.T) {
	uri, _ := libvirt(t)
	dir := filepath.Dir(deafLibvirt(t))
	n := start(t)
	r := resource(1, "Virtual Machine", types.Properties{"Domain": "test", "URI": uri, "OfflineAction": uint32(forceOff)})
	r.PendingTimeout = 6 * time.Second
	for _, status := range []int{0, 1} {
		shell(t, "echo 'touch %[1]s/asked; exit %[2]d' >%[1]s/shutdown", dir, status)
		n.Run(resmon.Online, r, resmon.Onlined)
		n.Run(resmon.Offline, r, resmon.Stopped)
		if got := shell(t, "rm %s/asked && virsh -q -c '%s' domstate --reason test", dir, uri); got != "shut off (destroyed)" {
			t.Errorf("the guest is %s", got)
		}
	}
}

// A container has stopped if podman has removed it, even if "podman stop" fails, as that of version
// 5 does after conmon was killed. A script stands in for podman.
func TestContainerRemovedAfterFailedStop(t *testing.T) {
	n := start(t)
	standIns(t, n.Dir, map[string]string{"podman": "cd " + n.Dir + `
case $1 in
run) echo ` + strings.Repeat("0a", 32) + ` running >containers ;;
ps) cat containers 2>/dev/null ;;
stop) exit 125 ;;
rm) rm containers ;;
esac
exit 0
`})
	replace(t, "/usr/bin/podman", n.Dir+"/programs/podman")
	r := resource(1, "Container", types.Properties{"Name": "box", "Image": "none"})
	n.Run(resmon.Online, r, resmon.Onlined)
	if e := n.Run(resmon.Offline, r, resmon.Stopped); e.Reason != "" {
		t.Errorf("it took a second attempt: %s", e.Reason)
	}
}
