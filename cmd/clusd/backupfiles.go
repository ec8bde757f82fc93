package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/exit"
	"clusd/failover/checkpoint"
)

func backupFilesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "files ARCHIVE RESOURCE DIRECTORY --config FILE",
		Short: "Extract the checkpointed files of a resource from an archive",
		Long: `Extract the checkpointed files of a resource from an archive. DIRECTORY must not
exist. The files keep their full paths below it, and their owners and modes.
They are encrypted with the cluster's key, so run this on a node of the cluster.
The node may be stopped, and the resource may have been deleted.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 3 {
				return exit.Errorf(exit.Usage, "files takes an archive, a resource and a directory; see %s --help", cmd.CommandPath())
			}
			return nil
		},
	}
	path := configFlag(cmd.Flags())
	identity := cmd.Flags().String("identity", "", "file with the age identity, if the whole archive is encrypted")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		var identities []archive.Identity
		if *identity != "" {
			if identities, err = archive.ReadIdentities(*identity); err != nil {
				return exit.Errorf(exit.Access, "--identity: %w", err)
			}
		}
		a, err := archive.ReadFile(args[0], identities...)
		if err != nil {
			return err
		}
		return clusdb.ViewArchive(a, c.DatabaseDir(), func(tx *registry.Tx) error { return exportFiles(cmd, tx, args[1], args[2]) })
	}
	return cmd
}

// exportFiles writes the checkpointed files of the resource with this name or ID.
func exportFiles(cmd *cobra.Command, tx *registry.Tx, resource, dir string) error {
	all, err := schema.Objects(tx, schema.ClassResource)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(all, func(o schema.Object) bool {
		return registry.SameName(o.Name, resource) || strings.EqualFold(o.ID, resource)
	})
	if i < 0 {
		return fmt.Errorf("the archive has no resource %q", resource)
	}
	written, missing, err := checkpoint.Export(cmd.Context(), tx, all[i].ID, dir)
	for _, path := range written {
		fmt.Fprintf(cmd.OutOrStdout(), "wrote %q\n", path)
	}
	for _, path := range missing {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: no files were stored for the checkpoint %q\n", path)
	}
	if err == nil && written == nil {
		err = fmt.Errorf("the archive has no checkpointed files of resource %q", resource)
	}
	return err
}
