//go:build system || long

package resources

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/opnums/client"

	"clusd/conformance/soak"
)

// rpcclient runs a command of Samba's rpcclient against an address, from the clients' namespace.
func rpcclient(c *nodes.Cluster, address, command string) (out string, err error) {
	err = c.Network.Do(func() error {
		out, err = nodes.Output("", "rpcclient", "ncacn_ip_tcp:"+address+"[seal]", "-U", nodes.User+"%"+nodes.Password, "-c", command)
		return err
	})
	return out, err
}

// The endpoint mapper and ClusAPI answer at the cluster's address on whichever node owns it, and
// report that node's name.
func TestAccessPoint(t *testing.T) {
	ip := nodes.Free(0, 200)
	c := nodes.Start(t, nodes.Options{Form: []string{"--ip", ip.String()}})
	seen := nodes.Record(t, c.Network)
	const group = "Cluster Group"
	owner := c.WaitOnline(t, group, nil)
	var connected *client.Client // knows only the cluster's address
	if err := c.Network.Do(func() (err error) {
		connected, err = client.Dial(t.Context(), client.Config{Nodes: []string{ip.Addr().String()}, User: nodes.User, Password: nodes.Password})
		return err
	}); err != nil {
		t.Fatal(err)
	}
	defer connected.Close()
	answers := func() {
		t.Helper()
		var name, node string
		nodes.Wait(t, func() error { // clusd listens shortly after the address is added
			return c.Network.Do(func() error {
				return connected.Do(t.Context(), func() (err error) {
					name, node, err = connected.ClusterName()
					return err
				})
			})
		})
		if name != "TESTS" || node != owner.Name {
			t.Errorf("the client that connected before the move reaches cluster %s on %s, want %s", name, node, owner)
		}
		nodes.Wait(t, func() error {
			out, err := rpcclient(c, ip.Addr().String(), "clusapi_get_cluster_name")
			if err != nil {
				return err
			}
			for _, want := range []string{"ClusterName: TESTS", "NodeName: " + owner.Name} {
				if !strings.Contains(out, want) {
					return fmt.Errorf("rpcclient prints %s, want %s", out, want)
				}
			}
			return nil
		})
	}
	answers()

	var got []string
	c.Must(t, func(cl *client.Client) error {
		return cl.With(client.Groups, group, func(o *client.Object) (err error) {
			got, err = o.Members()
			return err
		})
	})
	if want := []string{"Cluster IP Address", "Cluster Name"}; strings.Join(got, ",") != strings.Join(want, ",") {
		t.Errorf("the core group has %v, want %v", got, want)
	}
	for name, want := range map[string]string{"Address": ip.Addr().String(), "SubnetMask": "255.255.255.0", "Network": "Cluster Network 1"} {
		if got, err := c.Property("Cluster IP Address", name); err != nil || got != want {
			t.Errorf("%s is %q, %v; want %q", name, got, err, want)
		}
	}
	c.OfflineGroup(t, group)
	c.WaitGroup(t, group, "Offline")
	const core = client.Status(5026) // ERROR_CORE_RESOURCE
	if err := c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, "Cluster Name", (*client.Object).Delete)
	}); !errors.Is(err, core) {
		t.Errorf("deleting the cluster's name: %v, want ERROR_CORE_RESOURCE", err)
	}
	c.OnlineGroup(t, group)
	owner = c.WaitOnline(t, group, nil)

	for range soak.Rounds(t, 1, 20) {
		for _, to := range others(c, owner) {
			c.Move(t, group, to)
			owner = c.WaitOnline(t, group, to)
			answers()
		}
		was := owner
		if err := was.Crash(); err != nil {
			t.Fatal(err)
		}
		owner = c.WaitElsewhere(t, group, was)
		answers()
		if err := was.Restart(); err != nil {
			t.Fatal(err)
		}
		c.WaitActive(t)
	}
	// A modifying call also works through the cluster's address.
	nodes.Wait(t, func() error {
		_, err := rpcclient(c, ip.Addr().String(), "clusapi_offline_resource 'Cluster Name'")
		return err
	})
	c.WaitState(t, "Cluster Name", "Offline")
	seen.Check(t, ip.Addr())
}

// clusd form refuses an unusable cluster address before it creates anything.
func TestAccessPointRefused(t *testing.T) {
	nodes.Start(t, nodes.Options{Nodes: 1, Before: func(n *nodes.Node) error {
		for ip, want := range map[string]string{
			"10.79.0.1/24":   "this node's own address",
			"192.0.2.1/24":   "in no network of this node: it has 10.79.0.0/24",
			"10.79.0.200":    "with the length of its prefix",
			"10.79.0.0/24":   "not allowed",
			"not an address": "not allowed",
		} {
			if _, err := n.Clusd("", "form", "--name", "OTHER", "--ip", ip); err == nil || !strings.Contains(err.Error(), want) {
				return fmt.Errorf("--ip %s: %w, want %s", ip, err, want)
			}
		}
		return nil
	}})
}
