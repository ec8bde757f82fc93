//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// adapter is a script that adds an adapter on a separate network, cuts its link or removes it.
const adapter = `case "$1" in
add) ip link add own type veth peer name other && ip addr add 10.80.0.1/24 dev own && ip link set own up && ip link set other up ;;
cut) ip link set other down ;;
remove) ! ip link show own >/dev/null 2>&1 || ip link del own ;;
esac
`

// The conformance cases that need a changing adapter or a third-party resource type pass.
func TestSuite(t *testing.T) {
	const kind = "Example Beacon"
	dir := sharedDir(t)
	program, script := filepath.Join(dir, "beacon"), filepath.Join(dir, "adapter")
	if err := nodes.Command("", "go", "build", "-o", program, "clusd/resmon/sdk/example"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(script, []byte(adapter), 0o600); err != nil {
		t.Fatal(err)
	}
	c := nodes.Start(t, nodes.Options{Nodes: 1, Config: fmt.Sprintf("resources:\n  ocf_dir: \"\"\n  types_dir: %s\n", dir)})
	everyNodeHas(t, c, kind)
	host := c.Nodes[0].Host
	var out string
	err := host.Do(func() (err error) {
		out, err = nodes.Output("", nodes.Clusd(), "conformance", "--target", host.Address(0).Addr().String(), "--user", nodes.User+"%"+nodes.Password,
			"--run", `NETWORK_(ADDED|STATE|DELETED)|DLL_UPGRADED|the network is gone|^SetNetworkName: that of another`,
			"--adapter-command", "sh "+script, "--upgrade", kind+"="+program)
		return err
	})
	if err == nil && !strings.Contains(out, "10 of 10 passed, 0 known to differ, 0 left out") {
		err = errors.New(out)
	}
	if err != nil {
		t.Error(err)
	}
	expectTypeEvent(t, c, nodes.Resource{Name: "Beacon", Type: kind, Properties: []string{"Path=" + filepath.Join(dir, "lit")}})
}

// expectTypeEvent checks that clients receive a notification that the resource type's own code
// raises. No client request can cause one.
func expectTypeEvent(t *testing.T, c *nodes.Cluster, r nodes.Resource) {
	t.Helper()
	var port *client.Port
	c.Must(t, func(cl *client.Client) (err error) {
		port, err = cl.OpenPort([]string{"type", "resource"})
		return err
	})
	c.Group(t, "Coast", r)
	c.Online(t, r.Name)
	c.WaitProperty(t, r.Name, "LitBy", func(by string) bool { return by != "" })
	c.Offline(t, r.Name)
	c.Must(t, func(*client.Client) error {
		notified := false
		for {
			events, err := port.Next()
			if err != nil {
				return err
			}
			for _, e := range events {
				notified = notified || e.Object == "type" && e.Name == r.Type && e.What == "specific"
				if e.Name == r.Name && e.Detail == "OfflinePending" { // this event follows the type's
					if !notified {
						t.Errorf("%s sent no notification", r.Type)
					}
					return nil
				}
			}
		}
	})
}
