package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

const setSecretHelp = `Set a private property as a secret. It is stored encrypted and reaches the agent, but no client can
read it. The value comes from --file, from a prompt on a terminal, or else from standard input.
A secret named Environment.VAR is the variable VAR of an application, a script or a container.`

// secretOwner is a kind of object that has secrets.
type secretOwner struct {
	noun     string
	complete cobra.CompletionFunc
	list     func(c *client.Client, name string) ([]bulk.Concealed, error)
	store    func(c *client.Client, name string, p client.Property) error
}

func (a *app) resourceSecretCommand() *cobra.Command {
	return a.secretCommand(secretOwner{
		noun: "resource", complete: a.complete(client.Resources),
		list: func(c *client.Client, name string) ([]bulk.Concealed, error) {
			if err := ops.CheckExist(c, client.Resources, []string{name}); err != nil {
				return nil, err
			}
			return ops.Concealed(c, name)
		},
		store: func(c *client.Client, name string, p client.Property) error {
			return c.With(client.Resources, name, func(o *client.Object) error { return o.SetProperties([]client.Property{p}) })
		},
	})
}

func (a *app) cloneSecretCommand() *cobra.Command {
	return a.secretCommand(secretOwner{
		noun: "clone", complete: a.completeClone,
		list: func(c *client.Client, name string) ([]bulk.Concealed, error) {
			clone, err := ops.Clone(c, name)
			if err != nil {
				return nil, err
			}
			return clone.Concealed, nil
		},
		store: func(c *client.Client, name string, p client.Property) error {
			set := []bulk.Property{{Name: p.Name, Private: true, Syntax: p.Syntax, Data: p.Data}}
			return ops.CloneChanger(clones.Change{Verb: clones.Update, Name: name, Properties: set})(c)
		},
	})
}

func (a *app) secretCommand(of secretOwner) *cobra.Command {
	list := &cobra.Command{Use: "list NAME", Aliases: []string{"ls"}, Short: "List the secrets that are set, without their values", Args: takes("NAME")}
	cmd := &cobra.Command{
		Use: "secret", Aliases: []string{"secrets"}, Short: "Set, list and remove the secret properties of a " + of.noun,
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.setSecretCommand(of), a.removeSecretCommand(of), a.shows(list, func(c *client.Client, args []string) (view, error) {
		found, err := of.secrets(c, args[0])
		t := &table{columns: []column{{"PROPERTY", "property", false}, {"STATE", "state", false}}}
		for _, s := range found {
			state := "set"
			if s.Reason == bulk.Lost {
				state = "lost"
			}
			t.add(s.Name, state)
		}
		return t, err
	}))
	for _, sub := range cmd.Commands() {
		sub.ValidArgsFunction = of.complete
	}
	return cmd
}

// secrets returns the secrets of an object.
func (of *secretOwner) secrets(c *client.Client, name string) ([]bulk.Concealed, error) {
	list, err := of.list(c, name)
	if slices.ContainsFunc(list, func(s bulk.Concealed) bool { return s.Reason == bulk.Closed }) {
		return nil, fmt.Errorf("%s %q: the access list of its registry key excludes this account: %w", of.noun, name, client.Status(win32.ErrAccessDenied))
	}
	return slices.DeleteFunc(list, func(s bulk.Concealed) bool { return s.Reason == bulk.Hidden }), err
}

func (a *app) setSecretCommand(of secretOwner) *cobra.Command {
	cmd := &cobra.Command{Use: "set NAME PROPERTY", Short: "Set a property as a secret", Long: setSecretHelp}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) != 2 || strings.Contains(args[1], "=") { // the message must not repeat a value
			return exit.Usagef("%s takes NAME and PROPERTY, and reads the value from --file, a prompt or standard input", cmd.CommandPath())
		}
		return nil
	}
	file, dry := cmd.Flags().String("file", "-", "file with the value; - is standard input"), dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		text := "notgiven" // a dry run asks for no secret
		if !*dry || *file != "-" {
			if text, err = secretValue(cmd, *file, args[1]); err != nil {
				return exit.With(exit.Usage, err)
			}
		}
		p := client.Property{Name: args[1], Private: true, Syntax: proplist.SyntaxSecret, Data: proplist.AppendText(nil, text)}
		err = a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			if !dry {
				return noteLater(out, of.store(c, args[0], p))
			}
			_, failed := of.secrets(c, args[0])
			if failed == nil {
				of.would(out, "set", args)
			}
			return failed
		})
		if errors.Is(err, win32.ErrInvalidData) {
			return fmt.Errorf("%w; the node may run a version without secrets: upgrade all nodes first", err)
		}
		return err
	}
	return cmd
}

// would prints what a command with the arguments NAME and PROPERTY would do.
func (of *secretOwner) would(out io.Writer, verb string, args []string) {
	fmt.Fprintln(out, printable.String(fmt.Sprintf("would %s the secret %s of %s %q", verb, args[1], of.noun, args[0])))
}

// secretValue reads a secret from a file, or asks for it if the file is a terminal's input.
func secretValue(cmd *cobra.Command, file, property string) (string, error) {
	if file != "-" || !term.IsTerminal(stdin()) {
		return ops.ReadSecret(cmd.InOrStdin(), file)
	}
	text, err := askSecret(cmd.Context(), "Value of "+printable.String(property))
	if err == nil && text == "" {
		err = errors.New("the secret is empty")
	}
	return text, err
}

func (a *app) removeSecretCommand(of secretOwner) *cobra.Command {
	cmd := &cobra.Command{Use: "rm NAME PROPERTY", Aliases: []string{"remove"}, Short: "Remove a secret", Args: takes("NAME", "PROPERTY")}
	dryRun(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		found := false // by an earlier attempt too, whose response may have been lost
		return a.change(cmd, "", func(c *client.Client, out io.Writer, dry bool) error {
			list, err := of.secrets(c, args[0])
			if err != nil {
				return err
			}
			if found = found || slices.ContainsFunc(list, func(s bulk.Concealed) bool { return naming.Equal(s.Name, args[1]) }); !found {
				return exit.Errorf(exit.NotFound, "%s %q has no secret %q", of.noun, args[0], args[1])
			}
			if dry {
				of.would(out, "remove", args)
				return nil
			}
			return noteLater(out, of.store(c, args[0], client.Property{Name: args[1], Private: true, Syntax: proplist.SyntaxSecret}))
		})
	}
	return cmd
}
