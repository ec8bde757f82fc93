package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/topology"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const affinityHelp = `List and change affinity rules, which keep groups together or apart.

The cluster moves groups to satisfy a rule, and refuses moves that would violate it. A soft rule only guides placement. ` +
	`If no node satisfies a rule, the groups run anyway, unless ClusterEnforcedAntiAffinity is set.`

func (a *app) affinityCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "affinity", Short: "List and change affinity rules, which keep groups together or apart", Long: affinityHelp,
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list [NAME...]", Aliases: []string{"ls", "show"}, Short: "List all affinity rules, or the named ones"}
	list.ValidArgsFunction = a.completeTopology(ruleNames)
	cmd.AddCommand(
		a.shows(list, listRules),
		a.ruleCommand(topology.Create, &cobra.Command{Use: "create NAME --type TYPE [GROUP...]", Short: "Create an affinity rule", Args: takesName}),
		a.ruleCommand(topology.Update, &cobra.Command{Use: "set NAME", Short: "Change the settings of an affinity rule", Args: takes("NAME")}),
		a.ruleGroupsCommand("add-group", "Add groups to an affinity rule", func(e *topology.RuleEdit, groups []string) { e.Add = groups }),
		a.ruleGroupsCommand("rm-group", "Remove groups from an affinity rule", func(e *topology.RuleEdit, groups []string) { e.Remove = groups }),
		a.changesTopology(&cobra.Command{
			Use: "rm NAME", Aliases: []string{"delete"}, Short: "Delete an affinity rule; its groups stay", Args: takes("NAME"),
			ValidArgsFunction: a.completeTopology(ruleNames),
		}, "Delete the affinity rule %q?", func(args []string) (*topology.Change, error) {
			return &topology.Change{Rules: []topology.RuleEdit{{Verb: topology.Delete, Name: args[0]}}}, nil
		}),
	)
	return cmd
}

// ruleCommand adds the settings of a rule to the command that creates or updates one.
func (a *app) ruleCommand(verb topology.Verb, cmd *cobra.Command) *cobra.Command {
	kind := typeFlag(cmd, topology.RuleTypes())
	enabled := cmd.Flags().Bool("enabled", true, "whether the rule applies; turn it off with --enabled=false")
	soft := cmd.Flags().Bool("soft", false, "only guide placement: refuse no move, and move no running group")
	if cmd.ValidArgsFunction = a.completeTopology(ruleNames); verb == topology.Create {
		cmd.ValidArgsFunction = a.completeRuleGroups(cobra.NoFileCompletions)
	}
	return a.changesTopology(cmd, "", func(args []string) (_ *topology.Change, err error) {
		e := topology.RuleEdit{Verb: verb, Name: args[0], Add: args[1:], Enabled: ifSet(cmd, "enabled", enabled), Soft: ifSet(cmd, "soft", soft)}
		switch {
		case *kind != "":
			e.Type, err = topology.ParseRuleType(*kind)
		case verb == topology.Update && e.Enabled == nil && e.Soft == nil:
			err = fmt.Errorf("%s takes --type, --enabled or --soft", cmd.CommandPath())
		}
		return &topology.Change{Rules: []topology.RuleEdit{e}}, err
	})
}

func (a *app) ruleGroupsCommand(name, short string, set func(e *topology.RuleEdit, groups []string)) *cobra.Command {
	cmd := &cobra.Command{Use: name + " NAME GROUP...", Short: short, ValidArgsFunction: a.completeRuleGroups(a.completeTopology(ruleNames))}
	return a.changesTopology(cmd, "", func(args []string) (*topology.Change, error) {
		if len(args) < 2 {
			return nil, takes("NAME", "GROUP...")(cmd, args)
		}
		e := topology.RuleEdit{Verb: topology.Update, Name: args[0]}
		set(&e, args[1:])
		return &topology.Change{Rules: []topology.RuleEdit{e}}, nil
	})
}

// completeRuleGroups completes the first argument with first, and the others with groups.
func (a *app) completeRuleGroups(first cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return first(cmd, args, typed)
		}
		return a.complete(client.Groups)(cmd, nil, typed)
	}
}

func ruleNames(c *topology.Config) (names []string) {
	for _, r := range c.Rules {
		names = append(names, r.Name)
	}
	return names
}

// ruleRow is a rule in JSON and YAML, with the name of its type.
type ruleRow struct {
	topology.Rule
	Type string `json:"type"`
}

func listRules(c *client.Client, names []string) (view, error) {
	config, err := ops.Topology(c)
	if err != nil {
		return nil, err
	}
	if len(names) == 0 {
		names = ruleNames(config)
	}
	t := &table{empty: "There are no affinity rules.", columns: []column{
		{"NAME", "name", false}, {"TYPE", "type", false}, {"SOFT", "soft", false}, {"STATE", "state", false}, {"GROUPS", "groups", false},
	}}
	rows := []ruleRow{}
	for _, name := range names {
		r := config.Rule(name)
		if r == nil {
			return nil, exit.Errorf(exit.NotFound, "there is no affinity rule %q", name)
		}
		soft, state := "no", "Satisfied"
		if r.Soft {
			soft = "yes"
		}
		if !r.Enabled {
			state = "Disabled"
		} else if r.Violated {
			state = "Violated"
		}
		t.add(r.Name, r.Type.String(), soft, state, strings.Join(r.Groups, ","))
		rows = append(rows, ruleRow{*r, r.Type.String()})
	}
	return typedTable{t, rows}, nil
}

// typedTable is a table whose JSON and YAML have booleans and lists rather than only text.
type typedTable struct {
	*table
	value any
}

func (t typedTable) print(s *screen, format string) error {
	if format == "json" || format == "yaml" {
		return encode(s, format, t.value)
	}
	return t.table.print(s, format)
}

// changesTopology makes cmd send the change that build returns. An error of build is a usage error.
// If question is not empty, the command asks it first, with its first argument.
func (a *app) changesTopology(cmd *cobra.Command, question string, build func(args []string) (*topology.Change, error)) *cobra.Command {
	if dryRun(cmd); question != "" {
		yesFlag(cmd)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change, err := build(args)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		if question != "" {
			question = fmt.Sprintf(question, args[0])
		}
		send := ops.TopologyChanger(change)
		return a.change(cmd, question, func(c *client.Client, out io.Writer, dry bool) error {
			if !dry {
				return send(c)
			}
			_, failed := ops.CheckTopology(c, change)
			if failed == nil {
				fmt.Fprintln(out, "would run", cmd.Parent().Name(), cmd.Name(), printable.String(strings.Join(args, " ")))
			}
			return failed
		})
	}
	return cmd
}

// typeFlag adds the flag --type with the given choices.
func typeFlag(cmd *cobra.Command, choices []string) *string {
	kind := cmd.Flags().String("type", "", "one of "+strings.Join(choices, ", "))
	_ = cmd.RegisterFlagCompletionFunc("type", cobra.FixedCompletions(choices, cobra.ShellCompDirectiveNoFileComp))
	return kind
}

// ifSet returns value if the user has given the flag, and otherwise nil.
func ifSet[T any](cmd *cobra.Command, flag string, value *T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return value
}

// completeTopology completes the names that list returns. Like namesLike, it ignores errors.
func (a *app) completeTopology(list func(*topology.Config) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		ctx, cancel := context.WithTimeout(cmp.Or(cmd.Context(), context.Background()), completeTimeout)
		defer cancel()
		var names []string
		a.quiet = true
		_ = a.run(ctx, func(c *client.Client) error {
			config, err := ops.Topology(c)
			if err == nil {
				names = list(config)
			}
			return err
		})
		return slices.DeleteFunc(names, func(name string) bool { return !completes(name, typed) }), cobra.ShellCompDirectiveNoFileComp
	}
}
