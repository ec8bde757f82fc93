// Command clusctl administers a failover cluster from a terminal. It uses only the cluster protocol
// ([MS-CMRP]), so it works with clusd and with Windows. This package holds the commands and their
// output. The protocol client is opnums/client.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/compat"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/timeflag"
	"clusd/internal/host/hangup"
)

// version is set by the Makefile.
var version = "unknown"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	ctx, _ = hangup.Interrupts(ctx) // lasts until the exit
	if compat.Matches(os.Args) {
		code := runCompat(ctx, os.Args[1:], os.Stdout, os.Stderr)
		stop()
		os.Exit(code)
	}
	a := newApp()
	err := a.root().ExecuteContext(ctx)
	stop()
	if err != nil {
		a.printFailure(os.Stderr, err)
	}
	os.Exit(exit.Code(err))
}

func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:   "clusctl",
		Short: "Administer a failover cluster",
		Long: `clusctl administers a failover cluster over the cluster protocol, as Windows' tools do.

The cluster and the account come from the first of these that is set: the flags; CLUSCTL_HOST,
CLUSCTL_USER and CLUSCTL_PASSWORD; CLUSCTL_LOGIN; the current login. If none of them names
an account, clusctl uses your Kerberos tickets. If they name neither a cluster nor an account, root
on a node administers that node's cluster without a password.`,
		Version:       versionText(),
		Args:          noArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetVersionTemplate("{{.Version}}\n")
	root.Flags().Bool("version", false, "print the version")
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasSubCommands() {
			return unknownCommand(cmd, args) // the flag belongs to the command that was meant
		}
		return exit.Usagef("%w; see %s --help", err, cmd.CommandPath())
	})
	flags := root.PersistentFlags()
	flags.Var(&a.loginFlag, "login", "saved login to use instead of the current one; see clusctl login list")
	_ = root.RegisterFlagCompletionFunc("login", a.completeLogin) // the flag exists
	flags.StringSliceVarP(&a.hosts, "host", "H", nil, "names or addresses of nodes or of the cluster, tried in order; add :PORT if the endpoint mapper is not on port 135")
	flags.StringVarP(&a.user, "user", "u", "", `account, as NAME or DOMAIN\NAME`)
	flags.BoolVarP(&a.kerberos, "kerberos", "k", false, "log on with your Kerberos tickets (kinit, KRB5CCNAME); the default if no account is named")
	flags.StringVarP(&a.format, "output", "o", "table", "output format: table, wide, json, yaml or name")
	flags.DurationVar(&a.timeout, "timeout", 0, "time limit for connecting and for each call, except shutdown and evict, which wait for groups to stop (default 30s)")
	flags.BoolP("yes", "y", false, "do not ask for confirmation; commands that never ask accept it too")
	root.AddCommand(
		a.statusCommand(), a.topCommand(), a.eventsCommand(), a.quorumCommand(), a.logCommand(), a.applyCommand(), a.exportCommand(), a.whyCommand(),
		a.historyCommand(), a.whatifCommand(), a.loginCommand(), a.logoutCommand(), a.clusterCommand(), a.regCommand(), a.depCommand(), a.manCommand(), a.plain(versionCommand()),
	)
	root.AddCommand(a.groupSetCommand(), a.cloneCommand(), a.affinityCommand(), a.faultDomainCommand(), a.checkpointCommand(), a.diskCommand(), a.backupCommand(), a.importCommand(), a.validateCommand())
	root.AddCommand(a.windowsCommand())
	root.AddCommand(a.postgresCommand(), a.fileServerCommand(), a.tokenCommand(), a.keysCommand(), a.alertCommand())
	for _, n := range nouns() {
		root.AddCommand(a.nounCommand(n))
	}
	root.AddCommand(a.applicationCommand(), a.incidentsCommand(), a.moduleCommand())
	addAliases(root)
	addSections(root)
	addExamples(root)
	timeflag.Extend(root)
	return root
}

func versionText() string {
	return fmt.Sprintf("clusctl %s, %s, %s/%s", version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  noArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), versionText())
		},
	}
}

// exitCodes describes each exit code, for the manual page.
var exitCodes = []string{
	"success", "the operation failed; the message gives the cause", "invalid flags, arguments or file, or a confirmation was declined",
	"the account lacks permission", "the object, key or value does not exist", "no node could be reached",
	"status, validate or windows check found a problem, or a diff found a difference", "--wait timed out",
}

func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return unknownCommand(cmd, args)
}

// takes returns a validator that requires exactly the named arguments.
func takes(names ...string) cobra.PositionalArgs {
	if len(names) == 0 {
		return noArgs
	}
	return func(cmd *cobra.Command, args []string) error {
		if len(args) != len(names) {
			return exit.Usagef("%s takes %v, not %d arguments; see %s --help", cmd.CommandPath(), names, len(args), cmd.CommandPath())
		}
		return nil
	}
}

// upTo is like takes, but the arguments are optional.
func upTo(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) <= len(names) {
			return nil
		}
		return takes(names...)(cmd, args)
	}
}
