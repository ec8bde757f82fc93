//go:build long

package vm

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/reader"
)

// tutorialSlowdown lets emulated guests keep the timing profile standard.
const tutorialSlowdown = 6

// provision makes a guest what the tutorial asks for. The argument is the reader's public key.
const provision = `
printf '192.0.2.1%%s node%%s\n' 1 1 2 2 3 3 >>/etc/hosts
echo '192.0.2.20 workstation' >>/etc/hosts
echo 'reader ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/reader
echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/reader
cp /opt/test/clusd_*.deb ~reader
install -d ~reader/.ssh
echo '%s' >~reader/.ssh/authorized_keys
echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
systemctl start ssh`

// installLimit is the longest time for one step. apt is slow in an emulated guest.
const installLimit = 15 * time.Minute

// tutorial is the machines of the tutorial, and their reader.
type tutorial struct {
	reader.Reader
	nodes       []*guest
	workstation *guest
}

// bootTutorial boots the machines that the tutorial asks for.
func bootTutorial(t *testing.T, h hardware) *tutorial {
	t.Helper()
	begun := time.Now()
	r := &tutorial{workstation: h.boot(t, "workstation", 20)}
	var each []reader.Shell
	for i := range byte(3) {
		name := fmt.Sprint("node", i+1)
		spare := filepath.Join(h.dir, name+".spare")
		host(t, "truncate", "-s", "512M", spare)
		// The guides need a second disk, and a CPU and memory for a guest inside the guest.
		g := h.boot(t, name, 11+i, "-drive", "if=virtio,format=raw,cache=unsafe,file="+spare, "-cpu", "qemu64,+npt", "-m", "2048")
		r.nodes, each = append(r.nodes, g), append(each, readerShell(g))
	}
	r.Shells = map[string][]reader.Shell{"WORKSTATION": {readerShell(r.workstation)}, "EACH": each, "BOTH": each[:2], "NODE1": each[:1]}
	r.Patience, r.Pause = timeout, 3*time.Second
	all := append(slices.Clone(r.nodes), r.workstation)
	t.Cleanup(func() { saveJournals(h.logs, all) })
	for _, g := range all {
		g.await(t, eventReady, begun)
	}
	parallel(t, all, func(*guest) string { return "useradd --create-home --shell /bin/bash --password '*' reader" })
	key := r.Run(t, "mkdir .ssh; ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
	parallel(t, all, func(*guest) string { return fmt.Sprintf(provision, key) })
	return r
}

// readerShell returns the reader's login shell on a guest.
func readerShell(g *guest) reader.Shell {
	return func(script string) (string, error) {
		return g.tryFor(installLimit, "runuser --login reader --command '%s'", strings.ReplaceAll(script, "'", `'\''`))
	}
}

// The tutorial works as it is displayed, with the package, apt and systemd.
func testTutorial(t *testing.T) {
	r := bootTutorial(t, newHardware(t, "fresh.img", tutorialSlowdown))
	r.workstation.run(t, "dpkg -i /opt/test/clusd_*.deb")
	defer func() {
		if t.Failed() {
			time.Sleep(*holdFlag * tutorialSlowdown)
		}
	}()
	r.FollowTutorial(t, reader.Steps(t, "tutorial/getting-started.md"))
	t.Run("Guides", func(t *testing.T) { testGuides(t, r) })
}
