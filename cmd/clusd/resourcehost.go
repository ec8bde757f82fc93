package main

import (
	"github.com/spf13/cobra"

	"clusd/cmd/clusd/internal/node"
	"clusd/resmon/host"
	"clusd/resmon/types/all"
)

// resourceHostCommand runs a resource host. Only the guardian starts it.
func resourceHostCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "resource-host NAME", Hidden: true, Args: cobra.ExactArgs(1)}
	var folders all.Folders
	cmd.Flags().StringVar(&folders.OCF, node.OCFFlag, "", "directory of OCF agents")
	cmd.Flags().StringVar(&folders.Plugin, node.TypesFlag, "", "directory of third-party resource types")
	cmd.Flags().StringVar(&folders.Fence, node.FenceFlag, "", "directory of fence agents")
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := node.SetPriority(node.NiceApplication); err != nil {
			return err
		}
		registry, err := all.New(folders)
		if err != nil {
			return err
		}
		return host.Run(registry)
	}
	return cmd
}
