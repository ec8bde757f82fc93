//go:build system || long

package resources

import (
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

// storeUnchecked writes a private property straight to the registry.
func storeUnchecked(t *testing.T, c *nodes.Cluster, resource, name, value string) {
	t.Helper()
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			id, err := o.ID()
			if err != nil {
				return err
			}
			const sz = 1
			return cl.Batch([]client.Command{
				{Type: client.BatchCreateKey, Name: `Resources\` + id + `\Parameters`},
				{Type: client.BatchSetValue, Name: name, Kind: sz, Data: proplist.AppendText(nil, value)},
			})
		})
	})
}

// The address of a running group is refused. Stored all the same, its duplicate starts on no node,
// and neither its probe nor its deletion removes the address.
func TestDuplicateAddress(t *testing.T) {
	c := nodes.Start(t, nodes.Options{})
	ip, holder := nodes.Free(0, 80), c.Nodes[2]
	c.Group(t, "Web", ipv4("Web IP", ip))
	c.Move(t, "Web", holder)
	c.OnlineGroup(t, "Web")
	c.WaitOnline(t, "Web", holder)
	undisturbed := func(after string) {
		t.Helper()
		for _, n := range c.Nodes {
			if has, err := n.Host.Has(ip.Addr()); err != nil || has != (n == holder) {
				t.Fatalf("after %s, %s has the address: %t, %v", after, n, has, err)
			}
		}
		if state, owner, err := c.Owner("Web"); state != "Online" || owner != holder {
			t.Fatalf("after %s, Web is %s on %v: %v", after, state, owner, err)
		}
	}

	const reason = `is already used by resource "Web IP"`
	c.Group(t, "Dup", nodes.Resource{Name: "Dup IP", Type: "IP Address"})
	if err := c.Set("Dup IP", ipv4("", ip).Properties...); err == nil || !strings.Contains(err.Error(), reason) {
		t.Fatalf("the same address: %v", err)
	}
	storeUnchecked(t, c, "Dup IP", "Address", ip.Addr().String())
	for _, n := range []*nodes.Node{c.Nodes[0], holder} {
		c.Move(t, "Dup", n)
		c.OnlineGroup(t, "Dup")
		c.WaitGroup(t, "Dup", "Failed")
		if why := c.Why("Dup IP"); !strings.Contains(why, reason) {
			t.Errorf("on %s it failed because of %s", n, why)
		}
		undisturbed("a start on " + n.Name)
		c.OfflineGroup(t, "Dup")
		c.WaitGroup(t, "Dup", "Offline")
	}
	c.Must(t, func(cl *client.Client) error { return cl.With(client.Groups, "Dup", cl.DeleteWhole) })
	undisturbed("the deletion")
}
