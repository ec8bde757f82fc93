package clusdb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// storeAuthority replaces the stored CA with the one that belongs to key.
func storeAuthority(tx *registry.Tx, key []byte) error {
	text, err := tx.Sealed(registry.HiddenAuthority)
	if err != nil {
		return err
	}
	authority, err := peer.ParseAuthority(text)
	if err != nil {
		return err
	}
	if authority, err = peer.DeriveAuthority(authority.Certificate(), key); err != nil {
		return err
	}
	if text, err = authority.PEM(); err != nil {
		return err
	}
	return tx.SetSealed(registry.HiddenAuthority, text)
}

// resealBatchBytes is the size at which resealSecrets ends a command.
const resealBatchBytes = 64 << 10

// resealSecrets encrypts with the current key every hidden record that another key decrypts. The
// values stay, so no resource sees a change.
func (db *DB) resealSecrets(ctx context.Context) error {
	ring, err := readKeyRing(db.o.Dir)
	if err != nil {
		return err
	}
	var stale []string
	err = db.View(ctx, func(tx *registry.Tx) error {
		return tx.EachHidden("", func(name string, data []byte) error {
			if _, key, openErr := ring.Open(data, []byte(name)); openErr == nil && !bytes.Equal(key, ring.Current()) {
				stale = append(stale, name)
			}
			return nil
		})
	})
	for err == nil && len(stale) > 0 {
		var done int
		err = db.Update(ctx, rotationWho(), func(tx *registry.Tx) (err error) { done, err = resealBatch(tx, stale); return err })
		stale = stale[done:]
	}
	return err
}

// resealBatch encrypts the first records again, and returns their number.
func resealBatch(tx *registry.Tx, names []string) (done int, err error) {
	for size := 0; err == nil && done < len(names) && size < resealBatchBytes; done++ {
		var plain []byte
		if plain, err = tx.Sealed(names[done]); err == nil {
			err = tx.SetSealed(names[done], plain)
		}
		size += len(names[done]) + len(plain)
	}
	return done, err
}

// resealWitness encrypts the location of the witness store with the current key. The repair loop then
// retires the witness and formats the store with that key. resealWitness returns nil when the new
// witness works.
func (db *DB) resealWitness(ctx context.Context) error {
	status := db.WitnessStatus()
	if !status.Configured {
		return nil
	}
	waiting := fmt.Errorf("witness %s: %s", status.Name, cmp.Or(status.Problem, "it is being formatted with the new key"))
	if !status.Healthy || status.Problem != "" {
		return waiting
	}
	ring, err := readKeyRing(db.o.Dir)
	if err != nil {
		return err
	}
	var current bool
	err = db.Commit(ctx, rotationWho(), func(tx *registry.Tx) error {
		setting, failed := tx.WitnessSetting()
		if failed != nil || setting == nil {
			return failed
		}
		location, key, failed := registry.OpenWitnessLocation(tx.Dir(), setting)
		if current = bytes.Equal(key, ring.Current()); failed != nil || current {
			return failed
		}
		setting.Location, failed = registry.SealWitnessLocation(tx.Dir(), location)
		return errors.Join(failed, tx.SetWitnessSetting(setting))
	})
	if err != nil || current {
		return err
	}
	return waiting
}
