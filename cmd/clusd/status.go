package main

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
)

func statusCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "status --config FILE", Short: "Show the state of the running node and its view of the cluster", Args: noArgs}
	path := configFlag(cmd.Flags())
	format := cmd.Flags().StringP("output", "o", "table", "table or json")
	active := cmd.Flags().Bool("active", false, fmt.Sprintf("exit with code %d unless the node is active", exit.Inactive))
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *format != "table" && *format != "json" {
			return exit.Errorf(exit.Usage, "--output: %q is not allowed; allowed: table, json", *format)
		}
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		var s status.Node
		if err = node.Call(cmd.Context(), c, http.MethodGet, "/status", nil, &s); err != nil {
			return err
		}
		if *format == "json" {
			out := json.NewEncoder(cmd.OutOrStdout())
			out.SetIndent("", "  ")
			err = out.Encode(status.NewView(c.NodeName, s))
		} else {
			err = status.Print(cmd.OutOrStdout(), c.NodeName, s)
		}
		if err == nil && *active && !status.IsActive(s.Status) {
			err = exit.Errorf(exit.Inactive, "%s is not active: %s", c.NodeName, status.StateText(s.Status))
		}
		return err
	}
	return cmd
}
