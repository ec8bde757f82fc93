package main

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/manifest"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/internal/api/agents"
)

// warnOfAgent prints a warning if a resource type is an untested agent.
func warnOfAgent(cmd *cobra.Command, typeName string, promotable bool) {
	if warning := agents.Warning(typeName, promotable); warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(warning))
	}
}

// warnOfAgents prints one warning for each untested agent of a manifest.
func warnOfAgents(cmd *cobra.Command, m *manifest.Manifest) {
	promotable := map[string]bool{} // by type
	for _, g := range m.Groups {
		for _, r := range g.Resources {
			promotable[r.Type] = false
		}
	}
	for _, c := range m.Clones {
		promotable[c.Type] = promotable[c.Type] || c.Promotable || c.PromotedMax > 0
	}
	for _, name := range slices.Sorted(maps.Keys(promotable)) {
		warnOfAgent(cmd, name, promotable[name])
	}
}
