package nodes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/control"
	"clusd/opnums/client"
)

// Opnums of methods whose only argument is an object, and the status codes that the helpers below
// expect ([MS-CMRP] 3.1.4.2, [MS-ERREF] 2.2).
const (
	opFail           = 16
	opOnline         = 17
	opOffline        = 18
	opOnlineGroup    = 49
	opOfflineGroup   = 50
	ioPending        = client.Status(997)
	alreadyExists    = client.Status(5010)
	dependencyExists = client.Status(5003)
	storedOnly       = client.Status(5024) // the properties apply at the resource's next start
)

// Resource describes a resource to create. Properties have the form "Name=value", with decimal
// numbers and comma-separated lists.
type Resource struct {
	Group, Name, Type string
	Properties        []string
	DependsOn         []string
}

// Group creates an offline group with the given resources.
func (c *Cluster) Group(tb testing.TB, name string, resources ...Resource) {
	tb.Helper()
	c.Must(tb, func(cl *client.Client) error { return unless(cl.CreateGroup(name, 0), alreadyExists) })
	for _, r := range resources {
		r.Group = name
		c.Create(tb, r)
	}
}

// Create creates a resource.
func (c *Cluster) Create(tb testing.TB, r Resource) {
	tb.Helper()
	c.Must(tb, func(cl *client.Client) error {
		return unless(cl.CreateResource(r.Group, r.Name, r.Type), alreadyExists)
	})
	if len(r.Properties) > 0 {
		if err := c.Set(r.Name, r.Properties...); err != nil {
			tb.Fatal(err)
		}
	}
	for _, on := range r.DependsOn {
		c.Must(tb, func(cl *client.Client) error {
			return cl.With(client.Resources, r.Name, func(o *client.Object) error {
				return cl.With(client.Resources, on, func(p *client.Object) error { return unless(o.AddDependency(p), dependencyExists) })
			})
		})
	}
}

func unless(err error, codes ...client.Status) error {
	if s := client.Status(0); errors.As(err, &s) && slices.Contains(codes, s) {
		return nil
	}
	return err
}

// Set sets properties of a resource, each given as "Name=value". If the cluster refuses, the error
// is a client.Status.
func (c *Cluster) Set(resource string, properties ...string) error {
	return c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			known, err := o.Formats()
			if err != nil {
				return err
			}
			var set []client.Property
			for _, p := range properties {
				name, value, _ := strings.Cut(p, "=")
				at := slices.IndexFunc(known, func(k client.Property) bool { return strings.EqualFold(k.Name, name) })
				if at < 0 {
					return fmt.Errorf("resource %s has no property %s", resource, name)
				}
				k := known[at]
				if err := k.SetText(value); err != nil {
					return err
				}
				set = append(set, k)
			}
			return unless(o.SetProperties(set), storedOnly)
		})
	})
}

// Property returns a property of a resource as clusctl prints it.
func (c *Cluster) Property(resource, name string) (value string, err error) {
	err = c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			list, lerr := o.Properties()
			for _, p := range list {
				if strings.EqualFold(p.Name, name) {
					value = p.Text()
					return nil
				}
			}
			return errors.Join(lerr, fmt.Errorf("resource %s shows no property %s", resource, name))
		})
	})
	return value, err
}

// WaitProperty waits until the function accepts the value of a property.
func (c *Cluster) WaitProperty(tb testing.TB, resource, name string, is func(value string) bool) {
	tb.Helper()
	Wait(tb, func() error {
		got, err := c.Property(resource, name)
		if err == nil && !is(got) {
			err = fmt.Errorf("%s of %s is %q", name, resource, got)
		}
		return err
	})
}

// Online asks for a resource to come online. It does not wait.
func (c *Cluster) Online(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opOnline)
}

// Offline asks for a resource to go offline. It does not wait.
func (c *Cluster) Offline(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opOffline)
}

// Fail makes a resource fail.
func (c *Cluster) Fail(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opFail)
}

// OnlineGroup asks for a group to come online, and waits until it has left the state Offline.
func (c *Cluster) OnlineGroup(tb testing.TB, group string) {
	tb.Helper()
	c.ask(tb, client.Groups, group, opOnlineGroup)
	Wait(tb, func() error {
		state, _, err := c.Owner(group)
		if err == nil && state == "Offline" {
			err = fmt.Errorf("group %s is still offline; %s", group, c.explain(group))
		}
		return err
	})
}

// OfflineGroup asks for a group to go offline.
func (c *Cluster) OfflineGroup(tb testing.TB, group string) {
	tb.Helper()
	c.ask(tb, client.Groups, group, opOfflineGroup)
}

func (c *Cluster) ask(tb testing.TB, class *client.Class, name string, opnum uint16) {
	tb.Helper()
	c.Must(tb, func(cl *client.Client) error {
		return unless(cl.With(class, name, func(o *client.Object) error { return o.Do(opnum) }), ioPending)
	})
}

// Move asks for a group to move to a node, and does not wait.
func (c *Cluster) Move(tb testing.TB, group string, to *Node) {
	tb.Helper()
	c.Must(tb, func(cl *client.Client) error {
		return unless(cl.With(client.Groups, group, func(g *client.Object) error {
			return cl.With(client.Nodes, to.Name, func(n *client.Object) error { return g.MoveGroup(n, 0) })
		}), ioPending)
	})
}

// String is the node's name.
func (n *Node) String() string {
	if n == nil {
		return "no node"
	}
	return n.Name
}

// Owner returns the state and owner of a group. The owner is nil if it is not one of Nodes.
func (c *Cluster) Owner(group string) (state string, owner *Node, err error) {
	err = c.Do(func(cl *client.Client) error {
		return cl.With(client.Groups, group, func(o *client.Object) error {
			out, oerr := o.GroupState()
			if oerr != nil {
				return oerr
			}
			state, owner = client.Groups.StateName(out.State), c.node(out.NodeName)
			return nil
		})
	})
	return state, owner, err
}

func (c *Cluster) node(name string) *Node {
	for _, n := range c.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// WaitOnline waits until a group is online on the node, or on any node if on is nil. It returns the
// owner.
func (c *Cluster) WaitOnline(tb testing.TB, group string, on *Node) (owner *Node) {
	tb.Helper()
	Wait(tb, func() error {
		state, node, err := c.Owner(group)
		if err == nil && (state != "Online" || node == nil || on != nil && node != on) {
			err = fmt.Errorf("group %s is %s on %v; %s", group, state, node, c.explain(group))
		}
		owner = node
		return err
	})
	return owner
}

// WaitElsewhere waits until a group is online on a node other than was, and returns that node.
func (c *Cluster) WaitElsewhere(tb testing.TB, group string, was *Node) (owner *Node) {
	tb.Helper()
	Wait(tb, func() error {
		state, node, err := c.Owner(group)
		if err == nil && (state != "Online" || node == nil || node == was) {
			err = fmt.Errorf("group %s, which was on %s, is %s on %v; %s", group, was.Name, state, node, c.explain(group))
		}
		owner = node
		return err
	})
	return owner
}

// WaitGroup waits until a group has a state, such as "Offline" or "Failed".
func (c *Cluster) WaitGroup(tb testing.TB, group, want string) {
	tb.Helper()
	Wait(tb, func() error {
		state, _, err := c.Owner(group)
		if err == nil && state != want {
			err = fmt.Errorf("group %s is %s, want %s; %s", group, state, want, c.explain(group))
		}
		return err
	})
}

// State returns the name of a resource's state.
func (c *Cluster) State(resource string) (state string, err error) {
	err = c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			state, _, err = o.State()
			return err
		})
	})
	return state, err
}

// WaitState waits until a resource has a state, such as "Online" or "Failed".
func (c *Cluster) WaitState(tb testing.TB, resource, want string) {
	tb.Helper()
	Wait(tb, func() error {
		state, err := c.State(resource)
		if err == nil && state != want {
			err = fmt.Errorf("resource %s is %s, want %s; %s", resource, state, want, c.Why(resource))
		}
		return err
	})
}

// Why returns the cluster's recent decisions about a resource, with their reasons.
func (c *Cluster) Why(resource string) (text string) {
	err := c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			id, err := o.ID()
			if err != nil {
				return err
			}
			out, err := o.ResourceState()
			if err != nil {
				return err
			}
			return cl.With(client.Groups, out.GroupName, func(g *client.Object) error {
				group, err := g.ID()
				if err != nil {
					return err
				}
				a, err := cl.Ask(&client.Question{Kind: control.AskWhy, Group: group})
				if err == nil {
					text = fmt.Sprint(a.Resources[id], "; its group: ", a.Why)
				}
				return err
			})
		})
	})
	if err != nil {
		return err.Error()
	}
	return text
}

// explain returns Why for each resource of a group.
func (c *Cluster) explain(group string) string {
	var members []string
	err := c.Do(func(cl *client.Client) error {
		return cl.With(client.Groups, group, func(o *client.Object) (err error) {
			members, err = o.Members()
			return err
		})
	})
	text := ""
	if err != nil {
		text = err.Error()
	}
	for _, m := range members {
		text += "\n" + m + ": " + c.Why(m)
	}
	return text
}
