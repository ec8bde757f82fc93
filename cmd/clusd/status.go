package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/host/controlsock"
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
		err = node.Call(cmd.Context(), c, http.MethodGet, "/status", nil, &s)
		if wait, ok := errors.AsType[*controlsock.Wait](err); ok {
			return showWait(cmd.OutOrStdout(), *format, c.NodeName, wait)
		}
		if err != nil {
			return err
		}
		if *format == "json" {
			err = printStatusJSON(cmd.OutOrStdout(), status.NewView(c.NodeName, s))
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

func printStatusJSON(out io.Writer, v status.View) error {
	encoder := json.NewEncoder(out)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// showWait prints the status of a node that waits without its database. It returns the error of a
// node that is not running, so that monitoring notices.
func showWait(out io.Writer, format, name string, wait *controlsock.Wait) (err error) {
	v := status.NewWaitingView(name, wait)
	if format == "json" {
		err = printStatusJSON(out, v)
	} else {
		_, err = fmt.Fprintf(out, "%s: %s\n%s\n", name, v.State, wait.Advice)
	}
	if err != nil {
		return err
	}
	return exit.Errorf(exit.Access, "%s is not running while it waits", name)
}
