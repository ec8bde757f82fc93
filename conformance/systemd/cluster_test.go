//go:build system || long

package systemd

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

func TestMain(m *testing.M) { os.Exit(nodes.Main(m)) }

// cluster is a cluster with default settings. Root on a node needs no account for clusctl.
type cluster struct{ *nodes.Machines }

// start boots machines, builds a cluster of them as users do, and waits until it is well.
func start(tb testing.TB, size int) cluster {
	tb.Helper()
	c := cluster{nodes.StartMachines(tb, size)}
	var names []string
	for _, m := range c.Hosts {
		names = append(names, m.Name)
	}
	if out, err := c.Command("clusctl", "cluster", "create", "TESTS", "--node", strings.Join(names, ",")).CombinedOutput(); err != nil {
		tb.Fatalf("%v\n%s", err, out)
	}
	c.awaitWell(tb)
	return c
}

// awaitWell waits until status reports no problem.
func (c cluster) awaitWell(tb testing.TB) {
	tb.Helper()
	well := "all is well"
	if len(c.Hosts) > 2 {
		well += `\s+survives the loss of any one node`
	}
	c.Hosts[0].Await(tb, "clusctl status", well)
}

// everywhere runs a script on all machines.
func (c cluster) everywhere(t *testing.T, script string) {
	t.Helper()
	for _, m := range c.Hosts {
		m.Must(t, script)
	}
}

// addGroup creates an offline group on a node, with one resource of the same name.
func (c cluster) addGroup(tb testing.TB, owner *nodes.Machine, name, kind, properties string) {
	tb.Helper()
	owner.Must(tb, fmt.Sprintf(`clusctl group create %[1]s
clusctl resource create %[1]s --group %[1]s --type '%[2]s' %[3]s
clusctl group list --owner %[4]s -o name | grep -qx %[1]s || clusctl group move %[1]s %[4]s --wait --yes`, name, kind, properties, owner.Name))
}

// cutOff drops the packets between a machine and the others. Clients still reach it.
func (c cluster) cutOff(t *testing.T, m *nodes.Machine) {
	t.Helper()
	must(t, m.CutOff())
}

// heal undoes cutOff.
func (c cluster) heal(t *testing.T) {
	t.Helper()
	must(t, c.Network.Heal())
}

// imageScript creates the container image localhost/busybox.
const imageScript = `mkdir -p /tmp/image/bin && cp /bin/busybox /tmp/image/bin && ln -s busybox /tmp/image/bin/sh
tar -cC /tmp/image . | podman import --quiet - localhost/busybox`

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
