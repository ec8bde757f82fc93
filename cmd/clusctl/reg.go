package main

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb/sd"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) regCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "reg",
		Short: "Read and write the cluster registry",
		Long:  `Read and write the cluster registry. Keys are paths from the root, with \ or / between names.`,
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.regListCommand(), a.regGetCommand(), a.regSetCommand(), a.regRemoveCommand(), a.regExportCommand(), a.regImportCommand(),
		a.regDiffCommand(), a.regAccessCommand())
	return cmd
}

// keyPath accepts / as a separator, because \ is awkward in a shell.
func keyPath(arg string) string { return strings.Trim(strings.ReplaceAll(arg, "/", `\`), `\`) }

func (a *app) regListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls [KEY]",
		Short: "List sub-keys and values of a key",
		Args:  upTo("KEY"),
	}
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		t := &table{columns: []column{{"NAME", "name", false}, {"TYPE", "type", false}, {"VALUE", "value", false}}}
		k, err := c.OpenKey(keyPath(strings.Join(args, "")))
		if err != nil {
			return nil, err
		}
		keys, err := k.SubKeys()
		if err != nil {
			return nil, err
		}
		values, err := k.Values()
		if err != nil {
			return nil, err
		}
		for _, name := range keys {
			t.add(name, "key", "")
		}
		for i := range values {
			p := values[i].Property()
			t.add(p.Name, p.Kind(), p.Text())
		}
		return t, k.Close()
	})
}

func (a *app) regGetCommand() *cobra.Command {
	return a.plain(&cobra.Command{
		Use:   "get KEY VALUE",
		Short: "Print a value",
		Args:  takes("KEY", "VALUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.run(cmd.Context(), func(c *client.Client) error {
				k, err := c.OpenKey(keyPath(args[0]))
				if err != nil {
					return err
				}
				v, err := valueNamed(k, args)
				if err != nil {
					return err
				}
				return a.screen(cmd).raw(v.Property().Text() + "\n")
			})
		},
	})
}

// valueNamed finds the value that the arguments KEY VALUE name.
func valueNamed(k *client.Key, args []string) (*client.Value, error) {
	values, err := k.Values()
	if err != nil {
		return nil, err
	}
	for i := range values {
		if naming.Equal(values[i].Name, args[1]) {
			return &values[i], nil
		}
	}
	return nil, exit.Errorf(exit.NotFound, "key %q has no value %q", args[0], args[1])
}

func (a *app) regSetCommand() *cobra.Command {
	var kind string
	cmd := &cobra.Command{
		Use:   "set KEY [VALUE DATA]",
		Short: "Set a value, or create a key",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return nil
			}
			return takes("KEY", "VALUE", "DATA")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			var v *client.Value
			if len(args) > 1 { // validate first, so that an invalid value creates no key
				var err error
				if v, err = client.ValueOf(args[1], kind, args[2]); err != nil {
					return exit.With(exit.Usage, err)
				}
			}
			return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
				if dry {
					fmt.Fprintln(out, printable.String("would set "+strings.Join(args, " ")))
					return nil
				}
				k, err := c.CreateKey(keyPath(args[0]))
				if err != nil || v == nil {
					return err
				}
				return k.Set(*v)
			})
		},
	}
	cmd.Flags().StringVar(&kind, "type", "string", "string, expand, list, dword, qword or binary")
	dryRun(cmd)
	return cmd
}

func (a *app) regRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rm KEY [VALUE]",
		Short: "Delete a value, or a key that has no sub-keys",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				return nil
			}
			return takes("KEY")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			question := fmt.Sprintf("Delete %q of the registry?", strings.Join(args, " "))
			return a.change(cmd, question, func(c *client.Client, out io.Writer, dry bool) error {
				if len(args) == 1 && !dry {
					return c.DeleteKey(keyPath(args[0]))
				}
				k, err := c.OpenKey(keyPath(args[0]))
				if err != nil {
					return err
				}
				if !dry {
					return k.Delete(args[1])
				}
				if len(args) > 1 {
					if _, err = valueNamed(k, args); err != nil {
						return err
					}
				}
				fmt.Fprintln(out, printable.String("would delete "+strings.Join(args, " ")))
				return nil
			})
		},
	}
	yesFlag(cmd)
	dryRun(cmd)
	return cmd
}

func (a *app) regAccessCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "access",
		Short: "Show and change who may read and write a key",
		Args:  noArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.sddlCommands(&securable{
		what: "key", args: []string{"KEY"}, rights: sd.KeyMapping(),
		open: func(c *client.Client, args []string) (secured, error) { return c.OpenKey(keyPath(args[0])) },
	})...)
	return cmd
}
