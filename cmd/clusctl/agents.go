package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/internal/api/restypes"
	"clusd/internal/frontend/manifest"
	"clusd/internal/text/printable"
)

// warnOfAgent prints a warning if a resource type is an untested agent.
func warnOfAgent(cmd *cobra.Command, typeName string, promotable bool) {
	if warning := restypes.Warning(typeName, promotable); warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(warning))
	}
}

// warnOfAgents prints one warning for each untested agent of a manifest.
func warnOfAgents(cmd *cobra.Command, m *manifest.Manifest) {
	for _, warning := range m.Warnings() {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(warning))
	}
}
