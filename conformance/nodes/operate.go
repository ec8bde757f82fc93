package nodes

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/opnums/client"
)

// Opnums of methods that take an object and nothing else, and codes that the helpers below know ([MS-CMRP] 3.1.4.2, [MS-ERREF] 2.2).
const (
	opFail           = 16
	opOnline         = 17
	opOffline        = 18
	opOnlineGroup    = 49
	opOfflineGroup   = 50
	ioPending        = client.Status(997)
	alreadyExists    = client.Status(5010)
	dependencyExists = client.Status(5003)
	storedOnly       = client.Status(5024) // what is online takes them at its next start, unless its type knows better
)

// Resource is a resource to make. Properties are "Name=value"; numbers in decimal, lists with commas.
type Resource struct {
	Group, Name, Type string
	Properties        []string
	DependsOn         []string
}

// Group makes a group of resources, and does not bring it online.
func (c *Cluster) Group(tb testing.TB, name string, resources ...Resource) {
	tb.Helper()
	c.Must(tb, func(cl *client.Client) error { return unless(cl.CreateGroup(name, 0), alreadyExists) })
	for _, r := range resources {
		r.Group = name
		c.Create(tb, r)
	}
}

// Create makes a resource.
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

// Set sets properties of a resource, "Name=value" each. A refusal is a client.Status.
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

// Property is a property of a resource, as clusctl shows it.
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

// WaitProperty waits until a property has a value.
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

// Online asks for a resource to come online, and Offline to go offline; they do not wait.
func (c *Cluster) Online(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opOnline)
}

// Offline is the contrary.
func (c *Cluster) Offline(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opOffline)
}

// Fail lets a resource fail.
func (c *Cluster) Fail(tb testing.TB, resource string) {
	tb.Helper()
	c.ask(tb, client.Resources, resource, opFail)
}

// OnlineGroup asks for a group to come online, and waits until something comes of it.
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

// Owner gives state and owner of a group; nil is a node that is not of the cluster.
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

// WaitOnline waits until a group is online on a node, and gives that. on nil is any node.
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

// WaitElsewhere waits until a group is online on another node than it was, and gives that.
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

// WaitGroup waits until a group is in a state: "Offline", "Failed".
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

// State is the state of a resource, in a word.
func (c *Cluster) State(resource string) (state string, err error) {
	err = c.Do(func(cl *client.Client) error {
		return cl.With(client.Resources, resource, func(o *client.Object) error {
			state, _, err = o.State()
			return err
		})
	})
	return state, err
}

// WaitState waits until a resource is in a state: "Online", "Failed".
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

// Why is what the cluster says of the last decisions about a resource, and why it made them.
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
				a, err := cl.Ask(&client.Question{Kind: "why", Group: group})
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

// explain is Why for all members of a group.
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
