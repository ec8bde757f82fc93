//go:build system || long

package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// lastWithoutHealthChecks is the last release whose resource hosts ignore HealthCheck.
const lastWithoutHealthChecks release = "396bc96e"

// After an upgrade by reload, a property that the resource's host does not know is reported until
// the resource restarts. One that the host applies is not.
func TestUnknownPropertyIsPending(t *testing.T) {
	for r, want := range map[release][]string{ //nolint:exhaustive // the earlier hosts are like the first of these
		lastWithoutHealthChecks: {"IgnoreARPFrom", "HealthCheck"},
		"79e0e0cc":              {"IgnoreARPFrom"},
	} {
		t.Run(string(r), func(t *testing.T) {
			c := r.start(t, 1)
			n := c.Nodes[0]
			startApplication(t, c)
			reload := func() {
				_, err := n.Clusd("", "reload")
				check(t, err)
				c.WaitActive(t)
			}
			check(t, n.Install(nodes.Clusd()))
			reload()
			nodes.Wait(t, func() error { return c.Set("Server", "HealthCheck=/bin/true") }) // the command version rises
			check(t, c.Set("Address", "IgnoreARPFrom=00:00:5e:00:53:01"))
			awaitPending(t, n, want)
			reload()
			awaitPending(t, n, want)
			for _, verb := range []string{"offline", "online"} {
				_, err := localClusctl(n, "group", verb, group, "--wait", "--yes")
				check(t, err)
			}
			awaitPending(t, n, nil)
		})
	}
}

// localClusctl runs clusctl on a node, through its socket.
func localClusctl(n *nodes.Node, args ...string) (string, error) {
	program, err := nodes.Clusctl()
	if err != nil {
		return "", err
	}
	return nodes.Output("", "env", append([]string{"CLUSCTL_SOCKET=" + filepath.Join(n.StateDir(), "control.sock"), program}, args...)...)
}

func awaitPending(t *testing.T, n *nodes.Node, properties []string) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, err := localClusctl(n, "status", "-o", "wide")
		out = strings.Join(strings.Fields(out), " ") // long lines are wrapped
		for _, name := range properties {
			if !strings.Contains(out, "the change of "+name+" takes effect") {
				return fmt.Errorf("%s is not pending:\n%s", name, out)
			}
		}
		if strings.Count(out, "restart pending") != len(properties) {
			return fmt.Errorf("only %q should be pending:\n%s", properties, out)
		}
		return err
	})
}
