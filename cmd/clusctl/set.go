package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	naming "clusd/internal/api/names"
	"clusd/internal/api/proptable"
	"clusd/internal/api/restypes"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const setHelp = `Set properties, all or none.

Every existing property has a type, which --list shows. Write numbers in decimal or with 0x, lists
with commas, bytes in hex, and dates as 2006-01-02T15:04:05Z. Write a length of time with its unit:
500ms, 90s, 5m, 2h or 7d. Without one it counts in the property's own unit, often milliseconds,
which --list names. Some numbers have names, such as Priority=high and AutoFailbackType=allow.
"on" and "yes" mean 1, "off" and "no" mean 0, and "default" resets a number.
To add a property, give its type: PROPERTY:dword=60.
Quote a list item that contains a comma: 'Environment=A=1,"NO_PROXY=a,b"'.
Types: string, expand, list, dword, long, word, qword, binary.`

func (a *app) setCommand(class *client.Class, short string) *cobra.Command {
	var list bool
	names, object := 1, "NAME "
	if class == client.Clusters {
		names, object = 0, ""
	}
	cmd := &cobra.Command{
		Use:               "set " + object + "PROPERTY=VALUE...",
		Short:             short,
		Long:              setHelp,
		ValidArgsFunction: a.completeProperties(class),
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) < names || len(args) == names && !list {
				return exit.Usagef("%s takes %sPROPERTY=VALUE; see %s --help", cmd.CommandPath(), object, cmd.CommandPath())
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if !list {
				return a.set(cmd, class, args)
			}
			var t *table
			err := a.run(cmd.Context(), func(c *client.Client) error {
				return ops.OnObject(c, class, args, func(o *client.Object, _ []string) (err error) {
					t, err = settable(o)
					return err
				})
			})
			if err != nil {
				return err
			}
			return t.print(a.screen(cmd), a.format)
		},
	}
	cmd.Flags().BoolVar(&list, "list", false, "list the properties that can be set, with their types")
	cmd.Flags().Bool("dry-run", false, "print the changes without making them")
	return cmd
}

// set changes the properties of an object, and warns of those with no or an unexpected effect.
func (a *app) set(cmd *cobra.Command, class *client.Class, args []string) error {
	var warnings []string
	err := a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
		return ops.OnObject(c, class, args, func(o *client.Object, settings []string) error {
			warnings = append(ops.ObjectWarnings(c, o, ops.AssignedByArguments(settings)), ops.BareTimeWarnings(settings)...)
			warnings = append(warnings, ops.TimingWarningsOfArguments(c, o, settings)...)
			warnings = append(warnings, ops.UnitWarningsOfArguments(o, settings)...)
			return changeProperties(out, o, settings, dry)
		})
	})
	if err == nil {
		printWarnings(cmd, warnings)
	}
	return err
}

// settable lists the writable properties of an object.
func settable(o *client.Object) (*table, error) {
	t := &table{columns: []column{
		{"PROPERTY", "property", false}, {"TYPE", "type", false}, {"VALUE", "value", false}, {"WORDS", "words", false}, {"MEANING", "meaning", false},
	}}
	have, known, err := ops.KnownProperties(o)
	kind := ops.TypeName(o)
	for _, p := range append(have, known...) {
		if !p.ReadOnly {
			meaning := proptable.Lookup(o.Class.Noun, kind, p.Name, p.Private).Meaning
			t.add(p.Name, p.Kind(), p.Text(), p.Words(), cmp.Or(meaning, proptable.UnitOf(p.Name, p.Private).Plural))
		}
	}
	return t, err
}

// changeProperties sets properties from NAME=VALUE arguments. With dry it only prints the changes.
func changeProperties(out io.Writer, o *client.Object, args []string, dry bool) error {
	if !dry {
		return noteLater(out, ops.SetProperties(o, args))
	}
	list, have, err := ops.ParseProperties(o, args)
	if err != nil {
		return err
	}
	for i := range list {
		old := "not set"
		for j := range have {
			if naming.Equal(have[j].Name, list[i].Name) {
				old = withUnit(&have[j])
			}
		}
		fmt.Fprintf(out, "would set %s: %s -> %s\n", list[i].Name, printable.String(old), printable.String(withUnit(&list[i])))
	}
	return nil
}

// noteLater turns client.Later, which is not a failure, into a printed note.
func noteLater(out io.Writer, err error) error {
	if errors.Is(err, client.Later) {
		fmt.Fprintln(out, client.Later)
		return nil
	}
	return err
}

func (a *app) createGroupCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "create NAME [PROPERTY=VALUE...]", Short: "Create an empty group and set its properties", Args: takesName}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.create(cmd, client.Groups, bulk.Object{}, args, nil, func(c *client.Client) error { return c.CreateGroup(args[0], 0) })
	}
	return cmd
}

// create creates an object with its properties, in one transaction if the server can. Otherwise it
// calls do, and deletes the object again if the properties are rejected. planned has the group and
// type of a resource. In a dry run it calls check, if not nil, to verify the prerequisites.
func (a *app) create(cmd *cobra.Command, class *client.Class, planned bulk.Object, args []string, check, do func(c *client.Client) error) error {
	if err := class.CheckName(args[0]); err != nil {
		return err
	}
	tries, free := 0, false // free: the name was unused before the first attempt
	var warnings []string
	failure := a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
		warnings = ops.PropertyWarnings(c, class, planned.Type, ops.AssignedByArguments(args[1:]))
		warnings = append(warnings, ops.NewUnitWarnings(planned.Type, args[1:])...)
		if dry {
			return wouldCreate(c, out, class, args[0], check)
		}
		if tries++; tries == 1 {
			free = client.Gone(c.With(class, args[0], func(o *client.Object) error {
				_, err := o.Properties()
				return err
			}))
		}
		err := createAtOnce(c, class, planned, args)
		if err == nil {
			return nil
		}
		if errors.Is(err, ops.ErrNoBulk) {
			err = do(c)
		}
		if err != nil && (tries == 1 || !free || !client.Exists(err)) { // otherwise an earlier attempt created it and its response was lost
			return err
		}
		if len(args) == 1 {
			return nil
		}
		return c.With(class, args[0], func(o *client.Object) error {
			if err = ops.SetProperties(o, args[1:]); err == nil {
				return nil
			}
			if left := o.Delete(); left != nil {
				return fmt.Errorf("created, but its properties could not be set: %w", err)
			}
			return fmt.Errorf("not created: %w", err)
		})
	})
	if failure == nil {
		printWarnings(cmd, append(warnings, ops.BareTimeWarnings(args[1:])...))
	}
	return failure
}

// createAtOnce creates an object from NAME PROPERTY=VALUE... in one transaction. It returns
// ops.ErrNoBulk if there are no properties, or if the server cannot.
func createAtOnce(c *client.Client, class *client.Class, o bulk.Object, args []string) (err error) {
	if len(args) == 1 {
		return ops.ErrNoBulk
	}
	o.Ref = bulk.Ref{Class: bulk.Class(class.Noun), Name: args[0]}
	if o.Properties, err = ops.PlannedProperties(c, &o, args[1:]); err != nil {
		return fmt.Errorf("%s %q: not created: %w", class.Noun, o.Name, err)
	}
	return ops.CreateObjects(c, o)
}

func wouldCreate(c *client.Client, out io.Writer, class *client.Class, name string, check func(c *client.Client) error) error {
	taken, err := c.Names(class)
	if err == nil && slices.ContainsFunc(taken, func(n string) bool { return naming.Equal(n, name) }) {
		err = exit.Errorf(exit.Failure, "%s %q exists already", class.Noun, name)
	}
	if err == nil && check != nil {
		err = check(c)
	}
	if err == nil {
		fmt.Fprintf(out, "would create %s %q\n", class.Noun, printable.String(name))
	}
	return err
}

func (a *app) createResourceCommand() *cobra.Command {
	var group, kind string
	cmd := &cobra.Command{
		Use:   "create NAME --group GROUP --type TYPE [PROPERTY=VALUE...]",
		Short: "Create a resource and set its properties",
	}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 0 || group == "" || kind == "" {
			return exit.Usagef("%s takes a name, --group and --type; see %s --help", cmd.CommandPath(), cmd.CommandPath())
		}
		check := func(c *client.Client) error {
			if err := c.With(client.Groups, group, mustExist); err != nil {
				return err
			}
			if why := restypes.Refusal(kind); why != "" {
				return errors.New(why)
			}
			return c.With(client.Types, kind, func(o *client.Object) error {
				_, err := o.Properties()
				return c.ExplainType(kind, err)
			})
		}
		warnOfAgent(cmd, kind, false)
		return a.create(cmd, client.Resources, bulk.Object{Group: group, Type: kind}, args, check,
			func(c *client.Client) error { return c.CreateResource(group, args[0], kind) })
	}
	cmd.Flags().StringVar(&group, "group", "", "group to create the resource in")
	cmd.Flags().StringVar(&kind, "type", "", "resource type, see clusctl type list")
	a.completeFlag(cmd, "group", client.Groups)
	a.completeFlag(cmd, "type", client.Types)
	return cmd
}

func (a *app) createTypeCommand() *cobra.Command {
	var library, display string
	looks, is := &propertyTime{"LooksAlivePollInterval", 5000}, &propertyTime{"IsAlivePollInterval", 60000}
	cmd := &cobra.Command{
		Use:   "create NAME --handler FILE",
		Short: "Create a resource type; its handler must be installed on all nodes",
		Args:  takes("NAME"),
	}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if library == "" {
			return exit.Usagef("%s takes --handler; see %s --help", cmd.CommandPath(), cmd.CommandPath())
		}
		if display == "" {
			display = args[0]
		}
		return a.create(cmd, client.Types, bulk.Object{}, args, nil, func(c *client.Client) error {
			return c.CreateType(args[0], display, library, looks.number, is.number)
		})
	}
	f := cmd.Flags()
	f.StringVar(&library, "handler", "", "program or library that handles the resources (the type's DllName)")
	f.StringVar(&display, "display", "", "display name (default: NAME)")
	f.Var(looks, "looks-alive", "time between two quick checks; a number without a unit is milliseconds")
	f.Var(is, "is-alive", "time between two thorough checks; a number without a unit is milliseconds")
	return cmd
}
