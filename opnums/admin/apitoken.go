package admin

import (
	"cmp"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/access"
	"clusd/internal/cluster/accounts"
	"clusd/opnums/win32"
)

// APITokens returns the API tokens without their secrets. It requires LevelAll.
func (s *Session) APITokens() (list []access.Token, err error) {
	if err = s.requireAll(); err != nil {
		return nil, err
	}
	err = s.View(func(tx *registry.Tx) (failed error) {
		list, failed = accounts.Tokens(tx, s.db.Now())
		return failed
	})
	return list, err
}

// CreateAPIToken creates a token for an account of the cluster, and returns it with its secret.
func (s *Session) CreateAPIToken(r *access.NewToken) (token access.Token, err error) {
	s.ask("%s", describeNewToken(&access.TokenRequest{NewToken: *r, DryRun: s.rehearsing}))
	if err = s.requireAll(); err != nil {
		return token, err
	}
	if err = r.Check(); err != nil {
		return token, refusef(win32.ErrInvalidParameter, "%v", err)
	}
	err = s.administer("create tokens", func(tx *registry.Tx, stored *accounts.Listing) error {
		if !s.db.AllKnow(registry.SecretsVersion) { // an older node would change a password and keep the tokens
			return refusef(win32.ErrClusterUpgradeIncompatible, "API tokens need a newer version of clusd on every node")
		}
		owner, failed := s.tokenOwner(stored, r.Account)
		if failed != nil {
			return failed
		}
		now, failed := s.db.AgreedNow()
		if failed != nil {
			return failed
		}
		token, failed = accounts.CreateToken(tx, r, owner, s.client.Who().User, now)
		return failed
	})
	if err != nil {
		return access.Token{}, err
	}
	return token, nil
}

// tokenOwner returns the named account, or else the caller's. Only an account of the cluster can
// have tokens, because the cluster does not learn when another account ends.
func (s *Session) tokenOwner(stored *accounts.Listing, name string) (*accounts.Account, error) {
	who, owner := s.client.Who(), stored.Find(name)
	if own := slices.IndexFunc(stored.Accounts, func(a accounts.Account) bool { return a.SID == who.SID }); name == "" && own >= 0 {
		owner = &stored.Accounts[own]
	}
	switch {
	case owner == nil:
		return nil, refusef(win32.ErrFileNotFound, "a token needs an account in the cluster database, and %.80q is not one: "+
			"add an account for the script, and name it as the token's account", cmp.Or(name, who.User))
	case owner.Disabled:
		return nil, refusef(win32.ErrInvalidState, "user %q is disabled: enable it first", owner.Name)
	}
	return owner, nil
}

// RevokeAPIToken deletes a token. When it returns, no node accepts the token.
func (s *Session) RevokeAPIToken(name string) error {
	s.ask("%s", describeRevocation(&access.TokenRequest{NewToken: access.NewToken{Name: name}, DryRun: s.rehearsing}))
	return s.change(func(tx *registry.Tx) error { return accounts.RevokeToken(tx, name) })
}

func describeNewToken(r *access.TokenRequest) string {
	return describeTokenRequest(r, "create", fmt.Sprintf("account %.80s, access %.20s, %d s", cmp.Or(r.Account, "of the caller"), r.Access, r.LifetimeSeconds))
}

func describeRevocation(r *access.TokenRequest) string { return describeTokenRequest(r, "revoke") }

func describeTokenRequest(r *access.TokenRequest, verb string, details ...string) string {
	if r.DryRun {
		details = append(details, "dry run")
	}
	return withDetails(fmt.Sprintf("%s API token %.80s", verb, accounts.HideSecret(r.Name)), details)
}

// changeAPIToken implements control.CreateToken and control.RevokeToken.
func changeAPIToken(change func(*Session, *access.NewToken) (access.Token, error)) func(*Session, access.TokenRequest) (access.Token, error) {
	return func(s *Session, r access.TokenRequest) (token access.Token, err error) {
		if !r.DryRun {
			return change(s, &r.NewToken)
		}
		err = s.Rehearse(func() (failed error) {
			token, failed = change(s, &r.NewToken)
			return failed
		})
		return token, err
	}
}

func revokeAPIToken(s *Session, r *access.NewToken) (access.Token, error) {
	return access.Token{Name: r.Name}, s.RevokeAPIToken(r.Name)
}
