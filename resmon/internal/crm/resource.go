package crm

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"clusd/resmon/types"
)

// Meta returns the meta-attributes of a clone, by their names in Pacemaker.
func Meta(clone types.Clone) map[string]string {
	meta := map[string]string{
		"clone-max": strconv.Itoa(clone.Max), "clone-node-max": "1", "globally-unique": "false", "notify": strconv.FormatBool(clone.Notify),
	}
	if clone.PromotedMax > 0 {
		meta["promotable"] = "true"
		for _, role := range []string{"promoted", "master"} {
			meta[role+"-max"], meta[role+"-node-max"] = strconv.Itoa(clone.PromotedMax), "1"
		}
	}
	return meta
}

func (c *command) crmResource(ctx context.Context) error {
	f := c.flags
	resource, node := f.StringP("resource", "r", "", ""), f.StringP("node", "N", "", "")
	ban, locate, quiet := f.BoolP("ban", "B", false, ""), f.BoolP("locate", "W", false, ""), f.BoolP("quiet", "Q", false, "")
	parameter, meta := f.StringP("get-parameter", "g", "", ""), f.BoolP("meta", "m", false, "")
	utilization := f.BoolP("utilization", "z", false, "")
	f.StringP("set-parameter", "p", "", "")
	f.StringP("parameter-value", "v", "", "")
	f.StringP("delete-parameter", "d", "", "")
	if err := c.parse(0); err != nil {
		return err
	}
	name, _, _ := strings.Cut(*resource, ":")
	own, writes := strings.EqualFold(name, c.name()), c.given("set-parameter", "delete-parameter")
	switch {
	// Virtual machines report their size in each monitor. clusd places nothing by it.
	case own && *utilization && writes:
		return nil
	case own && *utilization && *parameter != "":
		return types.ErrNoAttribute
	case writes:
	case *locate:
		return c.locate(ctx, name, *quiet)
	case own && *ban && *node != "" && c.Clone.Name != "":
		c.Log(fmt.Sprintf("clusd: the agent takes its instance on %s offline", *node))
		return c.Cluster.Ban(ctx, c.Resource, c.Clone.Name, strings.ToLower(*node))
	case own && *meta && *parameter != "":
		value, ok := Meta(c.Clone)[*parameter]
		if !ok || c.Clone.Name == "" {
			return types.ErrNoAttribute
		}
		c.printf("%s\n", value)
		return nil
	}
	return unsupported("it supports only --locate, and for the agent's own clone --ban with --node and --get-parameter with --meta")
}

// findClone returns the clone with a name, or nil.
func findClone(state *types.ClusterState, name string) *types.CloneState {
	for i := range state.Clones {
		if strings.EqualFold(state.Clones[i].Name, name) {
			return &state.Clones[i]
		}
	}
	return nil
}

func (c *command) locate(ctx context.Context, name string, quiet bool) error {
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	clone := cmp.Or(findClone(state, name), findClone(state, strings.TrimSuffix(name, "-clone")))
	switch {
	case clone != nil:
	case c.Clone.Name != "" && strings.EqualFold(name, c.Clone.Name): // it was deleted, or stops without clusd
		return types.ErrNoClone
	default: // it may be an ordinary resource that runs
		return unsupported("it locates only clones, and there is no clone %q", name)
	}
	for _, i := range clone.Instances {
		switch {
		case !i.Active:
		case quiet:
			c.printf("%s\n", i.Node)
		default:
			c.printf("resource %s is running on: %s%s\n", clone.Name, i.Node, either(i.Promoted, " Promoted", ""))
		}
	}
	return nil
}
