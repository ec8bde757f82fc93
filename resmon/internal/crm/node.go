package crm

import (
	"context"
	"slices"

	"clusd/resmon/types"
)

func (c *command) crmNode(ctx context.Context) error {
	f := c.flags
	name, ownID := f.BoolP("name", "n", false, ""), f.BoolP("cluster-id", "i", false, "")
	list, partition := f.BoolP("list", "l", false, ""), f.BoolP("partition", "p", false, "")
	quorum, id := f.BoolP("quorum", "q", false, ""), f.Uint32P("name-for-id", "N", 0, "")
	if err := c.parse(0); err != nil {
		return err
	}
	if *name { // every action asks for it, so it must work without clusd
		c.printf("%s\n", c.Node)
		return nil
	}
	state, err := c.state(ctx)
	switch {
	case err != nil:
		return err
	case *partition:
		for _, n := range state.Nodes {
			if n.Online {
				c.printf("%s ", n.Name)
			}
		}
		c.printf("\n")
	case *list:
		for _, n := range state.Nodes {
			c.printf("%d %s %s\n", n.ID, n.Name, either(n.Online, "member", "lost"))
		}
	case *quorum:
		c.printf("%s\n", either(state.Quorate, "1", "0"))
	case *ownID:
		c.printf("%d\n", nodeID(state, c.Node))
	case c.given("name-for-id"):
		at := slices.IndexFunc(state.Nodes, func(n types.NodeState) bool { return n.ID == *id })
		if at < 0 {
			return types.ErrNoNode
		}
		c.printf("%s\n", state.Nodes[at].Name)
	default:
		return unsupported("it requires one of -n, -i, -l, -p, -q and -N")
	}
	return nil
}

// nodeID returns the ID of a node, or 0.
func nodeID(state *types.ClusterState, name string) uint32 {
	for _, n := range state.Nodes {
		if n.Name == name {
			return n.ID
		}
	}
	return 0
}

func either(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}
