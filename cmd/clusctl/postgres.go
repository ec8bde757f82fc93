package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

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

const postgresHelp = `Create, configure, back up, restore and upgrade replicated PostgreSQL databases.

A database is a clone of the type PostgreSQL. To change its primary, use clusctl clone switchover; to stop it, clusctl clone offline.`

const postgresCreateHelp = `Create a replicated database with an address that follows its primary, and print how to connect.

Each node is checked before anything changes. The command waits until every standby can take over. ` +
	`It prints the generated password only once, also if the wait fails.`

// databaseWaitTimeout is the default limit of the waits for a database, which may have to be
// copied.
const databaseWaitTimeout = 30 * time.Minute

func (a *app) postgresCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "postgres", Aliases: []string{"postgresql"}, Short: "Create, configure, back up, restore and upgrade replicated PostgreSQL databases",
		Long: postgresHelp, Args: noArgs, RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.postgresCreateCommand(), a.postgresRestartCommand(), a.postgresBackupCommand(), a.postgresRestoreCommand())
	cmd.AddCommand(a.postgresReadersCommand())
	cmd.AddCommand(a.postgresObjectCommands()...)
	cmd.AddCommand(a.postgresSettingsCommands()...)
	cmd.AddCommand(a.postgresReplaceCommands()...)
	return cmd
}

// databaseFlags adds the flags of a command that always waits for a database.
func databaseFlags(cmd *cobra.Command) *verbFlags { return waitingFlags(cmd, databaseWaitTimeout) }

// waitingFlags is databaseFlags with another default for the wait.
func waitingFlags(cmd *cobra.Command, limit time.Duration) *verbFlags {
	f := &verbFlags{}
	cmd.Flags().DurationVar(&f.limit, "wait-timeout", limit, "maximum time to wait")
	cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print what would be done, without doing it")
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	return f
}

func (a *app) postgresCreateCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "create NAME --address ADDRESS/PREFIX [PROPERTY=VALUE...]", Short: "Create a replicated database, and print how to connect",
		Long: postgresCreateHelp, Args: takesName, ValidArgsFunction: cobra.NoFileCompletions,
	}
	var req postgres.CreateRequest
	cmd.Flags().StringVar(&req.Adopt, "adopt", "", "take over the data directory of a stopped server, as NODE:DIRECTORY")
	cmd.Flags().StringVar(&req.Database, "database", "", "also make this database for an application, and a role that owns it")
	cmd.Flags().StringVar(&req.Owner, "owner", "", "the name of that role (default: that of the database)")
	return a.createsDatabase(cmd, &req, databaseFlags(cmd), "that of the address; --adopt keeps the old rules")
}

// createsDatabase gives a command the flags of a new database, and makes it send the request.
// allowed describes the default of --allow.
func (a *app) createsDatabase(cmd *cobra.Command, req *postgres.CreateRequest, f *verbFlags, allowed string) *cobra.Command {
	flags := cmd.Flags()
	flags.StringVar(&req.Address, "address", "", "the address of the primary, such as 192.0.2.100/24")
	flags.StringSliceVar(&req.Allow, "allow", nil, "a network from which clients may log on; repeat it for more (default: "+allowed+")")
	flags.StringSliceVar(&req.Nodes, "nodes", nil, "the nodes that run an instance, separated by commas (default: all)")
	flags.Uint32Var(&req.Port, "port", 0, "the TCP port (default 5432)")
	flags.StringVar(&req.Durability, "durability", "", "without a standby, commits go on (available, the default) or wait (strict)")
	flags.StringVar(&req.TLS, "tls", "", "clients may use TLS (offered, the default of a new database) or must use it (required)")
	flags.StringVar(&req.WALDirectory, "wal-directory", "", "the directory below which every node keeps the WAL")
	passwordFile := flags.String("password-file", "", "file with the password of the role postgres; - is standard input")
	a.completeFlag(cmd, "nodes", client.Nodes)
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if req.Name = args[0]; req.Address == "" {
			return exit.Usagef("postgres %s takes --address, such as 192.0.2.100/24; see clusctl network list", cmd.Name())
		}
		if *passwordFile != "" {
			if req.Password, err = secretValue(cmd, *passwordFile, postgres.PropPassword); err != nil {
				return exit.With(exit.Usage, err)
			}
		}
		planned, err := a.planDatabase(cmd, req, args[1:])
		if err != nil {
			return err
		}
		req.EmptyUnlogged = planned.Unlogged
		switch question := adoptionQuestion(planned); {
		case f.dry:
			if question != "" {
				fmt.Fprintln(a.prose(cmd), "would ask:", question)
			}
			return a.change(cmd, "", described("would create database "+req.Name, func(c *client.Client) error {
				_, failed := sendDatabase(c, req)
				return failed
			}))
		case question != "" && !f.yes:
			err = confirm(cmd.Context(), question)
		}
		if err != nil {
			return err
		}
		return a.createDatabase(cmd, *req, planned, f.limit)
	}
	return cmd
}

// adoptionQuestion names the data that an adoption may lose, or returns "".
func adoptionQuestion(planned *postgres.CreateResult) string {
	var questions []string
	if planned.Unlogged {
		questions = append(questions, "The database has unlogged tables. The adoption empties them, as does every restart or failover. "+
			"ALTER TABLE ... SET LOGGED would keep their rows. Empty them?")
	}
	if planned.Unconfirmed != "" {
		questions = append(questions, fmt.Sprintf("The directory has belonged to a replicated database, and another node may have newer data. "+
			"Every write that %[1]s lacks is left out. Make %[1]s the primary?", printable.String(planned.Unconfirmed)))
	}
	return strings.Join(questions, " ")
}

// planDatabase adds PROPERTY=VALUE arguments to a request, and has the server check it.
func (a *app) planDatabase(cmd *cobra.Command, req *postgres.CreateRequest, args []string) (planned *postgres.CreateResult, err error) {
	err = a.run(cmd.Context(), func(c *client.Client) (failed error) {
		if change := (clones.Change{Verb: clones.Create, Type: postgres.Type}); len(args) > 0 {
			if failed = addCloneProperties(cmd, c, &change, args); failed != nil {
				return failed
			}
			req.Properties = change.Properties
		}
		trial := *req
		trial.DryRun, trial.EmptyUnlogged = true, true // the result says whether to ask
		planned, failed = sendDatabase(c, &trial)
		return failed
	})
	return planned, err
}

func sendDatabase(c *client.Client, req *postgres.CreateRequest) (*postgres.CreateResult, error) {
	code, result := control.CreateDatabase, new(postgres.CreateResult)
	if req.CreateOptions == (postgres.CreateOptions{}) {
		code = control.CreatePostgreSQL
	}
	err := callDatabase(c, code, *req, &result)
	return result, err
}

// callDatabase is ops.Call with the exit codes and the advice of the commands for databases.
func callDatabase[Request, Reply any](c *client.Client, code control.JSON[Request, Reply], request Request, out *Reply) error {
	err := ops.Call(c, code, request, out)
	if errors.Is(err, win32.ErrInvalidParameter) || errors.Is(err, win32.ErrInvalidName) {
		return exit.With(exit.Usage, err)
	}
	return ops.IfUnsupported(err, errors.New("the server lacks the type PostgreSQL, or this part of it: it needs a newer version of clusd"))
}

// createDatabase sends a checked request, waits for the database and prints the result. It
// generates the passwords itself, so that a lost response does not lose them.
func (a *app) createDatabase(cmd *cobra.Command, req postgres.CreateRequest, result *postgres.CreateResult, limit time.Duration) error {
	password, ownerPassword := req.GeneratePasswords()
	result.SetPassword(password)
	result.SetOwnerPassword(ownerPassword)
	lost := false
	err := a.run(cmd.Context(), func(c *client.Client) error {
		answer, failed := sendDatabase(c, &req)
		result.Warning = cmp.Or(answer.Warning, result.Warning)
		if answer.NotRestored != nil {
			result.NotRestored = answer.NotRestored
		}
		if lost && errors.Is(failed, win32.ErrObjectAlreadyExists) {
			return nil
		}
		lost = lost || client.Lost(failed)
		return failed
	})
	if err != nil && !lost && cmd.Context().Err() == nil {
		return err
	}
	if result.Warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(result.Warning))
	}
	for _, lack := range result.NotRestored {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: not restored:", printable.String(lack))
	}
	w := a.databaseWait(cmd, req.Name, limit)
	if err == nil && result.Unconfirmed != "" {
		err = w.namePrimary(cmd.Context(), result.Unconfirmed)
	}
	if err == nil {
		result.Unconfirmed = ""
		err = w.until(cmd.Context(), new(progress.Database).Ready)
	}
	err = errors.Join(err, w.reportOmissions())
	line := &document{result, result.Name, func(s *screen, _ bool) {
		fmt.Fprintln(s, printable.Lines(strings.TrimSpace(result.Command+"\n"+result.OwnerCommand)))
	}}
	return errors.Join(err, line.print(a.screen(cmd), a.format))
}

// databaseWait polls a database and prints its progress. All its waits share one deadline.
type databaseWait struct {
	*app
	name            string
	progress        io.Writer
	began, deadline time.Time
	shown           string
	last            *clones.Clone
}

func (a *app) databaseWait(cmd *cobra.Command, name string, limit time.Duration) *databaseWait {
	now := time.Now()
	return &databaseWait{app: a, name: name, progress: cmd.ErrOrStderr(), began: now, deadline: now.Add(limit), last: &clones.Clone{}}
}

// until polls until observe reports an outcome.
func (w *databaseWait) until(ctx context.Context, observe func(progress.Cluster, *clones.Clone, time.Time) (progress.Report, error)) error {
	return w.poll(ctx, func(c *client.Client, db *clones.Clone) (progress.Report, error) {
		return observe(remoteCluster{c}, db, time.Now())
	})
}

// poll is until for an observer that makes its own calls.
func (w *databaseWait) poll(ctx context.Context, observe func(*client.Client, *clones.Clone) (progress.Report, error)) error {
	limited, cancel := context.WithDeadline(ctx, w.deadline)
	defer cancel()
	done := false
	err := w.repeat(limited, pollInterval, func(error) {}, func(c *client.Client) (bool, error) {
		var r progress.Report
		db, err := ops.Clone(c, w.name)
		if err == nil {
			w.show(db)
			r, err = observe(c, db)
		}
		switch {
		case err != nil:
			return !client.Unready(err) && !client.Lost(err), err
		case r.Result == health.Failed:
			return true, exit.Errorf(exit.Failure, "database %q is %s: %s%s", db.Name, db.State, r.Cause, databaseTrouble(db))
		}
		done = r.Result == health.Reached
		return done, nil
	})
	switch {
	case done || err != nil && limited.Err() == nil:
		return err
	case ctx.Err() != nil:
		return exit.Classify(ctx, ctx.Err())
	}
	return exit.Errorf(exit.Timeout, "timed out: database %q is not ready yet; the cluster goes on, see clusctl clone show %s%s",
		w.name, w.name, databaseTrouble(w.last))
}

// show prints the state of the instances if it has changed.
func (w *databaseWait) show(db *clones.Clone) {
	var parts []string
	for i := range db.Instances {
		instance := &db.Instances[i]
		text := strings.ToLower(instance.State)
		if r := instance.Database; r != nil {
			if text = string(r.State); r.Detail != "" {
				text += " (" + r.Detail + ")"
			}
		}
		parts = append(parts, instance.Node+" "+text)
	}
	if line := strings.Join(parts, ", "); line != w.shown {
		w.shown = line
		fmt.Fprintf(w.progress, "%6.1fs  %s\n", time.Since(w.began).Seconds(), printable.String(line))
	}
	w.last = db
}

// reportOmissions warns of the parts of a creation that the servers have left out. The lack of the
// application's database is an error.
func (w *databaseWait) reportOmissions() (err error) {
	var findings []postgres.SharedFinding
	for _, i := range w.last.Instances {
		findings = postgres.MergeFindings(findings, i.Node, i.Database)
	}
	for _, f := range findings {
		if f.Kind == postgres.ApplicationMissing {
			err = exit.Errorf(exit.Failure, "database %q runs, but is incomplete on %s", w.name, f)
		}
		if f.Kind == postgres.SettingRefused || f.Kind == postgres.TLSFailing {
			fmt.Fprintln(w.progress, "clusctl: warning:", printable.String(f.String()))
		}
	}
	return err
}

// databaseTrouble is cloneTrouble with a line for each instance that neither leads nor can take
// over.
func databaseTrouble(db *clones.Clone) string {
	text := cloneTrouble(db)
	for i := range db.Instances {
		instance := &db.Instances[i]
		if r := instance.Database; r != nil && !instance.InService() && !instance.Broken() {
			text += "\n" + printable.String(instance.Resource+" is "+r.Summary())
		}
	}
	return text
}

// namePrimary promotes the instance on a node as soon as it is online.
func (w *databaseWait) namePrimary(ctx context.Context, node string) error {
	var database progress.Database
	err := w.until(ctx, func(_ progress.Cluster, db *clones.Clone, now time.Time) (progress.Report, error) {
		if i := db.InstanceOn(node); i != nil && i.State == clones.Online && i.Database != nil && i.Database.State != postgres.Starting {
			return progress.Report{Result: health.Reached}, nil
		}
		return database.Waiting("the server on "+node+" has not started", db.Stuck(), now), nil
	})
	if err != nil {
		return err
	}
	return w.run(ctx, ops.CloneChanger(clones.Change{Verb: clones.Promote, Name: w.name, Node: node}))
}
