// Package cookie keeps the sessions of the console in the cluster database, so that a session
// continues on any node and a logout ends it on all.
//
// A session is a volatile record: no registry call shows it, and it ends when the whole cluster
// restarts. The record is named after a hash of the cookie, so a copy of the database opens no
// session.
package cookie

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/internal/api/walltime"
	"clusd/msrpc/auth"
)

// Limits of sessions. A login beyond a limit ends the oldest session.
const (
	Lifetime      = 8 * time.Hour
	MaxPerAccount = 16
	MaxSessions   = 1024
)

const recordPrefix = `session\`

// ErrEnded means that a cookie belongs to no valid session.
var ErrEnded = errors.New("the session has ended")

// Session is a valid session.
type Session struct {
	Identity *auth.Identity
	Expires  time.Time
}

// record is the stored form of a session.
type record struct {
	User    string    `json:"user"`
	Domain  string    `json:"domain,omitempty"`
	SID     string    `json:"sid"`
	Groups  []string  `json:"groups,omitempty"`
	Shared  bool      `json:"shared,omitempty"`
	Expires time.Time `json:"expires"`
	Account []byte    `json:"account,omitempty"` // see Store.fingerprint
}

func (r *record) identity() *auth.Identity {
	return &auth.Identity{User: r.User, Domain: r.Domain, SID: r.SID, Groups: r.Groups, Shared: r.Shared}
}

// expired also holds for a session from a clock that was ahead, which would outlast Lifetime.
func (r *record) expired(now time.Time) bool {
	return now.After(r.Expires) || walltime.Postdated(r.Expires.Add(-Lifetime), now)
}

// Store creates, finds and ends sessions. It is safe for concurrent use.
type Store struct {
	DB       *clusdb.DB
	Accounts auth.Directory
	Now      func() time.Time
}

func recordName(token string) string {
	return fmt.Sprintf("%s%x", recordPrefix, sha256.Sum256([]byte(token)))
}

// fingerprint returns a value that changes with the local account of id, or nil if there is no such
// account. The cookie is its key, so the database alone does not help to guess the password.
func (s *Store) fingerprint(token string, id *auth.Identity) []byte {
	account, known := s.Accounts.Lookup(id.User, id.Domain)
	if !known || account.SID != id.SID {
		return nil
	}
	mac := hmac.New(sha256.New, []byte(token))
	fmt.Fprintf(mac, "%x %q %t", account.NTHash, account.Groups, account.Disabled)
	return mac.Sum(nil)
}

// Create starts a session for a user who has just logged on. It returns the value of the cookie.
func (s *Store) Create(ctx context.Context, id *auth.Identity) (token string, _ Session, err error) {
	token = rand.Text()
	r := record{id.User, id.Domain, id.SID, id.Groups, id.Shared, s.Now().Add(Lifetime), s.fingerprint(token, id)}
	if id.Ended != nil && id.Ended() != nil { // the fingerprint may be of a changed account
		return "", Session{}, ErrEnded
	}
	data, err := json.Marshal(r)
	if err != nil {
		return "", Session{}, err
	}
	err = s.write(ctx, func(tx *registry.Tx) error {
		return errors.Join(s.makeRoom(tx, id.Account()), tx.SetVolatile(recordName(token), data))
	})
	return token, Session{r.identity(), r.Expires}, err
}

// write commits a change even on a full disk, when an administrator needs the console most.
func (s *Store) write(ctx context.Context, fn func(*registry.Tx) error) error {
	if err := s.DB.Commit(ctx, registry.Who{}, fn); err != nil {
		return err
	}
	return s.DB.Settled(ctx)
}

// makeRoom deletes the expired sessions, and the oldest ones that a new session of account displaces.
func (s *Store) makeRoom(tx *registry.Tx, account string) error {
	type stored struct {
		name string
		record
	}
	var all []stored
	for v, err := range tx.Volatiles(recordPrefix) {
		if err != nil {
			return err
		}
		one := stored{name: v.Name}
		_ = json.Unmarshal(v.Data, &one.record) // an unreadable record counts as expired
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b stored) int { return b.Expires.Compare(a.Expires) })
	_, disputed := s.DB.AgreedNow() // a wrong clock must not end the sessions of other nodes
	now, total, own := s.Now(), 1, 1
	for i := range all {
		mine := all[i].identity().Account() == account
		if disputed == nil && all[i].expired(now) || total == MaxSessions || mine && own == MaxPerAccount {
			if err := tx.SetVolatile(all[i].name, nil); err != nil {
				return err
			}
			continue
		}
		if total++; mine {
			own++
		}
	}
	return nil
}

// Find returns the session of a cookie. The error wraps ErrEnded, unless the database has failed.
func (s *Store) Find(ctx context.Context, token string) (Session, error) {
	var r record
	err := s.DB.View(ctx, func(tx *registry.Tx) error { return r.read(tx, token) })
	switch {
	case err != nil:
		return Session{}, err
	case r.expired(s.Now()):
		return Session{}, fmt.Errorf("%w: it has expired", ErrEnded)
	case s.accountChanged(token, &r):
		// Delete the record, or enabling a disabled account would revive its sessions.
		return Session{}, errors.Join(fmt.Errorf("%w: the account has changed", ErrEnded), s.End(ctx, token))
	}
	return Session{r.identity(), r.Expires}, nil
}

// LastKnown returns the user of a cookie according to this node's replica, or nil. It needs no
// quorum, so the session may have been ended elsewhere.
func (s *Store) LastKnown(token string) *auth.Identity {
	var r record
	if s.DB.Local(func(tx *registry.Tx) error { return r.read(tx, token) }) != nil || r.expired(s.Now()) || s.accountChanged(token, &r) {
		return nil
	}
	return r.identity()
}

func (r *record) read(tx *registry.Tx, token string) error {
	data, err := tx.Volatile(recordName(token))
	if errors.Is(err, registry.ErrNotFound) || err == nil && json.Unmarshal(data, r) != nil {
		return ErrEnded
	}
	return err
}

func (s *Store) accountChanged(token string, r *record) bool {
	return r.Account != nil && !hmac.Equal(r.Account, s.fingerprint(token, r.identity()))
}

// End ends the session of a cookie on all nodes.
func (s *Store) End(ctx context.Context, token string) error {
	return s.write(ctx, func(tx *registry.Tx) error { return tx.SetVolatile(recordName(token), nil) })
}
