package main

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

func (a *app) groupSetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "groupset",
		Aliases: []string{"groupsets"},
		Short:   "List, show and change group sets, which order the start of groups",
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List the group sets with their groups and dependencies", Args: noArgs}
	show := &cobra.Command{Use: "show NAME", Short: "Show the properties of a group set", Args: takes("NAME"), ValidArgsFunction: a.complete(client.GroupSets)}
	cmd.AddCommand(
		a.shows(list, listGroupSets),
		a.shows(show, func(c *client.Client, args []string) (v view, err error) {
			err = c.With(client.GroupSets, args[0], func(o *client.Object) (failed error) {
				v, failed = settable(o)
				return failed
			})
			return v, err
		}),
		a.createGroupSetCommand(), a.setCommand(client.GroupSets, "Set properties of a group set, all or none"), a.dependCommand(client.GroupSets),
	)
	n := noun{class: client.GroupSets, plain: "group sets"}
	for _, v := range []verb{
		deleteVerb("Delete a group set; its groups stay"),
		{
			use: "add-group NAME GROUP", short: "Add a group, which leaves its previous set", args: []string{"GROUP"}, classes: []*client.Class{client.Groups},
			do: ops.WithOther(win32.ErrAlreadyExists, client.Groups, (*client.Object).AddGroup),
		},
		{
			use: "rm-group NAME GROUP", short: "Remove a group from the set", args: []string{"GROUP"}, classes: []*client.Class{client.Groups},
			do: ops.WithOther(win32.ErrGroupNotFound, client.Groups, removeFromSet),
		},
	} {
		cmd.AddCommand(a.verbCommand(n, v))
	}
	return cmd
}

func listGroupSets(c *client.Client, _ []string) (view, error) {
	t := &table{columns: []column{{"NAME", "name", false}, {"GROUPS", "groups", false}, {"DEPENDS ON", "dependsOn", false}}, empty: "There are no group sets."}
	return t, c.Each(client.GroupSets, func(o *client.Object) error {
		groups, err := o.Groups()
		if err != nil {
			return err
		}
		providers, err := o.Providers()
		if err == nil {
			t.add(o.Name, strings.Join(groups, ","), strings.Join(providers, ","))
		}
		return err
	})
}

// removeFromSet checks the membership first, because the protocol's call does not name the set.
func removeFromSet(set, group *client.Object) error {
	members, err := set.Groups()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(members, func(name string) bool { return naming.Equal(name, group.Name) }) {
		return fmt.Errorf("it is not in this set: %w", client.Status(win32.ErrGroupNotFound))
	}
	return group.LeaveGroupSet()
}

func (a *app) createGroupSetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME [PROPERTY=VALUE...]", Short: "Create an empty group set and set its properties", Args: takesName}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.create(cmd, client.GroupSets, bulk.Object{}, args, nil, func(c *client.Client) error { return c.CreateGroupSet(args[0]) })
	}
	return cmd
}

// takesName requires a name, which other arguments may follow.
func takesName(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return exit.Usagef("%s takes a name; see %s --help", cmd.CommandPath(), cmd.CommandPath())
	}
	return nil
}

// dependCommand shows and sets what must start before a group or a group set.
func (a *app) dependCommand(class *client.Class) *cobra.Command {
	cmd := &cobra.Command{
		Use: "depend NAME [PROVIDER...]", Short: fmt.Sprintf("Show or set the %ss that start before this one; - clears them", class.Noun),
		Args: takesName, ValidArgsFunction: a.complete(class, class, class, class),
	}
	var set string
	if class == client.Groups {
		cmd.Flags().StringVar(&set, "set", "", "group set that starts before the group; - clears it")
		a.completeFlag(cmd, "set", client.GroupSets)
	}
	dryRun(cmd)
	show := a.shows(cmd, func(c *client.Client, args []string) (view, error) { return listProviders(c, class, args[0]) }).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && set == "" {
			return show(cmd, args)
		}
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			return c.With(class, args[0], func(o *client.Object) error {
				if !dry {
					return setProviders(o, args[1:], set)
				}
				err := ops.CheckExist(c, class, exceptDash(args[1:]...))
				if err == nil && set != "" {
					err = ops.CheckExist(c, client.GroupSets, exceptDash(set))
				}
				if err == nil {
					providers := strings.TrimSpace(strings.Join(args[1:], " ") + " " + set)
					fmt.Fprintf(out, "would set the dependencies of %s %q: %s\n", class.Noun, o.Name, printable.String(providers))
				}
				return err
			})
		})
	}
	return cmd
}

// exceptDash returns no names for "-", and otherwise names.
func exceptDash(names ...string) []string {
	if slices.Equal(names, []string{"-"}) {
		return nil
	}
	return names
}

// setProviders changes the providers if any are named, and the provider set if one is named.
func setProviders(o *client.Object, providers []string, set string) error {
	if len(providers) > 0 {
		if err := o.SetProviders(exceptDash(providers...)); err != nil {
			return err
		}
	}
	if set == "" {
		return nil
	}
	return o.SetProviderSet(strings.Join(exceptDash(set), ""))
}

func listProviders(c *client.Client, class *client.Class, name string) (view, error) {
	t := &table{columns: []column{{"PROVIDER", "provider", false}, {"KIND", "kind", false}}, empty: "It has no dependencies."}
	return t, c.With(class, name, func(o *client.Object) error {
		providers, err := o.Providers()
		for _, p := range providers {
			t.add(p, class.Noun)
		}
		if err != nil || class != client.Groups {
			return err
		}
		set, err := o.ProviderSet()
		if set != "" {
			t.add(set, client.GroupSets.Noun)
		}
		return err
	})
}
