package main

import (
	"crypto/rand"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const postgresRestoreHelp = `Restore backups into an existing database, or as a new one.

With --in-place, the database keeps its address, settings, secrets and authority, and takes its data from its own repository. ` +
	`Every node keeps the directory that is replaced. If the restore fails, the present data serves again. The command waits for up to 24h.

Otherwise the original and its repository are left alone. The new database takes the settings and access rules of the original, ` +
	`and needs another port on the same nodes. It has no backups until you give it a repository of its own.`

const postgresBackupTestHelp = `Prove that the backups can be restored. The database and its repository are left alone.

One node restores into a scratch directory beside its own, replays the WAL, opens the result, and removes it. It needs room for that.`

// inPlaceFlags are the flags of postgres restore that go with --in-place.
var inPlaceFlags = []string{"in-place", "time", "lsn", "state", "force", "wait-timeout", "dry-run", "yes"}

func (a *app) postgresRestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore NAME {--in-place | --from ORIGINAL --address ADDRESS/PREFIX [PROPERTY=VALUE...]}", Short: "Restore backups, in place or as a new database",
		Long: postgresRestoreHelp, Args: takesName, ValidArgsFunction: cobra.NoFileCompletions,
	}
	var r postgres.Restore
	flags := cmd.Flags()
	inPlace := flags.Bool("in-place", false, "replace the data of the database NAME")
	force := flags.Bool("force", false, "restore in place although the archive lacks the newest commits, or a standby lacks room")
	state := flags.String("state", "", "with --in-place, take the backups of this state of clusctl postgres history")
	flags.StringVar(&r.From, "from", "", "the original database; if it is gone, give --repository instead")
	applyTarget := targetFlags(cmd, &r.Time)
	repositoryFlags(cmd, &r.Repository)
	req := &postgres.CreateRequest{CreateOptions: postgres.CreateOptions{Restore: &r}}
	f := databaseFlags(cmd)
	create := a.createsDatabase(cmd, req, f, "those of the original, or else that of the address").RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch err := applyTarget(); {
		case err != nil:
			return err
		case *inPlace:
		case *state != "":
			return exit.Usagef("--state needs --in-place")
		case *force:
			return exit.Usagef("--force needs --in-place")
		case req.Address == "" && r.From == "" && r.Repository.Location == "":
			return exit.Usagef("postgres restore takes --in-place, or --address and --from for a new database")
		default:
			return create(cmd, args)
		}
		if err := checkInPlace(cmd, args); err != nil {
			return err
		}
		if !flags.Changed("wait-timeout") {
			f.limit = replaceWaitTimeout
		}
		return a.replaceDatabase(cmd, postgres.ReplaceRequest{Name: args[0], Action: postgres.RestoreInPlace, Time: r.Time, State: *state, Force: *force}, f)
	}
	return cmd
}

// targetFlags adds the flags that say where a restore stops. apply checks them, and sets the text.
func targetFlags(cmd *cobra.Command, text *string) (apply func() error) {
	moment := cmd.Flags().String("time", "", "a time with a zone, such as 2030-01-31T14:05:00Z (default: the end of the archive)")
	lsn := cmd.Flags().String("lsn", "", "stop before this position of the WAL, such as 0/16B3748")
	return func() (err error) {
		if err = refuseEmptyFlags(cmd, "time", "lsn"); err != nil {
			return err
		}
		if *text, err = postgres.TargetText(*moment, *lsn); err != nil {
			return exit.With(exit.Usage, err)
		}
		return nil
	}
}

// checkInPlace refuses what describes a new database.
func checkInPlace(cmd *cobra.Command, args []string) (err error) {
	if len(args) > 1 {
		return exit.Usagef("--in-place keeps the properties: change them with clusctl clone set")
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(flag *pflag.Flag) {
		if flag.Changed && !slices.Contains(inPlaceFlags, flag.Name) {
			err = exit.Usagef("--in-place keeps the database's own settings and repository, so it takes no --%s", flag.Name)
		}
	})
	return err
}

func (a *app) postgresBackupTestCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "test NAME", Short: "Prove a restore, without touching the database", Long: postgresBackupTestHelp}
	var req postgres.RestoreTest
	flags, dry := cmd.Flags(), dryRun(cmd)
	applyTarget := targetFlags(cmd, &req.Time)
	flags.StringVar(&req.Node, "node", "", "the node that restores (default: a standby)")
	limit := flags.Duration("wait-timeout", replaceWaitTimeout, "maximum time to wait")
	a.completeFlag(cmd, "node", client.Nodes)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := applyTarget(); err != nil {
			return err
		}
		req.Name, req.Token = args[0], rand.Text()
		answer := postgres.RestoreTestAnswer{Pending: true}
		send := func(c *client.Client) error {
			answer = postgres.RestoreTestAnswer{}
			return callDatabase(c, control.TestDatabaseRestore, req, &answer)
		}
		if *dry {
			return a.change(cmd, "", described("would test a restore of database "+req.Name, send))
		}
		for deadline := time.Now().Add(*limit); answer.Pending; req.Node = answer.Node { // a pending answer takes some seconds
			if answer.Progress != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), printable.String(answer.Node+": "+answer.Progress))
			}
			if err := a.run(cmd.Context(), send); err != nil {
				return err
			}
			if answer.Pending && time.Now().After(deadline) {
				return exit.Errorf(exit.Timeout, "timed out: the test is given up")
			}
		}
		result := &document{answer, answer.Backup.Label, func(s *screen, _ bool) { printRestoreTest(s, answer) }}
		return result.print(a.screen(cmd), a.format)
	}
	return cmd
}

func printRestoreTest(out io.Writer, answer postgres.RestoreTestAnswer) {
	line := fmt.Sprintf("%s has restored the backup %s in %.1f s", answer.Node, answer.Backup.Label, answer.Seconds)
	if !answer.LastCommit.IsZero() {
		line += ", up to the commit at " + answer.LastCommit.UTC().Format(time.RFC3339Nano)
	}
	fmt.Fprintln(out, printable.String(line))
	for _, failure := range answer.Skipped {
		fmt.Fprintln(out, "skipped:", printable.String(failure))
	}
	if answer.Warning != "" {
		fmt.Fprintln(out, "warning:", printable.String(answer.Warning))
	}
}
