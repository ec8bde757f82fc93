package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"clusd/failover/query"
	"clusd/internal/api/attribute"
	"clusd/internal/api/clones"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// attributeCommand lists, sets and deletes the attributes of nodes.
func (a *app) attributeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "attribute", Short: "List, set and delete the attributes that agents and conditions read", Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list [NAME...]", Short: "List the attributes of all nodes, or of the named ones", ValidArgsFunction: a.complete(client.Nodes)}
	cmd.AddCommand(
		a.shows(list, listAttributes),
		a.changeAttributesCommand("set", "NAME=VALUE", "Set attributes of a node"),
		a.changeAttributesCommand("delete", "NAME", "Delete attributes of a node"),
	)
	return cmd
}

func listAttributes(c *client.Client, nodes []string) (view, error) {
	if err := ops.CheckExist(c, client.Nodes, nodes); err != nil {
		return nil, err
	}
	all, err := ops.Attributes(c)
	t := &table{
		columns: []column{{"NODE", "node", false}, {"NAME", "name", false}, {"VALUE", "value", false}, {"LIFETIME", "lifetime", false}, {"IN EFFECT", "inEffect", false}},
		empty:   "There are no attributes.",
	}
	for _, n := range all {
		if len(nodes) > 0 && !slices.ContainsFunc(nodes, func(name string) bool { return strings.EqualFold(name, n.Name) }) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(n.Effective())) {
			inEffect := "yes"
			if value, has := n.Reboot[name]; has {
				t.add(n.Name, name, value, string(attribute.Reboot), inEffect)
				inEffect = "no"
			}
			if value, has := n.Forever[name]; has {
				t.add(n.Name, name, value, string(attribute.Forever), inEffect)
			}
		}
	}
	return t, err
}

// takesNodeAnd checks that a command has a node and at least one more argument.
func takesNodeAnd(more string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < 2 {
			return exit.Usagef("%s takes NODE %s...; see %[1]s --help", cmd.CommandPath(), more)
		}
		return nil
	}
}

func (a *app) changeAttributesCommand(verb, argument, short string) *cobra.Command {
	cmd := &cobra.Command{Use: verb + " NODE " + argument + "...", Short: short, Args: takesNodeAnd(argument), ValidArgsFunction: a.complete(client.Nodes)}
	dryRun(cmd)
	lifetime := cmd.Flags().String("lifetime", string(attribute.Forever), "forever, or reboot: until the node goes down; a reboot attribute hides a forever one")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change := attribute.Change{Node: args[0], Lifetime: attribute.Lifetime(*lifetime), Values: map[string]*string{}}
		for _, arg := range args[1:] {
			switch name, value, assigns := strings.Cut(arg, "="); {
			case assigns != (verb == "set"):
				return exit.Usagef("%q is not %s", arg, argument)
			case assigns:
				change.Values[name] = &value
			default:
				change.Values[name] = nil
			}
		}
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			change.DryRun = dry
			result, err := ops.ChangeAttributes(c, change)
			if err != nil || c.InDryRun() {
				return err
			}
			for _, warning := range result.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(warning))
			}
			if dry {
				fmt.Fprintln(out, printable.String("would run node attribute "+verb+" "+strings.Join(args, " ")))
			}
			return nil
		})
	}
	return cmd
}

// offersConditions returns an error if the server would ignore the conditions in a change.
func offersConditions(c *client.Client, change *clones.Change) (err error) {
	if change.NeedsAttributes != nil {
		_, err = ops.Attributes(c)
	}
	return err
}

// whatifAttributeCommand predicts the effects of other attributes.
func (a *app) whatifAttributeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "attribute NODE NAME=VALUE...", Short: "Predict the effects of other attributes of a node; NAME= stands for none",
		Args: takesNodeAnd("NAME=VALUE"), ValidArgsFunction: a.complete(client.Nodes),
	}
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		number, err := nodeNumber(c, args[0])
		if err != nil {
			return nil, err
		}
		var set []client.Setting
		for _, arg := range args[1:] {
			name, value, assigns := strings.Cut(arg, "=")
			if !assigns || attribute.ValidateName(name) != nil {
				return nil, exit.Usagef("%q is not NAME=VALUE", arg)
			}
			set = append(set, client.Setting{Object: query.NodeAttribute, ID: strconv.FormatUint(uint64(number), 10), Name: name, Data: []byte(value)})
		}
		return suppose(c, set, nil)
	})
}
