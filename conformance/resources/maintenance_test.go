//go:build system || long

package resources

import (
	"fmt"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// A group in maintenance mode stays on a node that loses power. After the mode has ended, a resource
// that may have been started there by hand waits until a client confirms that it is stopped.
func TestMaintenanceNodeLoss(t *testing.T) {
	c := nodes.Start(t, nodes.Options{})
	c.Group(t, "Web", ipv4("Web IP", nodes.Free(0, 130)))
	c.Group(t, "Other", nodes.Resource{Name: "App", Type: "Generic Application", Properties: []string{"CommandLine=/bin/sleep 86399"}})
	lost := c.Nodes[2]
	for _, group := range []string{"Web", "Other"} {
		c.Move(t, group, lost)
		c.OnlineGroup(t, group)
		c.WaitOnline(t, group, lost)
	}
	maintain := func(on bool) {
		t.Helper()
		c.Must(t, func(cl *client.Client) error {
			return cl.With(client.Groups, "Web", func(o *client.Object) error { return o.SetMaintenance(on) })
		})
	}
	maintain(true)
	if err := lost.Crash(); err != nil {
		t.Fatal(err)
	}
	c.WaitElsewhere(t, "Other", lost)
	nodes.Wait(t, func() error {
		state, owner, err := c.Owner("Web")
		if err == nil && (state != "Offline" || owner != lost) {
			err = fmt.Errorf("the group in maintenance mode is %s on %s", state, owner)
		}
		return err
	})
	maintain(false)
	c.WaitGroup(t, "Web", "Failed")
	c.OnlineGroup(t, "Web")
	c.WaitElsewhere(t, "Web", lost)
	if err := lost.Restart(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
}
