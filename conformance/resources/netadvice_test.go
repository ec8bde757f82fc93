//go:build system || long

package resources

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// followNetworkAdvice waits until the status has advice that matches a pattern. It runs the command
// in the pattern's first group in a shell, with the clients' address as ROUTER.
func followNetworkAdvice(t *testing.T, n *nodes.Node, pattern string) {
	t.Helper()
	var found []string
	nodes.Wait(t, func() error {
		status, _ := clusctlLine(n, "status")
		if found = regexp.MustCompile(pattern).FindStringSubmatch(status); found == nil {
			return fmt.Errorf("the status does not match %s: %s", pattern, status)
		}
		return nil
	})
	line := strings.Replace(found[1], "ROUTER", nodes.ClientAddress(0).String(), 1)
	cmd := exec.CommandContext(t.Context(), "ip", "netns", "exec", n.Host.Namespace, "sh", "-c", line)
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(clusctl())+":"+os.Getenv("PATH"),
		"CLUSCTL_HOST="+n.Address(), "CLUSCTL_USER="+nodes.User, "CLUSCTL_PASSWORD="+nodes.Password)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", line, err, out)
	}
}

// A network whose addresses were removed is a problem until it gets the Role 0.
func TestRetiredNetwork(t *testing.T) {
	c := &clientNetwork{Cluster: nodes.Start(t, nodes.Options{Timing: "standard"}), t: t}
	first := c.Nodes[0]
	for _, n := range c.Nodes {
		c.must(n.Host.Command("", "ip", "address", "flush", "dev", "eth1"))
	}
	const update = "cluster update --run true --node NODE3 --dry-run"
	c.awaitOutput(first, update, "the cluster is not well")
	followNetworkAdvice(t, first, `if it is retired, run (clusctl network set .*? Role=0)`)
	c.awaitOutput(first, "status", "all is well")
	c.awaitOutput(first, update, "would update NODE3")
}
