// Package accounts keeps local accounts in the cluster database, and combines them with a node's
// users.json for logons.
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
}

func (t *table) listing() Listing {
	l := Listing{Removed: t.Removed}
	for _, name := range slices.Sorted(maps.Keys(t.Accounts)) {
		a := *t.Accounts[name]
		a.NTHash = [16]byte{}
		l.Accounts = append(l.Accounts, a)
	}
	return l
}

// Has reports whether the cluster has an account of this name.
func (l *Listing) Has(name string) bool {
	return slices.ContainsFunc(l.Accounts, func(a Account) bool { return auth.FoldName(a.Name) == auth.FoldName(name) })
}

// Hides reports whether an account of this name in a node's file cannot log on.
func (l *Listing) Hides(name string) bool {
	return l.Has(name) || slices.Contains(l.Removed, auth.FoldName(name))
}
