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

// adapter is an adapter on a network of its own, whose link is at the other end.
const adapter = `case "$1" in
add) ip link add own type veth peer name other && ip addr add 10.80.0.1/24 dev own && ip link set own up && ip link set other up ;;
cut) ip link set other down ;;
remove) ! ip link show own >/dev/null 2>&1 || ip link del own ;;
esac
`

// The conformance suite finds what it does on a node that gets and loses an adapter, and has a resource type of a third party.
func TestSuite(t *testing.T) {
	const kind = "Example Beacon"
	dir := everywhere(t)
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
	typeSpeaks(t, c, nodes.Resource{Name: "Beacon", Type: kind, Properties: []string{"Path=" + filepath.Join(dir, "lit")}})
}

// typeSpeaks hears what the code of a type tells clients, which no request of theirs brings about.
func typeSpeaks(t *testing.T, c *nodes.Cluster, r nodes.Resource) {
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
		told := false
		for {
			events, err := port.Next()
			if err != nil {
				return err
			}
			for _, e := range events {
				told = told || e.Object == "type" && e.Name == r.Type && e.What == "specific"
				if e.Name == r.Name && e.Detail == "OfflinePending" { // which comes later
					if !told {
						t.Errorf("%s has told nothing", r.Type)
					}
					return nil
				}
			}
		}
	})
}
