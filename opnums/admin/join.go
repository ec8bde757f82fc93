package admin

import (
	"errors"
	"net/netip"
	"time"

	"clusd/clusdb/registry"
	"clusd/opnums/win32"
)

// Limits of the join tokens that clients create. Root on a node is not bound by them.
const (
	maxJoinTokenLife = 24 * time.Hour
	maxJoinTokens    = 256 // stored ones, which include used and recently expired ones
)

// joinable is an Engine that knows where its node admits other machines.
type joinable interface{ JoinAddress() netip.AddrPort }

// JoinToken lets one machine join the cluster.
type JoinToken struct {
	Secret  string
	Host    netip.AddrPort // of this node
	Expires time.Time
}

// CreateJoinToken returns a token for a new node or witness. The machine that uses it receives the
// database and the cluster's keys. LevelAll suffices, because it can run programs as root on a node.
func (s *Session) CreateJoinToken(life time.Duration) (t JoinToken, err error) {
	s.ask("create a join token for %v", life)
	if err = s.requireAll(); err != nil {
		return t, err
	}
	if err = s.requireLogon("create join tokens"); err != nil {
		return t, err
	}
	if life < time.Second || life > maxJoinTokenLife {
		return t, refusef(win32.ErrInvalidParameter, "a join token lasts from 1 to %.0f seconds", maxJoinTokenLife.Seconds())
	}
	node, ok := s.engine.(joinable)
	if !ok {
		return t, win32.ErrNotSupported
	}
	if err = s.Update(announceJoinToken); err != nil {
		return t, err
	}
	t = JoinToken{Host: node.JoinAddress(), Expires: s.db.Now().Add(life).Truncate(time.Second)}
	t.Secret, err = s.db.CreateToken(s.ctx, s.who(), life, t.Host.String())
	return t, err
}

// announceJoinToken checks the limit, and records the request in the history. The token itself is a
// hidden record, which the history omits.
func announceJoinToken(tx *registry.Tx) error {
	stored := 0
	if err := tx.EachHidden(registry.HiddenToken, func(string, []byte) error { stored++; return nil }); err != nil {
		return err
	}
	if stored >= maxJoinTokens {
		return refusef(win32.ErrInvalidState, "the cluster stores %d join tokens: revoke them first", stored)
	}
	return tx.Asked(registry.Root)
}

// RevokeJoinTokens deletes all join tokens. Machines that have joined stay.
func (s *Session) RevokeJoinTokens() error {
	s.ask("revoke all join tokens")
	return s.change(func(tx *registry.Tx) error {
		revoke := func(name string, _ []byte) error { return tx.SetHidden(name, nil) }
		return errors.Join(tx.EachHidden(registry.HiddenToken, revoke), tx.Asked(registry.Root))
	})
}
