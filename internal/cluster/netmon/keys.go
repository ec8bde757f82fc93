package netmon

import (
	"context"
	"encoding/json"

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
		if readErr != nil {
			return readErr
		}
		k.Wanted, version = true, k.Version
		return writeKeys(tx, k)
	})
	return version, err
}
