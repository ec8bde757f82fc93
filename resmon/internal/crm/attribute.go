package crm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/resmon/types"
)

// sections maps the values of --type and --lifetime to lifetimes.
var sections = map[string]types.Lifetime{
	"reboot": types.Reboot, "status": types.Reboot, "forever": types.Forever, "nodes": types.Forever, "crm_config": types.ClusterWide,
}

// scopes are the names of the lifetimes in the output of a query.
var scopes = map[types.Lifetime]string{types.Reboot: "status", types.Forever: "nodes", types.ClusterWide: "crm_config"}

// attributeOptions are the options that crm_attribute and crm_master share.
type attributeOptions struct {
	node, section, value, fallback string
	quiet                          bool
}

func (c *command) attributeFlags() *attributeOptions {
	o, f := &attributeOptions{}, c.flags
	f.StringVarP(&o.node, "node", "N", "", "")
	f.StringVarP(&o.node, "uname", "U", "", "")
	f.StringVarP(&o.section, "lifetime", "l", "", "")
	f.StringVarP(&o.value, "update", "v", "", "")
	f.StringVar(&o.value, "attr-value", "", "")
	f.StringVarP(&o.fallback, "default", "d", "", "")
	f.BoolVarP(&o.quiet, "quiet", "q", false, "")
	f.BoolVarP(&o.quiet, "silent", "Q", false, "")
	f.BoolP("query", "G", false, "")
	f.Bool("get-value", false, "")
	f.BoolP("delete", "D", false, "")
	f.Bool("delete-attr", false, "")
	return o
}

func (c *command) crmAttribute(ctx context.Context) error {
	const own = "\x00" // --promotion without a value; no argument can contain NUL
	o, f := c.attributeFlags(), c.flags
	f.StringVarP(&o.section, "type", "t", "", "")
	f.StringP("set-name", "s", "", "") // a set only groups attributes in Pacemaker's configuration
	name := f.StringP("name", "n", "", "")
	f.StringVar(name, "attr-name", "", "")
	clone := f.StringP("promotion", "p", "", "")
	f.Lookup("promotion").NoOptDefVal = own
	if err := c.parse(1); err != nil {
		return err
	}
	switch {
	case *clone == own:
		*clone = cmp.Or(f.Arg(0), c.name())
	case f.NArg() > 0:
		return c.strayArgument(f.Arg(0))
	}
	switch {
	case *clone != "":
		*name, o.section = scoreName(*clone), cmp.Or(o.section, "reboot")
	case *name == "":
		return unsupported("it requires --name or --promotion")
	case o.node != "":
		o.section = cmp.Or(o.section, "forever")
	default:
		o.section = cmp.Or(o.section, "crm_config")
	}
	return c.access(ctx, *name, o)
}

func (c *command) crmMaster(ctx context.Context) error {
	o := c.attributeFlags()
	clone := c.flags.StringP("resource", "r", c.name(), "")
	if err := c.parse(0); err != nil {
		return err
	}
	o.section = cmp.Or(o.section, "forever")
	return c.access(ctx, scoreName(*clone), o)
}

// scoreName returns the attribute with the promotion score of a clone, or of an instance "CLONE:0".
func scoreName(clone string) string {
	name, _, _ := strings.Cut(clone, ":")
	return types.ScorePrefix + name
}

// access sets, deletes or prints an attribute.
func (c *command) access(ctx context.Context, name string, o *attributeOptions) error {
	a := types.Attribute{Lifetime: sections[o.section], Node: strings.ToLower(o.node), Name: name}
	switch {
	case a.Lifetime == "":
		return unsupported("it has no type or lifetime %q", o.section)
	case c.given("delete", "delete-attr"):
		return c.Cluster.SetAttribute(ctx, c.Resource, a, nil)
	case c.given("update", "attr-value"):
		return c.set(ctx, a, o.value)
	}
	value, err := c.Cluster.Attribute(ctx, c.Resource, a)
	if errors.Is(err, types.ErrNoAttribute) && c.given("default") {
		value, err = o.fallback, nil
	}
	switch {
	case err != nil:
		return err
	case o.quiet:
		c.printf("%s\n", value)
	default:
		c.printf("scope=%s  name=%s value=%s\n", scopes[a.Lifetime], name, value)
	}
	return nil
}

// set sets an attribute, unless it is an order to Pacemaker that clusd would not carry out.
func (c *command) set(ctx context.Context, a types.Attribute, value string) error {
	isOrder := slices.Contains([]string{"standby", "maintenance", "maintenance-mode", "terminate"}, a.Name)
	if isOrder && !slices.Contains([]string{"off", "false", "no", "n", "0"}, strings.ToLower(value)) {
		return unsupported("it does not act on the attribute %s", a.Name)
	}
	return c.Cluster.SetAttribute(ctx, c.Resource, a, &value)
}

func (c *command) attrdUpdater(ctx context.Context) error {
	f := c.flags
	name, node, value := f.StringP("name", "n", "", ""), f.StringP("node", "N", "", ""), f.StringP("update", "U", "", "")
	f.StringVarP(value, "update-value", "v", "", "")
	f.StringVarP(value, "update-both", "B", "", "")
	query, all, remove := f.BoolP("query", "Q", false, ""), f.BoolP("all", "A", false, ""), f.BoolP("delete", "D", false, "")
	// These only say when and where Pacemaker copies the attribute to its configuration.
	f.BoolP("private", "p", false, "")
	f.BoolP("quiet", "q", false, "")
	f.StringP("delay", "d", "", "")
	f.StringP("lifetime", "l", "", "")
	f.StringP("section", "S", "", "")
	f.StringP("set", "s", "", "")
	if err := c.parse(0); err != nil {
		return err
	}
	a := types.Attribute{Lifetime: types.Reboot, Node: strings.ToLower(*node), Name: *name}
	switch {
	case *name == "":
		return usage("Command requires --name argument")
	case *remove:
		return c.Cluster.SetAttribute(ctx, c.Resource, a, nil)
	case c.given("update", "update-value", "update-both"):
		return c.set(ctx, a, *value)
	case *all || !*query && *node == "":
		return c.queryNodes(ctx, *name, "")
	}
	return c.queryNodes(ctx, *name, cmp.Or(a.Node, c.Node))
}

// queryNodes prints an attribute of one node, or of all that have it. A node that lacks it has an
// empty value, provided that another node has it.
func (c *command) queryNodes(ctx context.Context, name, node string) error {
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	known := false
	for _, n := range state.Nodes {
		value, has := n.Reboot[strings.ToLower(name)]
		known = known || has
		if n.Name == node || node == "" && has {
			c.printf("name=\"%s\" host=\"%s\" value=\"%s\"\n", name, n.Name, value)
		}
	}
	if !known {
		return failure{exitConfig, fmt.Sprintf("Could not query value of %s: attribute does not exist", name)}
	}
	return nil
}
