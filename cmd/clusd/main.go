// Command clusd is the cluster service. It runs one node of a cluster, creates clusters and manages
// local accounts. This package holds flags, wiring and signals. The node is in internal/node.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"clusd/cmd/clusd/internal/buildinfo"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/frontend/timeflag"
	"clusd/internal/host/crmclient"
)

func main() {
	if code, isCommand := crmclient.Run(os.Args); isCommand {
		os.Exit(code)
	}
	// The kernel sends the parent-death signal when the thread that started a child exits. Locking
	// the main goroutine keeps that thread alive as long as the process.
	runtime.LockOSThread()
	buildinfo.Version = version
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	program, _ := os.Executable() // before an upgrade replaces the file
	err := rootCommand().ExecuteContext(ctx)
	stopped := ctx.Err() != nil
	stop()
	if next := (*nextProgram)(nil); errors.As(err, &next) {
		err = next.execute(program, stopped)
	}
	if err != nil {
		fmt.Fprintln(logging.Stderr, "clusd:", err)
	}
	logging.Stderr.Flush(logging.ExitFlushTimeout)
	os.Exit(exit.Code(err))
}

func rootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:           "clusd",
		Short:         "A failover cluster service that implements the Windows cluster management protocol",
		Version:       version,
		Args:          noArgs,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return exit.Errorf(exit.Usage, "%w; see %s --help", err, cmd.CommandPath())
	})
	root.SetVersionTemplate(versionLine())
	root.Flags().Bool("version", false, "print the version and exit")
	root.CompletionOptions.HiddenDefaultCmd = true
	root.AddCommand(demoCommand(), devCommand(), runCommand(), formCommand(), joinCommand(), tokenCommand(),
		statusCommand(), reloadCommand(), evictCommand(), leaveCommand(), witnessCommand(), gossipKeyCommand(), userCommand(), keytabCommand(), domainCommand(),
		backupCommand(), restoreCommand(), confirmMachineCommand(), releaseUnitsCommand(),
		auditCommand(), windowsReportCommand(), profileCommand(), coverageCommand(), conformanceCommand(), versionCommand(), manCommand(),
		guardianCommand(), resourceHostCommand(), sweepCommand(), describeCommand(), replayCommand(), witnessStoreCommand())
	timeflag.Extend(root)
	return root
}

func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return exit.Errorf(exit.Usage, "unknown command or argument %q for %s; see %s --help", args[0], cmd.Name(), cmd.CommandPath())
	}
	return nil
}

// oneName validates the arguments of commands that take exactly one name.
func oneName(cmd *cobra.Command, args []string) error {
	if len(args) != 1 {
		return exit.Errorf(exit.Usage, "%s takes one name; see %s --help", cmd.Name(), cmd.CommandPath())
	}
	return nil
}

// configFlag adds --config to flags.
func configFlag(flags *pflag.FlagSet) *string {
	return flags.String("config", "/etc/clusd/clusd.yaml", "configuration file of this node")
}
