//go:build system || long

package resources

import (
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// clientNetwork is a cluster with default policies, and one service on each node. The services are
// on network 0.
type clientNetwork struct {
	*nodes.Cluster
	t        *testing.T
	services []*service
}

func startClientNetwork(t *testing.T, o nodes.Options) *clientNetwork {
	t.Helper()
	o.Timing = "standard"
	c := &clientNetwork{Cluster: nodes.Start(t, o), t: t}
	for i := range c.Nodes {
		c.services = append(c.services, newService(t, c.Cluster, i, 0))
	}
	return c
}

func (c *clientNetwork) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// awaitClients waits until a client reaches every service, and logs how long that took.
func (c *clientNetwork) awaitClients(after string) {
	c.t.Helper()
	began := time.Now()
	for _, s := range c.services {
		nodes.Wait(c.t, func() error {
			return c.Network.Do(func() error {
				conn, err := net.DialTimeout("tcp4", s.listen.String(), 200*time.Millisecond)
				if err == nil {
					conn.Close()
				}
				return err
			})
		})
	}
	c.t.Logf("all services answer %v after %s", time.Since(began).Round(100*time.Millisecond), after)
}

// wantStarts checks how often each application has started, and that none ran twice.
func (c *clientNetwork) wantStarts(want ...int) {
	c.t.Helper()
	for i, s := range c.services {
		s.awaitWrite(c.t)
		if got := len(s.runs(c.t, 0)); got != want[i] {
			c.t.Fatalf("%s has started %d times, want %d: %s", s.name, got, want[i], c.Why(s.name+"-ip"))
		}
	}
}

// awaitOutput waits until clusctl on a node prints all the given texts, whatever its exit code.
func (c *clientNetwork) awaitOutput(on *nodes.Node, command string, want ...string) {
	c.t.Helper()
	program, err := nodes.Clusctl()
	c.must(err)
	began := time.Now()
	nodes.Wait(c.t, func() error {
		cmd := exec.CommandContext(c.t.Context(), "ip", append([]string{"netns", "exec", on.Host.Namespace, program}, strings.Fields(command)...)...)
		cmd.Env = []string{
			fmt.Sprint("CLUSCTL_HOST=", on.Address()), "CLUSCTL_USER=" + nodes.User,
			"CLUSCTL_PASSWORD=" + nodes.Password, "CLUSCTL_PROFILE=" + filepath.Join(nodes.Dir(), "no-profile"),
		}
		out, _ := cmd.CombinedOutput()
		for _, text := range want {
			if !strings.Contains(string(out), text) {
				return fmt.Errorf("clusctl %s lacks %q:\n%s", command, text, out)
			}
		}
		c.t.Logf("clusctl %s after %v:\n%s", command, time.Since(began).Round(time.Second), out)
		return nil
	})
}

// A restart of the clients' switch restarts nothing. A port that passes nothing loses its group.
func TestClientSwitch(t *testing.T) {
	c := startClientNetwork(t, nodes.Options{})
	c.must(c.Network.SetCarrier(0, false))
	time.Sleep(6 * time.Second) // longer than a lease, and than the interval of the checks
	c.awaitOutput(c.Nodes[0], "status", `clients cannot reach group "service1"`, "no other node has a working interface")
	c.awaitOutput(c.Nodes[0], "why service1", `eth0" has no carrier`)
	for _, n := range c.Nodes {
		time.Sleep(time.Second)
		c.must(c.Network.SetCarrier(0, true, n.Host))
	}
	c.awaitClients("the last port has returned")
	c.awaitOutput(c.Nodes[0], "status", "all is well")
	c.wantStarts(1, 1, 1)

	c.must(c.Network.SetPorts(0, nodes.PortFault{Dead: true}, c.Nodes[1].Host))
	c.awaitClients("a port has died")
	c.wantStarts(1, 2, 1)
	c.awaitOutput(c.Nodes[0], "why service1", `eth0" reaches no other node`)
}
