package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/module"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

type serviceRequest struct{ Hosts, Options []string }

func (a *app) serviceOperations() map[string]moduleOperation {
	control := func(start bool) moduleOperation {
		return decoded(func(cmd *cobra.Command, r *serviceRequest) error { return a.controlService(cmd.Context(), start, r) })
	}
	return map[string]moduleOperation{
		"start-service": control(true), "stop-service": control(false), "survives-stop": answering(a, survivesStop),
		"log": decoded(a.logForModule), "tests": decoded(listChecks), "validate": decoded(a.validateForModule),
		"level-can-rise": answering(a, module.LevelCanRise), "raise-level": answering(a, module.RaiseLevel),
	}
}

func survivesStop(c *client.Client, r *module.Ref) (bool, error) {
	id, err := idOf(c, client.Nodes, r.Name)
	if err != nil {
		return false, err
	}
	return c.Survives(client.CheckVoterDown, id)
}

// controlService starts or stops the cluster service. r.Hosts are the addresses of one node, of
// which the first that answers is used. Without them it acts on each configured host.
func (a *app) controlService(ctx context.Context, start bool, r *serviceRequest) error {
	cfg, err := a.config(ctx)
	if err != nil {
		return err
	}
	if cfg.Password == "" && cfg.Tickets == nil {
		return exit.Usagef("starting or stopping a node needs an account: run clusctl login, or use systemctl on that node")
	}
	hosts := r.Hosts
	if len(hosts) == 0 {
		hosts = cfg.Nodes
	}
	var failures error
	for _, host := range hosts {
		if start {
			err = client.StartService(ctx, cfg, host, r.Options)
		} else {
			err = client.StopService(ctx, cfg, host)
		}
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", host, err))
		} else if len(r.Hosts) > 0 {
			return nil
		}
	}
	if err = exit.Classify(ctx, failures); exit.Code(err) == exit.NoServer {
		return fmt.Errorf("%w; if clusd was stopped with systemctl, start it there", err)
	}
	return err
}
