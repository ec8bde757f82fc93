package accounts

import (
	"context"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/api/walltime"
	"clusd/msrpc/auth"
)

// AccessToken returns the subject of access checks for a logon, with the limits of its API token.
func AccessToken(id *auth.Identity) (*sd.Token, error) {
	user := id.SID
	if id.Anonymous {
		user = ""
	}
	token, err := sd.NewToken(user, id.Groups...)
	if err != nil {
		return nil, err
	}
	token.Delegated, token.ReadOnly = id.APIToken != "", id.ReadOnly
	return token, nil
}

// TokenLogon returns the identity of the API token with a secret. A refusal is an *auth.LogonError.
// The logon and Identity.Ended both need quorum, so no node accepts a revoked token.
func TokenLogon(ctx context.Context, db *clusdb.DB, secret string) (*auth.Identity, error) {
	record := tokenRecord(secret)
	find := func(ctx context.Context) (id *auth.Identity, err error) {
		err = db.View(ctx, func(tx *registry.Tx) (failed error) {
			id, failed = tokenIdentity(tx, record, db.Now())
			return failed
		})
		return id, err
	}
	id, err := find(ctx)
	if err != nil {
		return nil, err
	}
	id.Ended = func() error {
		_, failed := find(context.WithoutCancel(ctx)) // work may outlast its request
		return failed
	}
	return id, nil
}

func tokenIdentity(tx *registry.Tx, record string, now time.Time) (*auth.Identity, error) {
	data, err := tx.Hidden(record)
	if err != nil {
		return nil, err
	}
	if data == nil {
		return nil, &auth.LogonError{Reason: "the API token is unknown or revoked"}
	}
	token, err := decodeToken(record, data)
	if err != nil {
		return nil, err
	}
	id := &auth.Identity{User: token.Account, SID: token.SID, APIToken: token.Name, ReadOnly: !token.Full}
	if walltime.Postdated(token.Created, now) {
		why := "the API token is dated " + token.Created.Format(time.RFC3339) + ": check the clocks of the nodes, or create it again"
		return nil, &auth.LogonError{User: id.AuditName(), Reason: auth.Reason(why)}
	}
	if token.expired(now) {
		return nil, &auth.LogonError{User: id.AuditName(), Reason: auth.Reason("the API token expired at " + token.Expires.Format(time.RFC3339))}
	}
	t, err := readTable(tx)
	if err != nil {
		return nil, err
	}
	a := t.Accounts[auth.FoldName(token.Account)]
	if a == nil || a.SID != token.SID || a.Disabled {
		return nil, &auth.LogonError{User: id.AuditName(), Reason: "the account of the API token is removed or disabled"}
	}
	id.Groups = slices.Concat([]string{auth.SIDEveryone, auth.SIDNetwork, auth.SIDAuthenticatedUsers}, a.Groups)
	return id, nil
}
