// Package accounts keeps local accounts in the cluster database, and combines them with a node's
// users.json for logons. It also keeps the API tokens of those accounts.
//
// All accounts are one sealed record: no registry call, export or notification shows it, and it is
// encrypted in the log and in snapshots. The database takes precedence over the file. It also
// remembers removed names, or a removal would revive an account of that name in some node's file.
package accounts

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/msrpc/auth"
)

// recordName names the sealed record.
const recordName = "accounts"

// Limits of the record.
const (
	maxBytes   = 512 << 10
	maxRemoved = 1000 // names; the oldest is forgotten
)

// Account is the stored form of an auth.Account.
type Account struct {
	Name     string   `json:"name"`
	NTHash   [16]byte `json:"nt_hash"`
	SID      string   `json:"sid"`
	Groups   []string `json:"groups"`
	Disabled bool     `json:"disabled,omitempty"`
}

// table is the contents of the record. Its keys are folded names.
type table struct {
	Accounts map[string]*Account `json:"accounts"`
	Removed  []string            `json:"removed,omitempty"` // oldest first

	// RemovedSIDs only has to outlast the requests in progress, so an older node may drop it.
	RemovedSIDs []string `json:"removed_sids,omitempty"`
}

func readTable(tx *registry.Tx) (*table, error) {
	data, err := tx.Sealed(recordName)
	if err != nil {
		return nil, fmt.Errorf("read the cluster's accounts: %w", err)
	}
	t := &table{Accounts: map[string]*Account{}}
	if data != nil && json.Unmarshal(data, t) != nil {
		return nil, fmt.Errorf("read the cluster's accounts: %w", clusdb.ErrDamaged) // the JSON error may quote a hash
	}
	return t, nil
}

func (t *table) write(tx *registry.Tx) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	tx.Requires(registry.MaintenanceVersion)
	return tx.SetSealed(recordName, data)
}

// checkSize refuses a table that has grown too large. Only additions call it, so that an account
// can always be removed.
func (t *table) checkSize() error {
	data, err := json.Marshal(t.Accounts)
	if err == nil && len(data) > maxBytes {
		err = fmt.Errorf("the cluster's accounts would exceed %d KiB: remove some", maxBytes>>10)
	}
	return err
}

// Listing describes the cluster's accounts without their hashes.
type Listing struct {
	Accounts []Account // in order of their names
	Removed  []string  // folded names

	removedSIDs []string
}

// Read returns the accounts that tx has.
func Read(tx *registry.Tx) (Listing, error) {
	t, err := readTable(tx)
	if err != nil {
		return Listing{}, err
	}
	return t.listing(), nil
}

// Revision returns a value that changes with every change of an account. It is encrypted with a
// random nonce, so it does not help to guess a password.
func Revision(tx *registry.Tx) ([]byte, error) { return tx.Hidden(recordName) }

func (t *table) listing() Listing {
	l := Listing{Removed: t.Removed, removedSIDs: t.RemovedSIDs}
	for _, name := range slices.Sorted(maps.Keys(t.Accounts)) {
		a := *t.Accounts[name]
		a.NTHash = [16]byte{}
		l.Accounts = append(l.Accounts, a)
	}
	return l
}

// Has reports whether the cluster has an account of this name.
func (l *Listing) Has(name string) bool { return l.Find(name) != nil }

// Find returns the account of this name, or nil.
func (l *Listing) Find(name string) *Account {
	key := auth.FoldName(name)
	if i := slices.IndexFunc(l.Accounts, func(a Account) bool { return auth.FoldName(a.Name) == key }); i >= 0 {
		return &l.Accounts[i]
	}
	return nil
}

// Withdrawn reports whether a SID is that of a disabled or recently removed account.
func (l *Listing) Withdrawn(sid string) bool {
	if i := slices.IndexFunc(l.Accounts, func(a Account) bool { return a.SID == sid }); i >= 0 {
		return l.Accounts[i].Disabled
	}
	return slices.Contains(l.removedSIDs, sid)
}

// Hides reports whether an account of this name in a node's file cannot log on.
func (l *Listing) Hides(name string) bool {
	return l.Has(name) || slices.Contains(l.Removed, auth.FoldName(name))
}
