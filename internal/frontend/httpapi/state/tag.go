package state

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Tag returns the entity tag, with its quotes, of the object that is stored at key. It is the same
// on all nodes, and changes with every write to the object's key or to its sub-keys.
func Tag(tx *registry.Tx, key registry.KeyID) (string, error) {
	keys, err := settingsKeys(tx, key)
	if err != nil {
		return "", err
	}
	var versions []byte
	for _, id := range keys {
		info, failed := tx.Key(id)
		if failed != nil {
			return "", failed
		}
		// The time tells two writes apart that have the same index because of a restore.
		versions = fmt.Appendln(versions, id, info.Changed, info.LastWrite.UnixNano())
	}
	sum := sha256.Sum256(versions)
	return fmt.Sprintf(`"%x"`, sum[:12]), nil
}

// settingsKeys returns the keys that hold the settings of an object. Of the root's sub-keys only
// that of the private properties counts, because the others hold other objects.
func settingsKeys(tx *registry.Tx, key registry.KeyID) ([]registry.KeyID, error) {
	keys := []registry.KeyID{key}
	if key == registry.Root {
		private, err := tx.OpenKey(key, schema.KeyParameters)
		if errors.Is(err, registry.ErrNotFound) {
			return keys, nil
		}
		return append(keys, private), err
	}
	for sub, err := range tx.SubKeys(key) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, sub.ID)
	}
	return keys, nil
}
