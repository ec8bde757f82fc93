// Package alertstore keeps the cluster's alert receivers. They are one secret, so neither the
// registry nor an export has them.
package alertstore

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
	"clusd/internal/api/alert"
	"clusd/internal/api/reason"
	"clusd/opnums/win32"
)

const (
	secretName = "alert receivers"
	// changeRecord is a volatile record that changes with the secret, which watchers do not see.
	changeRecord = "alert receivers"
)

// PositionRecord returns the name of the volatile record with the last event for a receiver.
// Earlier releases share those of the receivers in clusd.yaml.
func PositionRecord(name string) string {
	if key, inFile := strings.CutPrefix(name, "events."); inFile {
		return `eventhook\` + key
	}
	return `eventhook\cluster\` + strings.ToLower(name)
}

// DelayRecord returns the name of the hidden record with the position of the event that a receiver
// has not accepted.
func DelayRecord(name string) string { return registry.HiddenAlertDelay + strings.ToLower(name) }

// BacklogRecord returns the name of the hidden record with the events that wait for a receiver.
func BacklogRecord(name string) string { return DelayRecord(name) + `\backlog` }

// Changed reports whether a change has set or removed a receiver.
func Changed(change *registry.Change) bool {
	return slices.ContainsFunc(change.Ops, func(op registry.ChangeOp) bool {
		return op.Kind == registry.VolatileSet && op.Value.Name == changeRecord
	})
}

// List returns the receivers with their secrets, sorted by name.
func List(tx *registry.Tx) (list []alert.Receiver, err error) {
	data, err := tx.Secret(secretName)
	if err == nil && data != nil {
		err = json.Unmarshal(data, &list)
	}
	if err != nil {
		return nil, fmt.Errorf("read the alert receivers: %w", err)
	}
	return list, nil
}

// Set adds a receiver, or replaces the one with its name.
func Set(tx *registry.Tx, r alert.Receiver) error {
	if err := r.Check(); err != nil {
		return reason.Errorf(win32.ErrInvalidParameter, "%v", err)
	}
	list, err := List(tx)
	if err != nil {
		return err
	}
	if list = append(without(list, r.Name), r); len(list) > alert.MaxReceivers {
		return reason.Errorf(win32.ErrInvalidParameter, "a cluster can have %d alert receivers: remove one first", alert.MaxReceivers)
	}
	return write(tx, list)
}

// Remove deletes a receiver.
func Remove(tx *registry.Tx, name string) error {
	list, err := List(tx)
	if err != nil {
		return err
	}
	rest := without(list, name)
	if len(rest) == len(list) {
		return Missing(name)
	}
	return errors.Join(write(tx, rest), tx.SetVolatile(PositionRecord(name), nil),
		tx.SetHidden(DelayRecord(name), nil), tx.SetHidden(BacklogRecord(name), nil))
}

// Missing returns the error for a name that no receiver has.
func Missing(name string) error {
	return reason.Errorf(win32.ErrFileNotFound, "the cluster has no alert receiver %q", alert.ShownName(name))
}

func without(list []alert.Receiver, name string) []alert.Receiver {
	return slices.DeleteFunc(list, func(r alert.Receiver) bool { return r.Is(name) })
}

func write(tx *registry.Tx, list []alert.Receiver) error {
	slices.SortFunc(list, func(a, b alert.Receiver) int { return strings.Compare(a.Name, b.Name) })
	data, err := json.Marshal(list)
	if err != nil {
		return err
	}
	if len(list) == 0 {
		data = nil
	}
	return errors.Join(tx.SetSecret(secretName, data), tx.SetVolatile(changeRecord, []byte(rand.Text())), tx.Asked(registry.Root))
}
