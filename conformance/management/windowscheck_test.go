//go:build system || long

package management

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/report"
	"clusd/internal/host/dnsdomain"
	"clusd/internal/testkit/need"
)

// The check names what the cluster lacks, and passes once its advice has been followed.
func TestWindowsCheck(t *testing.T) {
	need.Programs(t, "smbd")
	hosts := filepath.Join(t.TempDir(), "hosts")
	lines := fmt.Sprintf("%s %s.lab.example %[2]s\n", clusterAddress.Addr(), nodes.ClusterName)
	c := start(t, nodes.Options{OwnMounts: true, Furnish: "mount --bind " + hosts + " /etc/hosts", Before: func(n *nodes.Node) error {
		lines += fmt.Sprintf("%s %s.lab.example %[2]s\n", n.Address(), n.Name)
		if n.Index == 1 {
			replaceInConfig(t, n, "management: true", "management: false")
		}
		return os.WriteFile(hosts, []byte(lines), 0o644)
	}})
	first, second := c.Nodes[0], c.Nodes[1]
	waitLogged(t, first, "serving SMB")
	if err := first.Host.Drop("tcp dport 445"); err != nil {
		t.Fatal(err)
	}
	out, err := checkWindows(t, c, "--tools", "10")
	if err == nil || !strings.Contains(err.Error(), "exit status 6") {
		t.Errorf("a cluster that is not ready: error = %v", err)
	}
	out = strings.Join(strings.Fields(out), " ")
	for _, want := range []string{
		second.Name + " serves neither WMI nor the event log", second.Name + " serves no SMB",
		fmt.Sprintf("TCP port 445 (SMB) of %s at %s is not reachable from %s", first.Name, first.Address(), second.Name),
		fmt.Sprintf("hosts file: %s %s.%s %[2]s", clusterAddress.Addr(), nodes.ClusterName, dnsdomain.Local()),
		"accounts pass", "the tools of 2019 may refuse it",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the check does not say %q:\n%s", want, out)
		}
	}

	replaceInConfig(t, second, "management: false", "management: true")
	if _, err = second.Clusd("", "reload"); err != nil {
		t.Fatal(err)
	}
	if err = c.Network.Heal(); err != nil {
		t.Fatal(err)
	}
	if err = c.Set("Cluster Name", "DnsZone=lab.example"); err != nil {
		t.Fatal(err)
	}
	waitLogged(t, second, "serving SMB")
	// The first node may have read the hosts file before it had the second one's line.
	nodes.Wait(t, func() error {
		out, err = checkWindows(t, c, "--strict", "--tools", "11", "-o", "json")
		return err
	})
	var r report.Report
	if err = json.Unmarshal([]byte(out), &r); err != nil || r.Status != report.Pass || !strings.Contains(out, "TESTS.lab.example") {
		t.Errorf("a cluster that is ready: error = %v\n%s", err, out)
	}
}

func checkWindows(t *testing.T, c *nodes.Cluster, args ...string) (string, error) {
	t.Helper()
	program, err := nodes.Clusctl()
	if err != nil {
		t.Fatal(err)
	}
	command := []string{"CLUSCTL_PASSWORD=" + nodes.Password, program, "--host", c.Nodes[0].Address(), "--user", nodes.User, "windows", "check"}
	return runClient(t, c, "", "env", append(command, args...)...)
}

func replaceInConfig(t *testing.T, n *nodes.Node, old, replacement string) {
	t.Helper()
	text, err := os.ReadFile(n.Config())
	if err == nil {
		err = os.WriteFile(n.Config(), []byte(strings.Replace(string(text), old, replacement, 1)), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}
