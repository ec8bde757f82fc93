package main

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	"clusd/internal/api/control"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// needCommand shows and sets the clones that a group or a clone needs on its node.
func (a *app) needCommand(class bulk.Class) *cobra.Command {
	cmd := &cobra.Command{
		Use: "need NAME [CLONE...]", Short: fmt.Sprintf("Show or set the clones whose instance this %s needs on its node; - clears them", class),
		ValidArgsFunction: a.complete(client.Groups),
	}
	return a.relationCommand(cmd, class, column{"CLONE", "clone", false}, func(r *bulk.Relations) **[]string { return &r.NeedsClones })
}

// followCommand shows and sets the leaders of a group.
func (a *app) followCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "follow NAME [LEADER...]", Short: "Show or set the groups or roles that must be online on this group's node; - clears them",
		ValidArgsFunction: a.complete(client.Groups, client.Groups),
	}
	return a.relationCommand(cmd, bulk.ClassGroup, column{"LEADER", "leader", false}, func(r *bulk.Relations) **[]string { return &r.Follows })
}

// relationCommand completes a command for the list of bulk.Relations that list selects.
func (a *app) relationCommand(cmd *cobra.Command, class bulk.Class, heading column, list func(*bulk.Relations) **[]string) *cobra.Command {
	cmd.Args = takesName
	dryRun(cmd)
	show := a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		now, err := readRelations(c, class, args[0])
		if err != nil {
			return nil, err
		}
		t := &table{columns: []column{heading}, empty: "It has none."}
		for _, name := range **list(now) {
			t.add(name)
		}
		return t, nil
	}).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			return show(cmd, args)
		}
		change := bulk.Relations{Ref: bulk.Ref{Class: class, Name: args[0]}}
		*list(&change) = new(append([]string{}, exceptDash(args[1:]...)...))
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			change.DryRun = dry
			err := ops.SetRelations(c, change)
			if err == nil && dry {
				fmt.Fprintln(out, printable.String(fmt.Sprintf("would run %s %s %s", class, cmd.Name(), strings.Join(args, " "))))
			}
			return err
		})
	}
	return cmd
}

// readRelations returns the current relations of a group or a clone.
func readRelations(c *client.Client, class bulk.Class, name string) (*bulk.Relations, error) {
	if class == bulk.ClassClone {
		clone, err := ops.Clone(c, name)
		if err != nil {
			return nil, err
		}
		return &bulk.Relations{NeedsClones: &clone.NeedsClones}, nil
	}
	if err := ops.CheckExist(c, client.Groups, []string{name}); err != nil {
		return nil, err
	}
	var listing bulk.Listing
	switch err := ops.Call(c, control.ListObjects, bulk.ListRequest{Groups: []string{name}}, &listing); {
	case errors.Is(err, ops.ErrNoBulk), err == nil && len(listing.Groups) == 0:
		return nil, ops.ErrNoRelations
	case err != nil:
		return nil, err
	}
	return &bulk.Relations{NeedsClones: &listing.Groups[0].NeedsClones, Follows: &listing.Groups[0].Follows}, nil
}
