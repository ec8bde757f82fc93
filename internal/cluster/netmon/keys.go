package netmon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/failover/detect"
)

// gossipSecret is the name of the database secret that holds the detect.Keys.
const gossipSecret = "gossip"

func readKeys(tx *registry.Tx) (k detect.Keys, err error) {
	b, err := tx.Secret(gossipSecret)
	if err != nil || b == nil {
		return k, err
	}
	return k, json.Unmarshal(b, &k)
}

func writeKeys(tx *registry.Tx, k detect.Keys) error {
	b, err := json.Marshal(k)
	if err != nil {
		return err
	}
	return tx.SetSecret(gossipSecret, b)
}

// DropKeys deletes the gossip keys of a stopped cluster. Its next leader creates a new one.
func DropKeys(tx *registry.Tx) error { return tx.SetSecret(gossipSecret, nil) }

// RotateKeys asks the leader for a new gossip key and returns the version of the current keys.
func RotateKeys(ctx context.Context, db *clusdb.DB) (version uint64, err error) {
	err = db.Update(ctx, registry.Who{User: "root", Call: "gossip-key rotate"}, func(tx *registry.Tx) error {
		k, readErr := readKeys(tx)
		version = k.Version
		return cmp.Or(readErr, RequestKey(tx))
	})
	return version, err
}

// RequestKey asks the leader for a new gossip key, as part of an update.
func RequestKey(tx *registry.Tx) error {
	k, err := readKeys(tx)
	if err != nil {
		return err
	}
	k.Wanted = true
	return writeKeys(tx, k)
}

// CheckKeyReplaced returns an error until the requested gossip key is the only one.
func CheckKeyReplaced(tx *registry.Tx) error {
	k, err := readKeys(tx)
	if err == nil && (k.Wanted || k.Step != detect.KeyStable) {
		return errors.New("the nodes are still changing the gossip key")
	}
	return err
}
