package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
)

const postgresBackupSetHelp = `Name the repository and the schedule of the backups. A flag that is left out keeps its value.

Nothing changes unless every node can write to the repository, and sees what the others have written. ` +
	`The primary then archives its WAL there, and takes the first backup. Without flags, the command repeats that proof.

With --passphrase-file, a new repository is encrypted. Keep a copy of the passphrase outside the cluster: nothing can be restored without it.`

// maxCAFile limits the file of --ca-file, in bytes.
const maxCAFile = 128 << 10

func (a *app) postgresBackupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "Set up, list, take and test the backups of a database",
		Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.postgresBackupSetCommand(), a.postgresBackupNowCommand(), a.postgresBackupOffCommand(), a.postgresBackupTestCommand(),
		a.shows(&cobra.Command{Use: "list NAME", Aliases: []string{"ls"}, Short: "List the backups in the repository"}, listDatabaseBackups))
	for _, sub := range cmd.Commands() {
		sub.Args, sub.ValidArgsFunction = takes("NAME"), a.completeClone
	}
	return cmd
}

// repositoryFlags adds the flags that describe a repository. Their files are read before the
// command runs.
func repositoryFlags(cmd *cobra.Command, r *postgres.Repository) {
	flags := cmd.Flags()
	flags.StringVar(&r.Location, "repository", "", "a directory that all nodes share, or s3://BUCKET/PATH")
	flags.StringVar(&r.Endpoint, "endpoint", "", "the S3 service, as https://HOST[:PORT]")
	flags.StringVar(&r.Region, "region", "", "its region (default "+postgres.DefaultRegion+")")
	caFile := flags.String("ca-file", "", "file with the certificates in PEM that verify it (default: those of the nodes)")
	keyFile := flags.String("key-file", "", "file with its keys, as ACCESS_KEY:SECRET_KEY; - is standard input")
	passphraseFile := flags.String("passphrase-file", "", "file with the passphrase that encrypts the repository; - is standard input")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err = refuseEmptyFlags(cmd, "repository", "time", "lsn", "state", "schedule", "full-schedule", "verify-schedule", "keep-time", "key-file", "passphrase-file"); err != nil {
			return err
		}
		if *keyFile == "-" && *passphraseFile == "-" {
			return exit.Usagef("only one of --key-file and --passphrase-file can read standard input")
		}
		if *caFile != "" {
			r.CA, err = readCAFile(cmd, *caFile)
		}
		if *keyFile != "" && err == nil {
			r.AccessKey, r.SecretKey, err = readRepositoryKeys(cmd, *keyFile)
		}
		if *passphraseFile != "" && err == nil {
			r.Passphrase, err = secretValue(cmd, *passphraseFile, "the passphrase")
		}
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		return nil
	}
}

// refuseEmptyFlags keeps an unset variable of a script from selecting a default, such as the end of
// the archive.
func refuseEmptyFlags(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if text, _ := cmd.Flags().GetString(name); cmd.Flags().Changed(name) && strings.TrimSpace(text) == "" {
			return exit.Usagef("--%s is empty: give a value, or leave it out", name)
		}
	}
	return nil
}

func readCAFile(cmd *cobra.Command, file string) (string, error) {
	data, err := usertext.Load(cmd.InOrStdin(), file, maxCAFile)
	if err != nil {
		return "", err
	}
	text, err := usertext.Decode(data)
	if err != nil || strings.TrimSpace(text) == "" {
		return "", fmt.Errorf("%s has no certificates in PEM", file)
	}
	return text, nil
}

func readRepositoryKeys(cmd *cobra.Command, file string) (access, secret string, err error) {
	text, err := secretValue(cmd, file, "ACCESS_KEY:SECRET_KEY")
	if err != nil {
		return "", "", err
	}
	return splitRepositoryKeys(text)
}

// splitRepositoryKeys parses ACCESS_KEY:SECRET_KEY, or the two keys on two lines.
func splitRepositoryKeys(text string) (access, secret string, err error) {
	keys := strings.Split(strings.TrimSpace(text), "\n")
	if len(keys) == 1 {
		keys = strings.SplitN(keys[0], ":", 2)
	}
	if len(keys) == 2 {
		access, secret = strings.TrimSpace(keys[0]), strings.TrimSpace(keys[1])
	}
	if access == "" || secret == "" || strings.ContainsAny(access, " ,;=") { // such as a table's header, or NAME=VALUE
		return "", "", errors.New("--key-file must hold ACCESS_KEY:SECRET_KEY, or the two keys on two lines")
	}
	return access, secret, nil
}

func (a *app) postgresBackupSetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "set NAME", Short: "Name the repository and the schedule, and test every node", Long: postgresBackupSetHelp}
	var p postgres.BackupPolicy
	repositoryFlags(cmd, &p.Repository)
	flags, dry := cmd.Flags(), dryRun(cmd)
	flags.StringVar(&p.Schedule, "schedule", "",
		`an interval such as 6h, or a time in UTC such as 02:30 or "Sun 02:30" (at first `+postgres.DefaultBackupSchedule+")")
	flags.StringVar(&p.FullSchedule, "full-schedule", "", "when a backup is a full one (at first "+postgres.DefaultBackupFullSchedule+")")
	flags.StringVar(&p.VerifySchedule, "verify-schedule", "",
		"when the backups and the WAL are read back, or "+postgres.VerifyOff+" (at first "+postgres.DefaultBackupVerifySchedule+")")
	flags.Uint32Var(&p.Keep, "keep", 0, fmt.Sprintf("the number of full backups to keep (at first %d)", postgres.DefaultBackupKeep))
	flags.StringVar(&p.KeepTime, "keep-time", "", "also keep all that a restore needs to reach this far back, such as 30d, or "+postgres.KeepTimeOff)
	flags.BoolVar(&p.Force, "force", false, "leave the nodes that are down out of the proof")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if p.Name = args[0]; flags.Changed("keep") && p.Keep == 0 {
			return exit.Usagef("--keep takes a number from 1 to %d", postgres.MaxBackupKeep)
		}
		err := a.change(cmd, "", policyChanger("would set up the backups of database ", p))
		if err == nil && !*dry {
			fmt.Fprintln(a.prose(cmd), "Backups are on. See them with: clusctl postgres backup list", printable.String(reason.ShellQuote(p.Name)))
		}
		return err
	}
	return cmd
}

func policyChanger(would string, p postgres.BackupPolicy) changer {
	return described(would+p.Name, func(c *client.Client) error { return callDatabase(c, control.SetDatabaseBackup, p, new(int)) })
}

func (a *app) postgresBackupOffCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "off NAME", Short: "Stop the backups and the archiving; the repository keeps its files"}
	dryRun(cmd)
	yesFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.change(cmd, fmt.Sprintf("Turn off the backups of database %q? Later commits cannot be restored, and the cluster forgets the keys and the passphrase.", args[0]),
			policyChanger("would turn off the backups of database ", postgres.BackupPolicy{Name: args[0], Off: true}))
	}
	return cmd
}

func (a *app) postgresBackupNowCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "now NAME", Short: "Take a backup, and wait until it is complete"}
	full := cmd.Flags().Bool("full", false, "copy all data, not only the changes since the last backup")
	dry, limit := dryRun(cmd), cmd.Flags().Duration("wait-timeout", 24*time.Hour, "maximum time to wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		req, answer := postgres.BackupRequest{Name: args[0], Token: rand.Text(), Full: *full}, postgres.BackupAnswer{Pending: true}
		send := func(c *client.Client) error { return callDatabase(c, control.BackUpDatabase, req, &answer) }
		if *dry {
			return a.change(cmd, "", described("would back up database "+req.Name, send))
		}
		for deadline := time.Now().Add(*limit); answer.Pending; { // a pending answer takes some seconds
			answer = postgres.BackupAnswer{}
			if err := a.run(cmd.Context(), send); err != nil {
				return err
			}
			if answer.Pending && time.Now().After(deadline) {
				return exit.Errorf(exit.Timeout, "timed out: the backup goes on, see clusctl postgres backup list %s", req.Name)
			}
		}
		return databaseBackups{Backups: answer.Backups}.print(a.screen(cmd), a.format)
	}
	return cmd
}

func listDatabaseBackups(c *client.Client, args []string) (view, error) {
	var list postgres.BackupList
	err := callDatabase(c, control.ListDatabaseBackups, args[0], &list)
	return databaseBackups(list), err
}

// databaseBackups is the view of a list of backups.
type databaseBackups postgres.BackupList

func (l databaseBackups) print(s *screen, format string) error {
	if format == "json" || format == "yaml" {
		return encode(s, format, l)
	}
	t := &table{empty: "Backups are off. Turn them on with clusctl postgres backup set.", columns: []column{
		{title: "BACKUP"},
		{title: "KIND"},
		{title: "ENDED"},
		{title: "DATA"},
		{title: "STORED"},
		{title: "STANZA", wide: true},
		{title: "VERIFIED", wide: true},
	}}
	mebibytes := func(n uint64) string { return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20)) }
	var faults []string
	for _, b := range l.Backups {
		if b.Damaged || b.Fault() != "" {
			b.Kind += ", damaged"
		}
		if b.Fault() != "" {
			faults = append(faults, printable.String(b.Label+": "+b.Fault()))
		}
		verified := "never"
		if !b.Verified.IsZero() {
			verified = b.Verified.UTC().Format(time.RFC3339)
		}
		t.add(b.Label, b.Kind, b.Ended.UTC().Format(time.RFC3339), mebibytes(b.Bytes), mebibytes(b.StoredBytes), b.Stanza, verified)
	}
	if l.Repository != "" && isText(format) {
		t.empty = "There is no backup yet."
		fmt.Fprintf(s, "Repository  %s\nSchedule    %s; full: %s; full backups kept: %d\n",
			printable.String(l.Repository), printable.String(l.Schedule), printable.String(l.FullSchedule), l.Keep)
		if l.KeepTime != "" {
			fmt.Fprintf(s, "Keep time   %s\n", printable.String(l.KeepTime))
		}
		if l.VerifySchedule != "" { // an earlier release verifies nothing
			fmt.Fprintf(s, "Verify      %s\n", printable.String(l.VerifySchedule))
		}
		fmt.Fprintln(s)
	}
	err := t.print(s, format)
	if err == nil && faults != nil && isText(format) {
		fmt.Fprintf(s, "\n%s\n", strings.Join(faults, "\n"))
	}
	return err
}
