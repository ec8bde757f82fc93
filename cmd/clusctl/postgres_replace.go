package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/api/progress"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// This file has the commands that replace the data of an existing database.

const postgresUpgradeHelp = `Upgrade a database to a later major version with pg_upgrade. Install that version on every node first.

The checks run while the database serves. Then it stops until pg_upgrade has copied the data, and the standbys are copied afterwards. ` +
	`If pg_upgrade fails, the old version serves again. Every node keeps its old directory for clusctl postgres undo.`

const postgresUndoHelp = `Return to the data that the last upgrade, restore in place or undo has replaced, or to another state of clusctl postgres history.

The commits made since then leave the database. Every node keeps the directory that has them. Subscriptions are disabled. ` +
	`During an upgrade or a restore, the command is the same as clusctl postgres cancel.`

const postgresDiscardHelp = `Delete the directories that the nodes have kept after an upgrade, a restore in place or a forced promotion.

They may hold commits that exist nowhere else, and clusctl postgres undo needs them. The backups of earlier states begin to expire.`

const postgresRecreateHelp = `Let a database that has no data on any node begin as at its creation: empty, or from the directory of its property Adopt.

Use this if you have a dump and no backup. The clone keeps its address, settings and secrets.`

// replaceWaitTimeout is the default limit of the wait for a restore or an upgrade.
const replaceWaitTimeout = 24 * time.Hour

func (a *app) postgresReplaceCommands() []*cobra.Command {
	return []*cobra.Command{
		a.postgresUpgradeCommand(),
		a.postgresUndoCommand(),
		a.postgresHistoryCommand(),
		a.replaces(&cobra.Command{Use: "cancel NAME", Short: "Cancel an upgrade, a restore or an undo that is under way"},
			&postgres.ReplaceRequest{Action: postgres.Cancel}, ""),
		a.replaces(&cobra.Command{Use: "discard NAME", Short: "Delete the data that an upgrade or a restore has replaced", Long: postgresDiscardHelp},
			&postgres.ReplaceRequest{Action: postgres.Discard}, "delete them although the database has no primary"),
		a.replaces(&cobra.Command{Use: "recreate NAME", Short: "Begin again without the data, which is lost", Long: postgresRecreateHelp},
			&postgres.ReplaceRequest{Action: postgres.Recreate}, ""),
	}
}

func (a *app) postgresUndoCommand() *cobra.Command {
	req := &postgres.ReplaceRequest{Action: postgres.Undo}
	cmd := a.replaces(&cobra.Command{Use: "undo NAME", Short: "Return to the data from before an upgrade or a restore", Long: postgresUndoHelp},
		req, "go on although the directory may lack commits, or a standby lacks room")
	cmd.Flags().StringVar(&req.State, "state", "", "the state to return to (default: the one that was replaced last)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error { return refuseEmptyFlags(cmd, "state") }
	return cmd
}

func (a *app) postgresUpgradeCommand() *cobra.Command {
	req := &postgres.ReplaceRequest{Action: postgres.Upgrade}
	cmd := a.replaces(&cobra.Command{Use: "upgrade NAME --to VERSION", Short: "Upgrade to a later major version", Long: postgresUpgradeHelp},
		req, "go on although a node is down, or lacks a library")
	cmd.Flags().IntVar(&req.Major, "to", 0, "the major version, such as 18")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if req.Major <= 0 {
			return exit.Usagef("postgres upgrade takes --to, such as --to 18")
		}
		return nil
	}
	return cmd
}

// replaces makes a command send a request. force describes the flag --force, if the command has it.
func (a *app) replaces(cmd *cobra.Command, req *postgres.ReplaceRequest, force string) *cobra.Command {
	f := waitingFlags(cmd, replaceWaitTimeout)
	if force != "" {
		cmd.Flags().BoolVar(&req.Force, "force", false, force)
	}
	cmd.Args, cmd.ValidArgsFunction = takes("NAME"), a.completeClone
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req.Name = args[0]
		return a.replaceDatabase(cmd, *req, f)
	}
	return cmd
}

// replaceQuestions say what each action costs.
var replaceQuestions = map[postgres.ReplaceAction]string{ //nolint:exhaustive // the others are no requests
	postgres.RestoreInPlace: "Restore database %q? It serves no clients meanwhile, and commits that the restore lacks leave the database.",
	postgres.Upgrade:        "Upgrade database %q? It serves no clients while its data is copied.",
	postgres.Undo:           "Return database %q to that data? The commits made since then leave the database.",
	postgres.Cancel:         "Cancel the operation on database %q? Its work so far is lost.",
	postgres.Discard:        "Delete the kept directories of database %q? They may hold commits that exist nowhere else.",
	postgres.Recreate:       "Let database %q begin without its data? Its clients can then write to it.",
}

// replaceDatabase checks a request, asks for confirmation, and waits until the database is whole.
func (a *app) replaceDatabase(cmd *cobra.Command, req postgres.ReplaceRequest, f *verbFlags) error {
	req.Token = rand.Text()
	ctx, w := cmd.Context(), a.databaseWait(cmd, req.Name, f.limit)
	check := req
	check.Check = true
	plan, err := w.repeatReplace(ctx, check)
	if err != nil {
		return err
	}
	printReplaceAnswer(cmd.ErrOrStderr(), plan)
	if f.dry {
		return a.change(cmd, "", described(fmt.Sprintf("would %s database %s", req.Action, req.Name), func(c *client.Client) error {
			return callDatabase(c, control.ReplaceDatabase, check, &plan)
		}))
	}
	if !f.yes {
		if err = confirm(ctx, fmt.Sprintf(replaceQuestions[cmp.Or(plan.Action, req.Action)], req.Name)); err != nil {
			return err
		}
	}
	req.Basis = plan.Basis
	answer, err := w.repeatReplace(ctx, req)
	if err == nil && answer.Begun && answer.Fault == "" {
		answer, err = w.awaitReplace(ctx, req)
	}
	switch {
	case err != nil:
		return err
	case answer.Fault != "":
		return exit.Errorf(exit.Failure, "database %q is unchanged: %s", req.Name, printable.String(answer.Fault))
	case answer.Begun || req.Action == postgres.Recreate:
		err = w.until(ctx, new(progress.Database).Ready)
	}
	answer.Notes = adviceAfter(req, answer)
	result := &document{answer, req.Name, func(s *screen, _ bool) { printReplaceAnswer(s, answer) }}
	return errors.Join(err, result.print(a.screen(cmd), a.format))
}

// repeatReplace sends a request until its checks have ended.
func (w *databaseWait) repeatReplace(ctx context.Context, req postgres.ReplaceRequest) (answer postgres.ReplaceAnswer, err error) {
	for { // a pending answer takes some seconds
		err = w.run(ctx, func(c *client.Client) error {
			answer = postgres.ReplaceAnswer{}
			return callDatabase(c, control.ReplaceDatabase, req, &answer)
		})
		switch {
		case err != nil || !answer.Pending || answer.Begun:
			return answer, err
		case time.Now().After(w.deadline):
			return answer, exit.Errorf(exit.Timeout, "timed out: the nodes of database %q have not answered yet", req.Name)
		}
	}
}

// awaitReplace shows the instances until a replacement that has begun has an outcome.
func (w *databaseWait) awaitReplace(ctx context.Context, req postgres.ReplaceRequest) (answer postgres.ReplaceAnswer, err error) {
	err = w.poll(ctx, func(c *client.Client, _ *clones.Clone) (progress.Report, error) {
		answer = postgres.ReplaceAnswer{}
		if failed := callDatabase(c, control.ReadReplacement, req, &answer); failed != nil || answer.Pending {
			return progress.Report{}, failed
		}
		return progress.Report{Result: health.Reached}, nil
	})
	return answer, err
}

// adviceAfter returns the notes of a final answer, and what is left to do.
func adviceAfter(req postgres.ReplaceRequest, answer postgres.ReplaceAnswer) []string {
	notes := answer.Notes
	if req.Action == postgres.Upgrade {
		notes = append(notes, "pg_upgrade may leave the planner without statistics: run vacuumdb --all --analyze-in-stages")
	}
	if answer.Begun {
		name := reason.ShellQuote(req.Name)
		notes = append(notes, fmt.Sprintf("the nodes keep any data that was replaced: return to it with clusctl postgres undo %s, "+
			"or delete it with clusctl postgres discard %s", name, name))
	}
	return notes
}

func printReplaceAnswer(out io.Writer, answer postgres.ReplaceAnswer) {
	fmt.Fprintln(out, printable.String(answer.Detail))
	for _, note := range answer.Notes {
		fmt.Fprintln(out, "note:", printable.String(note))
	}
}
