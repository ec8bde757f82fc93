package main

import (
	"github.com/spf13/cobra"

	"clusd/resmon/host"
	"clusd/resmon/types/all"
)

// By these flags a resource host knows the folders of its node.
const (
	ocfFlag   = "ocf"
	typesFlag = "types"
)

// resourceHostCommand is a resource host, which the guardian starts.
func resourceHostCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "resource-host NAME", Hidden: true, Args: cobra.ExactArgs(1)}
	var folders all.Folders
	cmd.Flags().StringVar(&folders.OCF, ocfFlag, "", "folder of OCF agents")
	cmd.Flags().StringVar(&folders.Plugin, typesFlag, "", "folder of third-party resource types")
	cmd.RunE = func(*cobra.Command, []string) error {
		if err := setPriority(niceApplication); err != nil {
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
