package crm

import (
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
	if err := c.parse(0); err != nil {
		return err
	}
	name, _, _ := strings.Cut(*resource, ":")
	own := strings.EqualFold(name, c.Clone.Name)
	switch {
	case *locate:
		return c.locate(ctx, name, *quiet)
	case own && *ban && *node != "":
		c.Log(fmt.Sprintf("clusd: the agent takes its instance on %s offline", *node))
		return c.Cluster.Ban(ctx, c.Resource, c.Clone.Name, strings.ToLower(*node))
	case own && *meta && *parameter != "":
		value, ok := Meta(c.Clone)[*parameter]
		if !ok {
			return types.ErrNoAttribute
		}
		c.printf("%s\n", value)
		return nil
	}
	return usage("clusd supports only --locate, and for the agent's own clone --ban with --node and --get-parameter with --meta")
}

func (c *command) locate(ctx context.Context, name string, quiet bool) error {
	state, err := c.state(ctx)
	if err != nil {
		return err
	}
	for _, clone := range state.Clones {
		if !strings.EqualFold(clone.Name, name) {
			continue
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
	return types.ErrNoClone
}
