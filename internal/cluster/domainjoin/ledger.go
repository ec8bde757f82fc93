package domainjoin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/host/directory"
)

// ledger lists what the cluster has put into the domain, beside the accounts in the record. It has
// no secret. It is stored apart, because a node of 0.5.0 drops unknown fields of the record.
type ledger struct {
	Records map[string]ownRecords `json:",omitempty"` // by name in DNS, with the final dot
	Retired []retiredAccount      `json:",omitempty"` // newest first, at most maxNames
}

// ownRecords are the records of one name that the cluster has added, or is about to add.
type ownRecords struct {
	Host string   // the Host.Label for which they exist
	Data []string // as dataOf returns it
}

// retiredAccount is an account that the cluster has disabled instead of deleting it.
type retiredAccount struct {
	GUID        string
	PasswordSet string // it changes if a machine joins as the account
	Prepared    bool
}

func readLedger(tx *registry.Tx) (*ledger, error) {
	l := &ledger{Records: map[string]ownRecords{}}
	data, err := tx.Hidden(schema.DomainLedger)
	if err != nil || data == nil {
		return l, err
	}
	if err = json.Unmarshal(data, l); err != nil {
		return l, fmt.Errorf("read the ledger of the domain: %w", err)
	}
	return l, nil
}

// changeLedger applies change to the stored ledger, and writes it if it differs.
func changeLedger(tx *registry.Tx, change func(*ledger)) error {
	l, err := readLedger(tx)
	if err != nil {
		return err
	}
	change(l)
	var data []byte
	if len(l.Records)+len(l.Retired) > 0 {
		if data, err = json.Marshal(l); err != nil {
			return err
		}
	}
	stored, err := tx.Hidden(schema.DomainLedger)
	if err != nil || bytes.Equal(stored, data) {
		return err
	}
	return tx.SetHidden(schema.DomainLedger, data)
}

// ledger returns the latest ledger.
func (op *operation) ledger() (l *ledger, err error) {
	err = op.cfg.DB.View(op.ctx, func(tx *registry.Tx) (failed error) {
		l, failed = readLedger(tx)
		return failed
	})
	return l, err
}

// retire notes that the cluster disables an account.
func (l *ledger) retire(found *directory.Computer, prepared bool) {
	l.Retired = slices.DeleteFunc(l.Retired, func(r retiredAccount) bool { return r.GUID == found.GUID })
	l.Retired = slices.Insert(l.Retired, 0, retiredAccount{found.GUID, found.PasswordSet, prepared})
	l.Retired = l.Retired[:min(len(l.Retired), maxNames)]
}

// retired returns the entry of an account that no machine has used since the cluster disabled it,
// or nil.
func (l *ledger) retired(found *directory.Computer) *retiredAccount {
	for i, r := range l.Retired {
		if r.GUID == found.GUID && r.PasswordSet == found.PasswordSet {
			return &l.Retired[i]
		}
	}
	return nil
}
