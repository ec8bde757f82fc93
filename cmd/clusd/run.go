package main

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
)

func runCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "run --config FILE",
		Short: "Run a node in the foreground until SIGTERM or SIGINT",
		Args:  noArgs,
	}
	path := configFlag(cmd.Flags())
	force := cmd.Flags().Bool("force-quorum", false, "make this node's database authoritative before starting; only for a permanently lost majority of nodes")
	confirm := cmd.Flags().String("confirm", "", "name of this node; confirms for --force-quorum, without a prompt, that all other nodes are off")
	prevent := cmd.Flags().Bool("prevent-quorum", false, "only join a running cluster, waiting for one if necessary; use it after quorum was forced on another node")
	stay := cmd.Flags().Bool("stay", false, "keep running after a client has stopped the node, so that a client can start it again")
	notRestored := cmd.Flags().Bool("not-restored", false, "confirm that the node stopped during clusd backup freeze and was not restored from a snapshot, so that it keeps its database")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *force && *prevent {
			return exit.Errorf(exit.Usage, "--force-quorum and --prevent-quorum cannot be combined")
		}
		c, err := config.Load(*path)
		if err == nil && *notRestored {
			err = node.ConfirmNotRestored(c)
		}
		if err == nil && *force {
			err = forceQuorum(cmd, c, *confirm)
		}
		if err != nil {
			return err
		}
		svc := node.NewService(*stay, *prevent)
		// Quorum is forced only once, but stays prevented until the node is active.
		if err = svc.Run(cmd.Context(), c); errors.Is(err, node.ErrReload) {
			args := []string{"run", "--config=" + *path, "--stay=" + strconv.FormatBool(*stay)}
			// The new binary may be an older version without this flag, so pass it only if needed.
			if svc.PreventsQuorum() {
				args = append(args, "--prevent-quorum")
			}
			return &nextProgram{args}
		}
		return err
	}
	return cmd
}

// nextProgram is the error by which the run command asks main to execute the new binary with args.
type nextProgram struct{ args []string }

func (*nextProgram) Error() string { return node.ErrReload.Error() }

// execute replaces this process with the binary at path. It does nothing if the service was stopped
// in the meantime. The guardian then stops the resources before the lease expires.
func (n *nextProgram) execute(path string, stopped bool) error {
	if stopped {
		return nil
	}
	logging.Stderr.Flush(logging.ReloadFlushTimeout)
	signal.Ignore(syscall.SIGHUP) // exec would remove a handler; the new program installs its own
	err := syscall.Exec(path, append([]string{os.Args[0]}, n.args...), os.Environ())
	return fmt.Errorf("execute %s for the reload: %w", path, err)
}
