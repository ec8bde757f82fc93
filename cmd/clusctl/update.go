package main

import (
	"cmp"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/update"
	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const updateHelp = `Patch one node at a time: check that the cluster can spare it, drain it, run the command, ` +
	`wait until the node has restarted, resume it, and wait until the cluster is well.

The command runs in the shell of this machine, with the node's name in the variable NODE, and in lower case, as ssh needs it, in NODE_HOST. ` +
	`The update stops at the first failure. The cluster keeps the progress, so --continue works from any machine.`

// updateCallTimeout replaces the default of --timeout, because the connected node may be switched off.
const updateCallTimeout = 10 * time.Second

type updateFlags struct {
	update.Options
	run          string
	abandon, yes bool
	dry          *bool
}

func (a *app) updateCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "update --run COMMAND", Short: "Drain, patch and restart one node at a time (clusd only)", Long: updateHelp, Args: noArgs}
	flags, f := cmd.Flags(), &updateFlags{dry: dryRun(cmd)}
	flags.StringVar(&f.run, "run", "", "shell command that patches and restarts the node $NODE")
	flags.StringSliceVar(&f.Nodes, "node", nil, "update only these nodes, in this order")
	flags.BoolVar(&f.NoRestart, "no-restart", false, "do not require that the command restarts the machine or clusd")
	flags.DurationVar(&f.Settle, "settle", 90*time.Second, "keep a node paused for at least this long after the command, in case a reboot follows")
	flags.DurationVar(&f.Timeout, "wait-timeout", 30*time.Minute, "maximum time for each wait; the command has no limit, and the default does not run while guests migrate")
	flags.BoolVar(&f.Continue, "continue", false, "continue the unfinished update, without repeating its finished nodes")
	flags.BoolVar(&f.abandon, "abandon", false, "forget the unfinished update, and leave the nodes as they are")
	flags.BoolVar(&f.Force, "force", false, "continue or abandon the update of a clusctl that was killed")
	flags.BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := cmp.Or(checkFormat(a.format), f.check(flags.Changed("node"))); err != nil {
			return err
		}
		f.AwaitGuests = !flags.Changed("wait-timeout")
		// A closed terminal also ends the reader of a pipe, such as tee. The next line of progress
		// would then end clusctl before it has cleaned up.
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
		return exit.Classify(cmd.Context(), a.updateCluster(cmd, f))
	}
	return cmd
}

func (f *updateFlags) check(nodesGiven bool) error {
	switch {
	case f.abandon && (f.Continue || f.run != "" || nodesGiven):
		return exit.Usagef("--abandon cannot be combined with --continue, --run or --node")
	case !f.abandon && strings.TrimSpace(f.run) == "":
		return exit.Usagef("give the command, as in --run 'ssh root@$NODE_HOST reboot'")
	case f.Force && !f.Continue && !f.abandon:
		return exit.Usagef("--force needs --continue or --abandon; it skips no check")
	case nodesGiven && f.Continue:
		return exit.Usagef("--continue keeps the nodes of the unfinished update: omit --node")
	case nodesGiven && len(f.Nodes) == 0:
		return exit.Usagef("--node is empty: name a node, or omit it to update all nodes")
	case f.Settle < 0 || f.Timeout < time.Second:
		return exit.Usagef("--settle must not be negative, and --wait-timeout must be at least 1s")
	}
	return nil
}

// updateCluster connects by itself, because app.run would repeat the whole update after a lost
// connection.
func (a *app) updateCluster(cmd *cobra.Command, f *updateFlags) error {
	cfg, err := a.config(cmd.Context())
	if err != nil {
		return err
	}
	cfg.Stay, cfg.Timeout = true, cmp.Or(cfg.Timeout, updateCallTimeout)
	c, err := client.Dial(cmd.Context(), cfg)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }() // an interrupt has closed it already
	host, err := os.Hostname()
	if cfg.Local != nil {
		_, host, err = c.ClusterName()
	}
	if err != nil {
		return fmt.Errorf("name of this machine: %w", err)
	}
	machine, _, _ := strings.Cut(host, ".")
	return f.execute(cmd, &update.Update{
		Options: f.Options,
		Cluster: update.Remote{Client: c, Judge: judgeCluster},
		Command: update.Shell(f.run, cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()),
		Machine: machine,
		Owner:   fmt.Sprintf("process %d on %s", os.Getpid(), host),
		Progress: func(line string) {
			fmt.Fprintf(cmd.ErrOrStderr(), "%s  %s\n", time.Now().Format(time.TimeOnly), printable.String(line))
		},
	})
}

func judgeCluster(c *client.Client) ([]health.Problem, []health.Survival, error) {
	r, err := readStatus(c)
	if err != nil {
		return nil, nil, err
	}
	return r.Findings[:len(r.Problems)], r.Survives, nil
}

func (f *updateFlags) execute(cmd *cobra.Command, u *update.Update) error {
	if f.abandon {
		return abandonUpdate(cmd, u, *f.dry)
	}
	nodes, err := u.Plan(cmd.Context())
	if err != nil {
		return err
	}
	warning, err := update.CheckLine(f.run, nodes)
	if err != nil {
		return exit.With(exit.Usage, err)
	}
	if warning != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", warning)
	}
	list := cmp.Or(strings.Join(nodes, ", "), "no node")
	if *f.dry {
		fmt.Fprintf(cmd.OutOrStdout(), "would update %s with: %s\n", list, printable.String(f.run))
		return nil
	}
	if !f.yes {
		if err = confirm(cmd.Context(), fmt.Sprintf("Drain and update %s, one at a time?", list)); err != nil {
			return err
		}
	}
	if err = u.Run(cmd.Context()); err != nil {
		return err
	}
	fmt.Fprintln(cmd.OutOrStdout(), "updated", list)
	return nil
}

func abandonUpdate(cmd *cobra.Command, u *update.Update, dry bool) error {
	description, err := u.Abandon(cmd.Context(), dry)
	if err != nil {
		return err
	}
	verb := "abandoned"
	if dry {
		verb = "would abandon"
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s the update (%s)\n", verb, description)
	return nil
}
