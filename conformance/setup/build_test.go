//go:build system || long

package setup

import (
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// expect runs a command, and checks its exit code and that its output has all the texts.
func expect(t *testing.T, cmd *exec.Cmd, code int, texts ...string) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		t.Fatalf("%s: %v, want exit code %d\n%s", cmd, err, code, out)
	}
	for _, text := range texts {
		if !strings.Contains(string(out), text) {
			t.Fatalf("%s does not print %q:\n%s", cmd, text, out)
		}
	}
	return string(out)
}

// One run names the faults of all machines, and changes none of them.
func TestFaults(t *testing.T) {
	m := nodes.StartMachines(t, 3)
	expect(t, m.Command("clusctl", "cluster", "check", "node1", "node2", "node3"), 0, "0 failed")
	expect(t, m.Command("clusctl", "cluster", "create", "C", "--node", "node1,node2", "--dry-run"), 0, "would join NODE2 through NODE1")
	expect(t, m.Command("clusctl", "cluster", "create", "C", "--node=-oProxyCommand=true"), 2, "is not a machine")
	for _, taken := range []netip.Prefix{m.Hosts[2].Host.Address(0), m.Hosts[2].Host.Address6(0)} {
		expect(t, m.Command("clusctl", "cluster", "create", "C", "--node", "node1", "--address", taken.String()), 1, "in use by another machine")
	}

	expect(t, m.Hosts[1].Command("rm", "/usr/local/bin/clusd"), 0)
	expect(t, m.Hosts[2].Command("clusd", "form", "--name", "OTHER", "--node", "NODE3", "--addr", "10.79.0.3"), 0)
	list := []string{"node1", "10.79.0.1", nodes.Guest + "@node1", "node2", "node3", "10.79.0.254"}
	faults := []string{
		"10.79.0.1: has the name NODE1", "@node1: cannot run clusd as root", "node2: clusd is not installed",
		"10.79.0.254: cannot be reached", "node3: is a member of a cluster",
	}
	expect(t, m.Command("clusctl", append([]string{"cluster", "check"}, list...)...), 6, faults...)
	expect(t, m.Command("clusctl", "cluster", "create", "C", "--node", strings.Join(list, ",")), 1, faults...)
	expect(t, m.Hosts[0].Command("test", "-e", "/etc/clusd", "-o", "-e", "/var/lib/clusd"), 1)
}

// A build fails on the first machine and then on the second, and each further run continues it.
func TestBuild(t *testing.T) {
	m := nodes.StartMachines(t, 3)
	create := func() *exec.Cmd {
		return m.Command("clusctl", "cluster", "create", "built", "--node", "node1,"+nodes.Operator+"@node2", "--address", "10.79.0.100", "--timing", "tolerant")
	}
	for _, h := range m.Hosts {
		expect(t, h.Command("systemctl", "mask", "clusd"), 0)
	}
	for _, h := range m.Hosts[:2] {
		expect(t, create(), 1, "start clusd on "+strings.ToUpper(h.Name)+": ", "clusd.service is masked", "run the same command again")
		expect(t, h.Command("systemctl", "unmask", "clusd"), 0)
	}
	expect(t, create(), 0, "NODE2 is an active node of cluster BUILT; console: https://10.79.0.2:3347/")
	expect(t, m.Command("clusctl", "node", "list"), 0, "NODE1", "NODE2")
	if out := expect(t, m.Command("clusctl", "login", "list", "-o", "name"), 0); out != "BUILT\n" {
		t.Errorf("three runs have saved the logins %q", out)
	}
	expect(t, m.Command("clusctl", "cluster", "create", "built", "--node", "node3", "--login", "built", "--dry-run"), 2, "belongs to another cluster")
	nodes.Wait(t, func() error { return m.Command("curl", "--insecure", "--fail", "https://10.79.0.100:3347/").Run() })

	wrong := create()
	wrong.Args, wrong.Stdin = append(wrong.Args, "--password-stdin"), strings.NewReader("it's $another one\n")
	expect(t, wrong, 1, "with another password")
	expect(t, m.Command("clusctl", "cluster", "create", "OTHER", "--node", "node3,node2"), 1, "node2: is a member of another cluster, BUILT")

	// The third machine adds itself, and is then left as a join leaves it whose answer was lost:
	// admitted by the cluster, with nothing but a key.
	third := m.Hosts[2]
	expect(t, third.Command("clusctl", "node", "add", "localhost", "--via", "node2"), 1, "is masked")
	expect(t, third.Command("sh", "-ec", "systemctl unmask clusd; rm -r /var/lib/clusd/db/*"), 0)
	expect(t, m.Command("clusctl", "node", "add", "node3"), 1, "the cluster has a node NODE3 already")
	expect(t, third.Command("sh", "-ec", "umask 077; openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 >/var/lib/clusd/db/join.key"), 0)
	expect(t, m.Command("clusctl", "node", "add", "node3"), 0, "NODE3 is an active node of cluster BUILT; console: https://10.79.0.3:3347/")
	expect(t, m.Command("clusctl", "node", "add", "node3", "--dry-run"), 0, "Nothing to do.")
	expect(t, m.Command("clusctl", "node", "evict", "node3", "--yes"), 0)
	expect(t, m.Command("clusctl", "node", "add", "node3"), 0, "join NODE3")
	if out := expect(t, m.Command("clusctl", "node", "list"), 0); strings.Count(out, "NODE") != 3 {
		t.Errorf("want three nodes:\n%s", out)
	}
}
