package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

func (a *app) whatifCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "whatif",
		Short: "Predict the effects of an event without causing it",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	add := func(use, short string, event func(node uint32) *client.Event) {
		sub := &cobra.Command{Use: use + " NODE", Short: short, Args: takes("NODE"), ValidArgsFunction: a.complete(client.Nodes)}
		cmd.AddCommand(a.shows(sub, func(c *client.Client, args []string) (view, error) { return whatif(c, args[0], event) }))
	}
	add("down", "Predict the effects of a node failure", func(n uint32) *client.Event { return &client.Event{Kind: "node-down", Node: n} })
	add("drain", "Predict the effects of draining a node", drainEvent)
	store := &cobra.Command{Use: "witness", Short: "Predict the effects of losing the share, disk or cloud witness", Args: noArgs}
	cmd.AddCommand(a.shows(store, whatifWitness), a.whatifSetCommand(), a.whatifAttributeCommand())
	return cmd
}

func whatifWitness(c *client.Client, _ []string) (v view, err error) {
	q, err := c.QuorumResource()
	if err != nil {
		return nil, err
	}
	if q.Resource == "" {
		return nil, exit.Errorf(exit.NotFound, "the cluster has no share, disk or cloud witness")
	}
	err = c.With(client.Resources, q.Resource, func(o *client.Object) (failed error) {
		v, failed = survival(client.CheckVoterDown)(c, o, nil)
		return failed
	})
	return v, err
}

func drainEvent(n uint32) *client.Event {
	return &client.Event{Kind: "request", Request: &client.WhatRequest{ID: "whatif", Kind: "pause-node", Node: n, Drain: true}}
}

// whatif forecasts the effects of a node event.
func whatif(c *client.Client, node string, event func(uint32) *client.Event) (view, error) {
	number, err := nodeNumber(c, node)
	if err != nil {
		return nil, err
	}
	return suppose(c, nil, event(number))
}

// nodeNumber returns the ID of a node as the planner knows it.
func nodeNumber(c *client.Client, node string) (uint32, error) {
	id, err := idOf(c, client.Nodes, node)
	if err != nil {
		return 0, err
	}
	number, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("id of node %s: %w", node, err)
	}
	return uint32(number), nil
}

// placementClasses lists the classes whose properties affect the placement of groups.
var placementClasses = []*client.Class{client.Clusters, client.Groups, client.Nodes, client.Resources, client.Types}

func (a *app) whatifSetCommand() *cobra.Command {
	var nouns []string
	for _, class := range placementClasses {
		nouns = append(nouns, class.Noun)
	}
	cmd := &cobra.Command{
		Use:   "set CLASS [NAME] PROPERTY=VALUE...",
		Short: "Predict the effects of changing properties",
		Long: fmt.Sprintf(`Predict the effects of clusctl CLASS set NAME PROPERTY=VALUE.
The class is one of %s; the cluster has no name.`, strings.Join(nouns, ", ")),
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > 0 && !slices.Contains(nouns, args[0]):
			return exit.Usagef("%q is not a class whose properties affect placement; allowed: %s", args[0], strings.Join(nouns, ", "))
		case len(args) < 2 || args[0] != client.Clusters.Noun && len(args) < 3:
			return exit.Usagef("%s takes CLASS [NAME] PROPERTY=VALUE; see %[1]s --help", cmd.CommandPath())
		}
		return nil
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return nouns, cobra.ShellCompDirectiveNoFileComp
		}
		return a.completeProperties(placementClasses[max(0, slices.Index(nouns, args[0]))])(cmd, args[1:], typed)
	}
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		var set []client.Setting
		err := ops.OnObject(c, placementClasses[slices.Index(nouns, args[0])], args[1:], func(o *client.Object, args []string) error {
			list, _, err := ops.ParseProperties(o, args)
			if err == nil {
				set, err = o.Suppose(list)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
		return suppose(c, set, nil)
	})
}

// suppose forecasts the effects of settings or an event.
func suppose(c *client.Client, set []client.Setting, event *client.Event) (view, error) {
	f, err := c.Predict(set, event)
	return forecastRows{f, os.Stderr}, err
}
