package engine

import (
	"maps"
	"slices"

	"clusd/failover"
	"clusd/internal/api/health"
	"clusd/internal/api/restypes"
)

// agentUses returns the resources and clones of each OCF agent.
func agentUses(c *failover.Config) (list []health.AgentUse) {
	uses := map[string]health.AgentUse{}
	for _, r := range c.Resources {
		if !restypes.IsAgent(r.Type) {
			continue
		}
		use, name := uses[r.Type], r.Name
		if clone := c.Clones[r.Clone]; clone != nil {
			name, use.Promotable = clone.Name, use.Promotable || clone.PromotedMax > 0
		}
		use.Type, use.Users = r.Type, append(use.Users, name)
		uses[r.Type] = use
	}
	for _, name := range slices.Sorted(maps.Keys(uses)) {
		use := uses[name]
		slices.Sort(use.Users)
		use.Users = slices.Compact(use.Users)
		list = append(list, use)
	}
	return list
}
