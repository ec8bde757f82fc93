//go:build system || long

package setup

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/reader"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// apt stands in for apt, because the machines have the programs already. It starts the service, as
// Debian's package does. `make test-vm` installs the real packages.
const apt = `#!/bin/sh
case $* in
"install ./clusd_%s_amd64.deb postgresql") systemctl enable --now postgresql ;;
"install nginx") systemctl enable --now nginx ;;
"install docker.io docker-compose busybox-static curl") systemctl enable --now containerd docker ;;
*) exit 1 ;;
esac
`

// shell translates between the documented network and that of the machines.
func shell(command func(string, ...string) *exec.Cmd) reader.Shell {
	return func(script string) (string, error) {
		out, err := command("bash", "-c", "cd\n"+strings.ReplaceAll(script, "192.0.2.", "10.79.0.")).CombinedOutput()
		return strings.ReplaceAll(string(out), "10.79.0.", "192.0.2."), err
	}
}

func newReader(t *testing.T, ms *nodes.Machines) *reader.Reader {
	t.Helper()
	version, err := os.ReadFile("../../VERSION")
	if err != nil {
		t.Fatal(err)
	}
	var each []reader.Shell
	for _, m := range ms.Hosts {
		m.WriteFile(t, "/usr/local/bin/apt", fmt.Sprintf(apt, strings.TrimSpace(string(version))))
		each = append(each, shell(m.Command))
	}
	return &reader.Reader{
		Shells:   map[string][]reader.Shell{"WORKSTATION": {shell(ms.Command)}, "EACH": each, "NODE1": each[:1]},
		Patience: nodes.Patience, Pause: 200 * time.Millisecond,
	}
}

// The tutorial works as it is displayed, on machines with systemd and sshd. The guides that need no
// replicated disk then work on its cluster.
func TestTutorial(t *testing.T) {
	need.Programs(t, "psql", "nginx", "openssl")
	ms := nodes.StartMachines(t, 3)
	r := newReader(t, ms)
	mailbox := filepath.Join(ms.Shared(), "mailbox")
	startMailServer(t, ms, mailbox)
	r.FollowTutorial(t, reader.Steps(t, "tutorial/getting-started.md"))
	t.Run("Alerts", func(t *testing.T) { followAlerts(t, r, mailbox) })
	t.Run("Cloud", func(t *testing.T) { followCloud(t, r) })
	t.Run("Service", func(t *testing.T) { followService(t, r, ms) })
}
