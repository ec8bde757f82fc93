package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/devcluster"
	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/host/hangup"
)

func demoCommand() *cobra.Command {
	d := &devcluster.Demo{}
	var network string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a temporary cluster with a small service, and show its failovers",
		Long: `Run the cluster of clusd dev with three nodes and a small service, which answers
with the name of its node. Print each change of the nodes and the service until
SIGINT or SIGTERM. Use the commands ask, kill and revive in another terminal.

The cluster is on loopback addresses. With --network, root offers it to this
machine's network instead, with all that Windows' tools need. Anyone who has
the printed password can then run programs as root on this machine.`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d.AddrGiven = cmd.Flags().Changed("addr")
			d.NodesGiven = cmd.Flags().Changed("nodes")
			ctx, stop := hangup.Interrupts(cmd.Context())
			defer stop()
			if cmd.Flags().Changed("network") {
				for _, flag := range []string{"addr", "dir", "password"} {
					if cmd.Flags().Changed(flag) {
						return exit.Errorf(exit.Usage, "--network makes a temporary cluster on its own addresses, with a random password: leave out --%s", flag)
					}
				}
				return d.RunOnNetwork(ctx, cmd.OutOrStdout(), network)
			}
			return d.Run(ctx, cmd.OutOrStdout())
		},
	}
	devFlags(cmd, &d.Cluster, devcluster.SafeNodes)
	cmd.Flags().StringVar(&network, "network", "",
		"unused `addresses` of this machine's subnet, such as 192.0.2.50-53: the cluster's, then one for each node (needs root, samba and libnss-wrapper)")
	cmd.AddCommand(
		demoStepCommand(devcluster.Ask, "Print the answer of the service of a running clusd demo"),
		demoStepCommand(devcluster.Kill, "Kill the node that runs the demo's service"),
		demoStepCommand(devcluster.Revive, "Start the demo's nodes that have ended"),
		&cobra.Command{
			Use: "serve ADDRESS:PORT", Hidden: true, Args: cobra.ExactArgs(1), // the cluster starts it
			RunE: func(cmd *cobra.Command, args []string) error { return devcluster.ServeHello(cmd.Context(), args[0]) },
		})
	return cmd
}

func demoStepCommand(step devcluster.Step, short string) *cobra.Command {
	cmd := &cobra.Command{Use: string(step), Short: short, Args: noArgs}
	addr := cmd.Flags().String("addr", devcluster.DefaultAddress, "address of the demo's first node")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		text, err := step.Send(cmd.Context(), *addr)
		if err == nil {
			fmt.Fprintln(cmd.OutOrStdout(), text)
		}
		return err
	}
	return cmd
}
