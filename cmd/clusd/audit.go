package main

import (
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"clusd/clusdb/registry"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/cmd/clusd/internal/node"
)

func auditCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit --config FILE",
		Short: "Show who changed the cluster and whom this node refused",
		Long: `Show who changed the cluster or requested an operation, and from where, newest
first. Every node knows the last 8,192 changes and requests. This node also keeps
4 to 8 MB of each of the following: changes made with clusd user; calls and logons
that it refused; and the names of objects deleted through it, together with the
times at which clients stopped or started it.
The log (sub=audit) also contains the calls, the refusals and every logon.`,
		Args: noArgs,
	}
	path := configFlag(cmd.Flags())
	q := logging.AuditQuery{HistoryFilter: registry.HistoryFilter{Asked: true}}
	cmd.Flags().StringVar(&q.Who, "who", "", "show only this user or SID")
	cmd.Flags().StringVar(&q.Path, "key", "", `show only changes to this cluster registry key and its subkeys, such as Groups`)
	since := cmd.Flags().Duration("since", 0, "show only entries newer than this, such as 24h")
	cmd.Flags().BoolVar(&q.Refused, "refused", false, "show only refusals")
	cmd.Flags().IntVar(&q.Limit, "limit", 100, "maximum number of entries")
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
