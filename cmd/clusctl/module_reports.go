package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/assemble"
	"clusd/cmd/clusctl/internal/logins"
	"clusd/cmd/clusctl/internal/module"
	"clusd/internal/api/control"
	"clusd/internal/api/disks"
	naming "clusd/internal/api/names"
	validation "clusd/internal/api/report"
	"clusd/opnums/client"
)

type logRequest struct {
	Node    []string
	Dir     string
	Minutes float64
	Local   bool // the times are in the zone of this machine
}

func (a *app) logForModule(cmd *cobra.Command, r *logRequest) error {
	logs, err := a.gatherLogs(cmd.Context(), cmd.ErrOrStderr(), r.Minutes, logins.SplitHosts(r.Node))
	if err != nil {
		return err
	}
	zone := time.UTC
	if r.Local {
		zone = time.Local
	}
	return writeLogs(cmd.OutOrStdout(), r.Dir, logs, zone)
}

func listChecks(cmd *cobra.Command, f *module.CheckFilter) error {
	return encodeJSON(cmd.OutOrStdout(), "", f.List())
}

type validateRequest struct {
	module.CheckFilter
	Node []string
}

func (a *app) validateForModule(cmd *cobra.Command, r *validateRequest) error {
	result, err := a.validateMachines(cmd.Context(), r)
	if err != nil {
		return err
	}
	untested, err := r.Apply(result)
	if err != nil {
		return err
	}
	for _, name := range untested {
		fmt.Fprintf(cmd.ErrOrStderr(), "clusctl: clusd has no test %q for these machines: see Test-Cluster -List\n", name)
	}
	var page strings.Builder
	if err = result.WriteHTML(&page); err != nil {
		return err
	}
	return encodeJSON(cmd.OutOrStdout(), "", map[string]any{"Page": page.String(), "Failed": result.Status == validation.Error})
}

// validateMachines validates the cluster if all machines are its nodes. Otherwise it checks them
// over ssh.
func (a *app) validateMachines(ctx context.Context, r *validateRequest) (*validation.Report, error) {
	if len(r.Node) == 0 || a.areNodes(ctx, r.Node) {
		result := &validation.Report{}
		return result, a.run(ctx, func(c *client.Client) error {
			if err := runValidation(c, result); err != nil {
				return err
			}
			r.AddDiskList(result, func() (found []disks.Disk, err error) {
				err = diskControl(c, control.ListDisks, control.None{}, &found)
				return found, err
			})
			return nil
		})
	}
	targets, err := parseTargets(r.Node)
	if err != nil {
		return nil, err
	}
	return assemble.Check(ctx, targets), nil
}

// areNodes is false if no cluster answers, because there may be none yet.
func (a *app) areNodes(ctx context.Context, machines []string) bool {
	var nodes []string
	err := a.run(ctx, func(c *client.Client) (failed error) {
		nodes, failed = c.Names(client.Nodes)
		return failed
	})
	return err == nil && !slices.ContainsFunc(machines, func(machine string) bool {
		name, _, _ := strings.Cut(machine, ".")
		return !slices.ContainsFunc(nodes, func(node string) bool { return naming.Equal(node, name) })
	})
}
