package httpapi

import (
	"errors"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/access"
	"clusd/internal/cluster/accounts"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

func (s *Server) accessRoutes() []route {
	lists := func(pattern, name string, h handler) route {
		return route{pattern: pattern, name: name, need: admin.LevelAll, handle: h, unaudited: true}
	}
	return []route{
		{pattern: "POST /session", name: "login", handle: login, body: true},
		{pattern: "DELETE /session", name: "logout", handle: logout},
		reads("GET /session", "getSession", getSession),

		lists("GET /accounts", "listAccounts", listAccounts).tagged(accountsTag),
		creates("POST /accounts", "createAccount", createAccount).tagged(accountsTag).rehearsable(),
		changes("PATCH /accounts/{id}", "updateAccount", updateAccount).withBody().tagged(accountsTag).rehearsable(),
		changes("DELETE /accounts/{id}", "deleteAccount", deleteAccount).tagged(accountsTag).rehearsable(),

		reads("GET /access", "getAccess", getAccess).tagged(accountsTag),
		changes("PATCH /access", "setAccessSDDL", setAccessSDDL).withBody().tagged(accountsTag).rehearsable(),
		changes("PUT /access/{id}", "setAccess", setAccess).withBody().tagged(accountsTag).rehearsable(),
		changes("DELETE /access/{id}", "deleteAccess", deleteAccess).tagged(accountsTag).rehearsable(),

		lists("GET /tokens", "listTokens", listTokens).tagged(tokensTag),
		creates("POST /tokens", "createToken", createToken).tagged(tokensTag).rehearsable(),
		changes("DELETE /tokens/{id}", "revokeToken", revokeToken).tagged(tokensTag).rehearsable(),
	}
}

// accountsTag covers both the accounts and the access list, because each shows parts of the other.
func accountsTag(_ *call, tx *registry.Tx) (string, error) {
	descriptor, err := schema.ClusterSecurity(tx)
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return "", err
	}
	revision, err := accounts.Revision(tx)
	if err != nil {
		return "", err
	}
	return state.ValueTag([][]byte{descriptor, revision})
}

func tokensTag(_ *call, tx *registry.Tx) (string, error) {
	revision, err := accounts.TokensRevision(tx)
	if err != nil {
		return "", err
	}
	return state.ValueTag(revision)
}

func listAccounts(c *call) (any, error) { return c.Accounts() }

func createAccount(c *call) (any, error) {
	var in access.NewAccount
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.AddAccount(&in, func(name string) bool {
		_, known := c.s.cfg.Accounts.Lookup(name, "")
		return known
	})
}

func updateAccount(c *call) (any, error) {
	var in access.AccountChange
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.ChangeAccount(c.r.PathValue("id"), in)
}

func deleteAccount(c *call) (any, error) { return c.RemoveAccount(c.r.PathValue("id")) }

func getAccess(c *call) (any, error) { return c.AccessList() }

func setAccessSDDL(c *call) (any, error) {
	var in struct{ SDDL string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.accessAfter(c.SetSDDL(in.SDDL))
}

func setAccess(c *call) (any, error) {
	var in struct{ Access access.Level }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.accessAfter(c.SetAccess(c.r.PathValue("id"), in.Access))
}

func deleteAccess(c *call) (any, error) { return c.accessAfter(c.RemoveAccess(c.r.PathValue("id"))) }

// accessAfter answers a change with its error, or else with the new access list.
func (c *call) accessAfter(err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return c.AccessList()
}

func listTokens(c *call) (any, error) { return c.APITokens() }

func createToken(c *call) (any, error) {
	in := access.NewToken{LifetimeSeconds: int64(access.DefaultLifetime / time.Second)}
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	return c.CreateAPIToken(&in)
}

func revokeToken(c *call) (any, error) { return nil, c.RevokeAPIToken(c.r.PathValue("id")) }
