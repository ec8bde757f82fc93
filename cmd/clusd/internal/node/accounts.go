package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/logging"
	"clusd/internal/cluster/accounts"
)

// handleAccounts serves the cluster's accounts on the control socket, for clusd user.
func handleAccounts(mux *http.ServeMux, db *clusdb.DB, logs *logging.Loggers) {
	mux.HandleFunc("GET /accounts", func(w http.ResponseWriter, r *http.Request) {
		list, err := accounts.List(r.Context(), db)
		reply(w, list, err)
	})
	mux.HandleFunc("POST /accounts", func(w http.ResponseWriter, r *http.Request) {
		var c accounts.Change
		var result accounts.Result
		err := json.NewDecoder(r.Body).Decode(&c)
		if err == nil {
			result, err = accounts.Apply(r.Context(), db, &c)
		}
		if result.SID != "" && result.Refused == "" && !result.Unchanged {
			// Not a warning: the audit files would store it as a refusal.
			logs.Audit.Info().Str("user", c.By).Str("change", c.Describe()).Msg("changed an account of the cluster")
		}
		reply(w, result, err)
	})
}

// ListAccounts asks the node for the cluster's accounts. If the node does not offer them, absent
// gives the reason.
func ListAccounts(ctx context.Context, c *config.Config) (list accounts.Listing, absent string, err error) {
	switch err = Call(ctx, c, http.MethodGet, "/accounts", nil, &list); {
	case errors.Is(err, errNotRunning):
		return list, "the node is not running", nil
	case errors.Is(err, errUnknownRequest):
		return list, "the running clusd is a witness or an earlier version", nil
	}
	return list, "", err
}

// ChangeAccount asks the node to change an account of the cluster.
func ChangeAccount(ctx context.Context, c *config.Config, change *accounts.Change) (r accounts.Result, err error) {
	err = Call(ctx, c, http.MethodPost, "/accounts", change, &r)
	return r, err
}
