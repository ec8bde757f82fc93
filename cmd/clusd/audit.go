package main

import (
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
)

func auditCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit --config FILE",
		Short: "Tell who has changed what in the cluster, and who was refused here",
		Long: `Tell who has changed what or asked the cluster for it, from where, newest first: the last 8,192 changes and requests, which every node
knows; and the changes of this node's accounts by clusd user, the calls and logons that it has refused, and the names of what was deleted through
it with when a client had it stopped or started, of which it keeps 4 to 8 MB each.
The log (sub is audit) has the calls and refusals as well, and each logon.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	q := logging.AuditQuery{HistoryFilter: clusdb.HistoryFilter{Asked: true}}
	cmd.Flags().StringVar(&q.Who, "who", "", "of this user or SID alone")
	cmd.Flags().StringVar(&q.Path, "key", "", `changes of this key of the cluster's registry and those below, such as Groups`)
	since := cmd.Flags().Duration("since", 0, "of the last while alone, such as 24h")
	cmd.Flags().BoolVar(&q.Refused, "refused", false, "refusals alone")
	cmd.Flags().IntVar(&q.Limit, "limit", 100, "how many at most")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		c, err := config.Load(*path)
		if err != nil {
			return err
		}
		if *since > 0 {
			q.Since = time.Now().Add(-*since)
		}
		var list []logging.AuditEntry
		if err := node.Call(cmd.Context(), c, http.MethodPost, "/audit", q, &list); err != nil {
			return err
		}
		return logging.PrintAudit(cmd.OutOrStdout(), list)
	}
	return cmd
}
