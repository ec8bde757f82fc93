//go:build system || long

package resources

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/internal/api/report"
	"clusd/internal/testkit/sigstop"
)

// validateOn runs clusctl validate on a node. It returns the exit code, and the warnings and errors
// of the given checks as lines.
func validateOn(t *testing.T, n *nodes.Node, checks ...string) (code int, problems []string) {
	t.Helper()
	cmd := exec.Command("ip", "netns", "exec", n.Host.Namespace, clusctl(), "validate", "-o", "json")
	cmd.Env = append(os.Environ(), "CLUSCTL_HOST="+n.Address(), "CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	var r report.Report
	if invalid := json.Unmarshal(out, &r); invalid != nil {
		t.Fatalf("%v, %v: %s%s", err, invalid, out, &stderr)
	}
	for _, c := range r.Checks {
		if !slices.Contains(checks, c.ID) {
			continue
		}
		if c.Status == report.Skipped {
			problems = append(problems, c.ID+" skipped")
		}
		for _, f := range c.Findings {
			if f.Status != report.Pass {
				problems = append(problems, fmt.Sprintf("%s %s: %s", c.ID, f.Status, f.Message))
			}
		}
	}
	return cmd.ProcessState.ExitCode(), problems
}

// wantProblems checks that each pattern matches one problem, and that there are no others.
func wantProblems(t *testing.T, problems []string, patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		if !slices.ContainsFunc(problems, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("no finding matches %s", pattern)
		}
	}
	if t.Failed() || len(problems) != len(patterns) {
		t.Fatalf("want %d findings, got:\n%s", len(patterns), strings.Join(problems, "\n"))
	}
}

// TestValidate validates a healthy cluster, and then one with faults that stop nothing yet.
func TestValidate(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "bin", "shop")
	c := nodes.Start(t, nodes.Options{
		Config: "auth:\n  policy: local\n", OwnMounts: true,
		Furnish: fmt.Sprintf(`mkdir -p %[1]s/bin && mount -t tmpfs tmpfs %[1]s/bin && cp /bin/sleep %[2]s &&
			printf '10.79.0.%%d node%%d\n' 1 1 2 2 3 3 >%[1]s/bin/hosts && mount --bind %[1]s/bin/hosts /etc/hosts`, dir, program),
	})
	fileOf := func(n *nodes.Node, path string) string { return fmt.Sprintf("/proc/%d/root%s", n.Process(), path) }
	c.Group(t, "Shop", nodes.Resource{Name: "shop", Type: "Generic Application", Properties: []string{"CommandLine=" + program + " 1000"}})
	c.OnlineGroup(t, "Shop")
	c.Move(t, "Shop", c.Nodes[0])
	c.WaitOnline(t, "Shop", c.Nodes[0])
	history := c.Why("shop")

	// The disk's speed depends on the machine, and the nodes have no watchdog and no backups.
	checks := []string{"nodes", "versions", "clocks", "network", "ports", "names", "quorum", "programs"}
	nodes.Wait(t, func() error { // the second network and the third vote may still be on their way
		if _, problems := validateOn(t, c.Nodes[1], checks...); problems != nil {
			return errors.New(strings.Join(problems, "\n"))
		}
		return nil
	})

	err := errors.Join(
		// The switch port of NODE3 on the second network, which the nodes' own MTUs do not reveal.
		nodes.Command("", "ip", "-n", c.Network.Clients, "link", "set", "p1.2", "mtu", "1400"),
		c.Nodes[1].Host.Drop("tcp dport 135"),
		c.Nodes[1].Host.Drop("iifname eth1 tcp dport 3343"),
		os.Remove(fileOf(c.Nodes[2], program)),
		os.WriteFile(fileOf(c.Nodes[0], "/etc/hosts"), []byte("10.79.0.1 node1\n10.79.0.2 node2\n10.79.0.99 node3\n"), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	var code int
	var problems []string
	nodes.Wait(t, func() error { // Go caches /etc/hosts for 5 s
		if code, problems = validateOn(t, c.Nodes[0], checks...); !strings.Contains(strings.Join(problems, ""), "names warning") {
			return errors.New("the wrong address is not reported")
		}
		return nil
	})
	wantProblems(t, problems,
		`network error: The path from NODE1 to NODE3 on .* drops packets of 1500 bytes`,
		`network error: The path from NODE2 to NODE3 on .* drops packets of 1500 bytes`,
		`network error: The path from NODE3 to NODE1 on .* drops packets of 1500 bytes`,
		`network error: The path from NODE3 to NODE2 on .* drops packets of 1500 bytes`,
		`ports error: TCP port 3343 .* of NODE2 at 10.79.1.2 is not reachable from NODE1, NODE3`,
		`ports warning: TCP port 135 .* of NODE2 at 10.79.0.2 is not reachable from NODE1, NODE3`,
		`names warning: On NODE1, the name NODE3 resolves to \[10.79.0.99\]`,
		`programs error: Resource "shop" of group "Shop" would fail on NODE3: .*shop does not exist`,
	)
	if code != 6 {
		t.Errorf("exit code %d, want 6", code)
	}
	if err = errors.Join(c.Network.Heal(), nodes.Command("", "ip", "-n", c.Network.Clients, "link", "set", "p1.2", "mtu", "1500")); err != nil {
		t.Fatal(err)
	}
	if now := c.Why("shop"); now != history {
		t.Errorf("the resource was disturbed:\n%s\nbefore:\n%s", now, history)
	}
	if log, failed := os.ReadFile(c.Nodes[0].LogFile()); failed != nil || !strings.Contains(string(log), "validate the cluster") {
		t.Errorf("the validation is not audited: %v", failed)
	}

	c.Group(t, "Data", nodes.Resource{Name: "lun", Type: "Physical Disk", Properties: []string{"Device=/dev/disk/by-id/absent"}})
	if _, problems = validateOn(t, c.Nodes[0], "limits"); !strings.Contains(strings.Join(problems, "\n"), "former owner: lun.") {
		t.Errorf("the disk without a reservation is not reported: %v", problems)
	}

	// A node that hangs is a finding, whether or not its lease has ended yet.
	hung := c.Nodes[2]
	if c.WaitLeader(t) == hung {
		hung = c.Nodes[1]
	}
	if err = sigstop.Send(hung.Process()); err != nil {
		t.Fatal(err)
	}
	defer c.WaitActive(t)
	defer hung.Resume()
	_, problems = validateOn(t, c.Nodes[0], "nodes")
	wantProblems(t, problems, hung.Name+`(" is Down| is (down|up), .* was not checked)`)
}
