// Package guestlab runs clusters whose nodes each have a real libvirtd, and guests that count.
//
// [Start] forms the cluster. Each node shares a mount namespace with its [Hypervisor], which has no
// network. [Lab.AddGuest] adds a guest under QEMU's emulation, whose program is counter.asm. The test
// fails if a number of a guest appears twice, if two copies execute, or if a copy continues from an
// old memory. [Guest.Boots] tells a reboot from a migration.
package guestlab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/need"
)

// Lab is a cluster with a hypervisor on each node.
type Lab struct {
	*nodes.Cluster
	Hypervisors []*Hypervisor // by Node.Index
	Shared      string        // a directory that all nodes see

	dir    string
	guests int // counts the calls of NewGuest
}

// Start forms a cluster with nodes.Start. The test fails if the nodes leave a QEMU behind.
//
// With Options.Furnish, clusd gets a mount namespace of its own, so that libvirt does not see the
// disks that it mounts.
func Start(tb testing.TB, o nodes.Options) *Lab {
	tb.Helper()
	l := StartHypervisors(tb, cmp.Or(o.Nodes, 3))
	tb.Cleanup(func() {
		for _, h := range l.Hypervisors {
			if pids, err := h.host.ProcessesWith(emulator); !tb.Failed() && (err != nil || pids != nil) {
				tb.Errorf("%s has the QEMU processes %v after clusd stopped, error: %v", h.Name, pids, err)
			}
		}
	})
	// The last argument is the configuration file, in a directory with the node's name.
	enter := fmt.Sprintf(`for config; do :; done
exec nsenter --mount --target "$(cat "%s/$(basename "$(dirname "$config")")/pid")" `, l.dir)
	if o.Furnish != "" {
		script := filepath.Join(l.dir, "furnish")
		must(tb, os.WriteFile(script, []byte(o.Furnish+"\nexec \"$@\"\n"), 0o600))
		enter += "unshare --mount sh -e " + script
	}
	o.Furnish = enter + ` "$@"`
	l.Cluster = nodes.Start(tb, o)
	return l
}

// StartHypervisors returns a lab without a cluster.
func StartHypervisors(tb testing.TB, count int) *Lab {
	tb.Helper()
	need.Programs(tb, "libvirtd", "virsh", emulator, "tini", "as", "objcopy")
	// Sweep looks below nodes.Dir, and the paths of sockets must be short.
	dir, err := os.MkdirTemp(nodes.Dir(), "g") //nolint:usetesting // see above
	must(tb, err)
	l := &Lab{dir: dir, Shared: filepath.Join(dir, "shared")}
	must(tb, os.Mkdir(l.Shared, 0o755))
	for i, host := range nodes.NewNetwork(tb, count, 0).Hosts {
		name := fmt.Sprint("NODE", i+1)
		h := &Hypervisor{Name: name, dir: filepath.Join(dir, name), host: host}
		l.Hypervisors = append(l.Hypervisors, h)
		tb.Cleanup(func() { h.end(tb) })
		must(tb, h.configure(i+1))
		must(tb, h.boot())
	}
	return l
}

// On returns the hypervisor of a node.
func (l *Lab) On(n *nodes.Node) *Hypervisor { return l.Hypervisors[n.Index] }

// Crash cuts the power of a node and its hypervisor. Restart undoes it.
func (l *Lab) Crash(n *nodes.Node) error { return errors.Join(n.Crash(), l.On(n).host.KillAll()) }

// Restart boots a node that has crashed.
func (l *Lab) Restart(n *nodes.Node) error {
	if err := l.On(n).boot(); err != nil {
		return err
	}
	return n.Restart()
}

// ClusctlCommand returns a command that runs clusctl --yes against a node, on the clients' host.
func (l *Lab) ClusctlCommand(ctx context.Context, n *nodes.Node, args ...string) *exec.Cmd {
	program, err := nodes.Clusctl()
	cmd := exec.CommandContext(ctx, "nsenter", append([]string{"--net=/run/netns/" + l.Network.Clients, program, "--yes"}, args...)...)
	cmd.Err = errors.Join(cmd.Err, err)
	cmd.Env = []string{
		"CLUSCTL_HOST=" + n.Address(), "CLUSCTL_USER=" + nodes.User, "CLUSCTL_PASSWORD=" + nodes.Password,
		"CLUSCTL_PROFILE=" + filepath.Join(l.dir, "no-profile"), "PATH=" + os.Getenv("PATH"),
	}
	return cmd
}

// Clusctl runs clusctl against a node, and returns its output and its errors.
func (l *Lab) Clusctl(ctx context.Context, n *nodes.Node, args ...string) (string, error) {
	out, err := l.ClusctlCommand(ctx, n, args...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("clusctl %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

// MustClusctl is like Clusctl, but fails the test on an error.
func (l *Lab) MustClusctl(tb testing.TB, n *nodes.Node, args ...string) string {
	tb.Helper()
	out, err := l.Clusctl(tb.Context(), n, args...)
	must(tb, err)
	return out
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
