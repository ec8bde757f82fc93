package main

import (
	"github.com/spf13/cobra"

	"clusd/internal/api/postgres"
)

const postgresRestoreHelp = `Restore backups as a new database. The original and its repository are left alone.

With --from, the new database takes the nodes, settings and access rules of the original, and needs another port on those nodes. ` +
	`Its roles have the passwords that they had at that time. It has no backups until you give it a repository of its own.`

func (a *app) postgresRestoreCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "restore NAME --from ORIGINAL --address ADDRESS/PREFIX [PROPERTY=VALUE...]", Short: "Restore to a point in time, as a new database",
		Long: postgresRestoreHelp, Args: takesName, ValidArgsFunction: cobra.NoFileCompletions,
	}
	var r postgres.Restore
	cmd.Flags().StringVar(&r.From, "from", "", "the original database; if it is gone, give --repository instead")
	cmd.Flags().StringVar(&r.Time, "time", "", "a time with a zone, such as 2030-01-31T14:05:00Z (default: the end of the archive)")
	repositoryFlags(cmd, &r.Repository)
	req := &postgres.CreateRequest{CreateOptions: postgres.CreateOptions{Restore: &r}}
	return a.createsDatabase(cmd, req, "those of --from, or else that of the address")
}
