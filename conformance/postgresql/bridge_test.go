//go:build long

package postgresql

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/internal/rig"
)

// containerBridge is what podman sets up for its first container.
const containerBridge = `ip link add podman0 type bridge
ip address add 10.88.0.1/16 dev podman0
ip link add veth0 type veth peer name inside
ip link set veth0 master podman0 up
ip link set inside up
ip link set podman0 up`

// The bridge of a container has the best metric, but leads to no other node.
func TestBesideContainerBridge(t *testing.T) {
	c := start(t, options{})
	addBridge := func(m *rig.Member) {
		_, err := c.shell(m, containerBridge)
		c.check(err)
		c.await(func() error {
			if out := c.must("interface", "list"); !strings.Contains(out, m.Name+" - podman0") {
				return fmt.Errorf("the interfaces are\n%s", out)
			}
			return nil
		})
	}
	primary, standbys := c.roles()
	addBridge(standbys[0])
	for line := range strings.Lines(c.must("network", "list")) {
		if strings.Contains(line, "10.88.0.0") { // the test's own adapters are as fast as the bridge
			network, _, _ := strings.Cut(line, "  ")
			c.must("network", "set", network, "Metric=1")
		}
	}
	c.passRole(standbys[0])
	addBridge(primary)
	addBridge(standbys[1])
	c.passRole(primary)
	if out, _ := c.Output(rig.CheckTimeout, "", "validate"); !strings.Contains(out, "ports     pass") { // other checks may fail
		t.Errorf("validate prints\n%s", out)
	}
}
