//go:build long

package serving

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// keepalivedConfig has the default timing, and a check by curl. An attempt that takes longer than the
// interval of 1 s has failed.
const keepalivedConfig = `global_defs { script_user root }
vrrp_script web { script "/usr/bin/curl -fs -o /dev/null http://127.0.0.1:%s/" }
vrrp_instance web {
  interface eth0
  virtual_router_id 51
  priority %d
  nopreempt
  virtual_ipaddress { %s/24 }
  track_script { web }
}
`

// keepalivedLab runs keepalived and the server on three hosts.
type keepalivedLab struct {
	b       *testing.B
	network *nodes.Network
	dir     string
	client  *webClient
}

func newKeepalivedLab(b *testing.B) *keepalivedLab {
	b.Helper()
	k := &keepalivedLab{b: b, dir: b.TempDir(), network: nodes.NewNetwork(b, 3, 1)}
	k.client = newClient(b, k.network, floating)
	for i, h := range k.network.Hosts {
		k.boot(h, 100-i)
	}
	return k
}

func (k *keepalivedLab) boot(h *nodes.Host, priority int) {
	file := func(suffix string) string { return filepath.Join(k.dir, h.Namespace+suffix) }
	server, err := os.Executable()
	config := strings.NewReplacer("{ ", "{\n", " }", "\n}").Replace(fmt.Sprintf(keepalivedConfig, port, priority, floating))
	if err = errors.Join(err, os.WriteFile(file(".conf"), []byte(config), 0o600)); err != nil {
		k.b.Fatal(err)
	}
	for _, line := range [][]string{
		{server, serveArgument, k.dir},
		{"keepalived", "--dont-fork", "--no-syslog", "--vrrp", "-f", file(".conf"), "-p", file(".pid"), "-r", file(".vrrp")},
	} {
		cmd := exec.CommandContext(k.b.Context(), line[0], line[1:]...)
		if err = h.Do(cmd.Start); err != nil {
			k.b.Fatal(err)
		}
		k.b.Cleanup(func() { _ = errors.Join(k.kill(h), cmd.Wait()) }) // it was killed
	}
}

// kill ends the processes that boot has started on a host, and their children.
func (*keepalivedLab) kill(h *nodes.Host) error {
	pids, err := h.Processes()
	for _, pid := range pids {
		if pid != os.Getpid() { // one of its threads may be visiting the host
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	}
	return err
}

// suffer returns how long the client waits after a fault of the owner.
func (k *keepalivedLab) suffer(hangs bool, phase time.Duration) time.Duration {
	from := k.client.await(k.b, 3*time.Second+phase).from
	owner := k.network.Hosts[slices.IndexFunc(k.network.Hosts, func(h *nodes.Host) bool { return h.Address(0).Addr().String() == from })]
	began := time.Now()
	pids, err := owner.Processes()
	for _, pid := range pids {
		if line, _ := os.ReadFile(fmt.Sprint("/proc/", pid, "/cmdline")); hangs && strings.Contains(string(line), serveArgument) {
			err = errors.Join(err, syscall.Kill(pid, syscall.SIGSTOP))
		}
	}
	if !hangs {
		err = errors.Join(err, owner.SetLinks(false), k.kill(owner))
	}
	if err != nil {
		k.b.Fatal(err)
	}
	k.client.await(k.b, time.Second)
	return k.client.longest(began).length()
}

// suffer returns how long the client waits after a fault of the owner, which does not lead.
func (l *lab) suffer(hangs bool, phase time.Duration) time.Duration {
	l.check(l.ThreeVotes(l.tb.Context()))
	owner := l.Next(l.WaitLeader(l.tb))
	l.must("group", "move", name, owner.Name, "--wait", "--yes")
	l.client.await(l.tb, 3*time.Second+phase)
	began := time.Now()
	if hangs {
		l.signal(owner, syscall.SIGSTOP)
	} else {
		l.check(owner.Crash())
	}
	l.client.await(l.tb, time.Second)
	return l.client.longest(began).length()
}

// phaseStep spreads the faults of five rounds over the second between two of keepalived's checks or
// advertisements. Its outage depends on that moment.
const phaseStep = 200 * time.Millisecond

// BenchmarkBesideKeepalived measures how long the client of one address waits. Each result is one
// fault on new hosts, so run it with -benchtime 1x and -count.
func BenchmarkBesideKeepalived(b *testing.B) {
	for _, fault := range []string{"hang", "power"} {
		for system, suffer := range map[string]func(*testing.B, time.Duration) time.Duration{
			"keepalived": func(b *testing.B, phase time.Duration) time.Duration {
				b.Helper()
				return newKeepalivedLab(b).suffer(fault == "hang", phase)
			},
			"group": func(b *testing.B, phase time.Duration) time.Duration {
				b.Helper()
				l := newLab(b, nodes.FaultOptions{})
				l.create(quickCheck)
				return l.suffer(fault == "hang", phase)
			},
			"clone": func(b *testing.B, phase time.Duration) time.Duration {
				b.Helper()
				l := newLab(b, nodes.FaultOptions{})
				l.createClone()
				return l.suffer(fault == "hang", phase)
			},
		} {
			var phase time.Duration
			b.Run(fault+"/"+system, func(b *testing.B) {
				b.ReportMetric(suffer(b, phase).Seconds(), "s/outage")
				phase = (phase + phaseStep) % time.Second
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}
