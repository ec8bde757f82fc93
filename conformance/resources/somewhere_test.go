//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// beacon is an OCF agent that creates a file named after its host while it runs.
const beacon = `#!/bin/sh
lit="%s/lit-$(stat -Lc %%i /proc/self/ns/net)"
case "$1" in
meta-data) cat <<END
<?xml version="1.0"?>
<resource-agent name="beacon" version="1.0"><version>1.0</version><longdesc lang="en">A beacon</longdesc><shortdesc lang="en">A beacon</shortdesc>
<parameters></parameters>
<actions><action name="start" timeout="60s"/><action name="stop" timeout="60s"/><action name="monitor" timeout="60s" interval="10s" depth="0"/>
<action name="meta-data" timeout="5s"/></actions></resource-agent>
END
;;
start) touch "$lit" ;;
stop) rm -f "$lit" ;;
monitor) [ -e "$lit" ] || exit 7 ;;
*) exit 3 ;;
esac
`

// A group moves or fails over only to nodes that support its resource types. If none is left, it
// waits for one.
func TestTypeOnSomeNodes(t *testing.T) {
	dir := sharedDir(t)
	agent := filepath.Join(dir, "test", "beacon")
	if err := errors.Join(os.Mkdir(filepath.Dir(agent), 0o755), os.WriteFile(agent, fmt.Appendf(nil, beacon, dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	c := nodes.Start(t, nodes.Options{Before: func(n *nodes.Node) error {
		if n.Name == "NODE3" {
			return nil
		}
		b, err := os.ReadFile(n.Config())
		if err != nil {
			return err
		}
		return os.WriteFile(n.Config(), []byte(strings.Replace(string(b), `ocf_dir: ""`, "ocf_dir: "+dir, 1)), 0o600)
	}})
	const kind = "ocf:test:beacon"
	nodes.Wait(t, func() error {
		return c.Do(func(cl *client.Client) error {
			owners, err := cl.TypeOwners(kind)
			if slices.Sort(owners); err == nil && !slices.Equal(owners, []string{"NODE1", "NODE2"}) {
				err = fmt.Errorf("%s is on %q", kind, owners)
			}
			return err
		})
	})
	without := c.Nodes[2]
	c.Group(t, "Coast", nodes.Resource{Name: "Beacon", Type: kind})
	c.OnlineGroup(t, "Coast")
	owner := c.WaitOnline(t, "Coast", nil)
	lit := func(want int) {
		t.Helper()
		if on, err := filepath.Glob(dir + "/lit-*"); err != nil || len(on) != want {
			t.Errorf("lit: %q, %v, want %d", on, err, want)
		}
	}
	lit(1)
	refused := c.Do(func(cl *client.Client) error {
		return cl.With(client.Groups, "Coast", func(g *client.Object) error {
			return cl.With(client.Nodes, without.Name, func(n *client.Object) error { return g.MoveGroup(n, 0) })
		})
	})
	if s := client.Status(0); !errors.As(refused, &s) || s == 997 {
		t.Errorf("moved to a node without the type: %v", refused)
	}
	other := c.Nodes[0]
	if owner == other {
		other = c.Nodes[1]
	}
	c.Move(t, "Coast", other)
	c.WaitOnline(t, "Coast", other)
	lit(1)
	for _, n := range []*nodes.Node{other, owner} { // after the second stop, only NODE3 runs
		if err := n.Stop(); err != nil {
			t.Fatal(err)
		}
		c.WaitActive(t)
		if n == other {
			c.WaitOnline(t, "Coast", owner)
			lit(1)
		}
	}
	state, on, err := c.Owner("Coast")
	if err != nil || state == "Online" {
		t.Errorf("without its type the group is %s on %s, %v", state, on, err)
	}
	lit(0)
	if err := other.Restart(); err != nil {
		t.Fatal(err)
	}
	c.WaitOnline(t, "Coast", other)
	lit(1)
}
