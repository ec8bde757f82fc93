package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/api/progress"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

const postgresSetHelp = `Change settings of PostgreSQL on all nodes, and keep the others. A value may contain commas.

The command waits until every running server has tried them. A server keeps the last settings that worked. ` +
	`With --dry-run the servers try them too, but nothing is stored.`

const postgresAccessHelp = `List and change the lines of pg_hba.conf that all nodes share.

The first rule that matches a client decides. These rules precede those of the property Allow.`

func (a *app) postgresSettingsCommands() []*cobra.Command {
	access := &cobra.Command{
		Use: "access", Short: "List and change the access rules of a database", Long: postgresAccessHelp,
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	add := &cobra.Command{Use: "add NAME RULE...", Short: "Add access rules, each in quotes"}
	first := add.Flags().Bool("first", false, "put them before the other rules")
	access.AddCommand(
		a.showsDatabase(&cobra.Command{Use: "list NAME", Aliases: []string{"ls"}, Short: "List the access rules in their order"}, listAccessRules),
		a.changesSettings(add, func(c *postgres.SettingsChange, args []string) { c.AddRules, c.First = args, *first }),
		a.changesSettings(&cobra.Command{Use: "rm NAME RULE...", Aliases: []string{"remove"}, Short: "Remove access rules"},
			func(c *postgres.SettingsChange, args []string) { c.RemoveRules = args }),
	)
	return []*cobra.Command{
		access,
		a.showsDatabase(&cobra.Command{Use: "settings NAME", Short: "List the settings of PostgreSQL that a database sets"}, listDatabaseSettings),
		a.changesSettings(&cobra.Command{Use: "set NAME SETTING=VALUE...", Short: "Change single settings of PostgreSQL", Long: postgresSetHelp},
			func(c *postgres.SettingsChange, args []string) { c.Set = args }),
		a.changesSettings(&cobra.Command{Use: "reset NAME SETTING...", Short: "Return single settings of PostgreSQL to their defaults"},
			func(c *postgres.SettingsChange, args []string) { c.Reset = args }),
		a.showsDatabase(&cobra.Command{Use: "certificate NAME", Short: "Print the certificate with which clients verify a database"}, showAuthority),
	}
}

// showsDatabase makes a command print a view of the database that it names.
func (a *app) showsDatabase(cmd *cobra.Command, show func(*clones.Clone) (view, error)) *cobra.Command {
	cmd.Args, cmd.ValidArgsFunction = takes("NAME"), a.completeClone
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		db, err := ops.Clone(c, args[0])
		if err != nil {
			return nil, err
		}
		if err = clones.RequireDatabase(db.Name, db.Type); err != nil {
			return nil, exit.Usagef("%s", err.Error())
		}
		return show(db)
	})
}

// storedList returns the entries of a private property of a clone.
func storedList(db *clones.Clone, name string) ([]string, error) {
	if slices.ContainsFunc(db.Concealed, func(c bulk.Concealed) bool { return c.Reason == bulk.Closed || strings.EqualFold(c.Name, name) }) {
		return nil, fmt.Errorf("the property %s is hidden from this account: %w", name, client.Status(win32.ErrAccessDenied))
	}
	for _, p := range storedProperties(db) {
		if p.Private && strings.EqualFold(p.Name, name) {
			return p.List(), nil
		}
	}
	return nil, nil
}

func listDatabaseSettings(db *clones.Clone) (view, error) {
	t := &table{columns: []column{{"SETTING", "name", false}, {"VALUE", "value", false}}, empty: "The database sets nothing."}
	list, err := storedList(db, postgres.PropParameters)
	for _, text := range list {
		s, _ := postgres.ParseParameter(text) // it also splits a setting that it refuses
		t.add(s.Name, s.Value)
	}
	return t, err
}

func listAccessRules(db *clones.Clone) (view, error) {
	t := &table{columns: []column{{"RULE", "rule", false}}, empty: "The database has no access rules besides those of the property Allow."}
	list, err := storedList(db, postgres.PropAccessRules)
	for _, rule := range list {
		t.add(rule)
	}
	return t, err
}

func showAuthority(db *clones.Clone) (view, error) {
	pem, err := db.Authority()
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "%s", err.Error())
	}
	return &document{map[string]string{"certificate": pem}, db.Name, func(s *screen, _ bool) {
		fmt.Fprintln(s, printable.Lines(strings.TrimSpace(pem)))
	}}, nil
}

// changesSettings makes a command send a change, and wait for the verdict of the servers. fill gets
// the arguments after the name of the database.
func (a *app) changesSettings(cmd *cobra.Command, fill func(*postgres.SettingsChange, []string)) *cobra.Command {
	dry, limit := dryRun(cmd), cmd.Flags().Duration("wait-timeout", time.Minute, "maximum time to wait for the servers")
	cmd.ValidArgsFunction = a.completeClone
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(args) < 2 {
			return exit.Usagef("%s takes%s; see %[1]s --help", cmd.CommandPath(), strings.TrimPrefix(cmd.Use, cmd.Name()))
		}
		return nil
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		change, lost := postgres.SettingsChange{Name: args[0]}, false
		fill(&change, args[1:])
		err := a.change(cmd, "", described("would change the settings of database "+change.Name, func(c *client.Client) error {
			failed := callDatabase(c, control.ChangeSettings, change, new(int))
			if lost && errors.Is(failed, win32.ErrFileNotFound) { // the first attempt has removed it
				return nil
			}
			lost = lost || ops.InDoubt(c, failed)
			return failed
		}))
		if err != nil || *dry {
			return err
		}
		return a.awaitSettings(cmd, change.Name, *limit)
	}
	return cmd
}

// awaitSettings waits until the servers have tried the settings, and prints what they report.
func (a *app) awaitSettings(cmd *cobra.Command, name string, limit time.Duration) error {
	w := a.databaseWait(cmd, name, limit)
	w.progress = io.Discard
	var last progress.Report
	err := w.until(cmd.Context(), func(_ progress.Cluster, db *clones.Clone, _ time.Time) (progress.Report, error) {
		last = progress.Settings(db)
		return last, nil
	})
	switch notes := strings.TrimSpace(databaseNotes(w.last)); {
	case last.Result == health.Failed:
		return exit.Errorf(exit.Failure, "%s", last.Cause)
	case exit.Code(err) == exit.Timeout && last.Cause != "":
		return exit.Errorf(exit.Timeout, "timed out: the change is stored, but %s", last.Cause)
	case err == nil && notes != "":
		fmt.Fprintln(a.prose(cmd), notes)
	}
	return err
}
