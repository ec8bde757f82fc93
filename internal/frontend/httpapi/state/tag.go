package state

import (
	"crypto/sha256"
	"encoding/json"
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
	return keysTag(tx, keys)
}

// TreeTag returns an entity tag that covers the keys at some paths and all keys below them. A path
// need not exist.
func TreeTag(tx *registry.Tx, paths ...string) (string, error) {
	var keys []registry.KeyID
	for _, path := range paths {
		switch key, err := tx.OpenKey(registry.Root, path); {
		case errors.Is(err, registry.ErrNotFound):
		case err != nil:
			return "", err
		default:
			keys = append(keys, key)
		}
	}
	for i := 0; i < len(keys); i++ {
		for sub, err := range tx.SubKeys(keys[i]) {
			if err != nil {
				return "", err
			}
			keys = append(keys, sub.ID)
		}
	}
	return keysTag(tx, keys)
}

// ValueTag returns an entity tag for the JSON encoding of v. v must hold no secret, because a client
// could test guesses against the tag.
func ValueTag(v any) (string, error) {
	encoded, err := json.Marshal(v)
	return digest(encoded), err
}

func keysTag(tx *registry.Tx, keys []registry.KeyID) (string, error) {
	var versions []byte
	for _, id := range keys {
		info, failed := tx.Key(id)
		if failed != nil {
			return "", failed
		}
		// The time tells two writes apart that have the same index because of a restore.
		versions = fmt.Appendln(versions, id, info.Changed, info.LastWrite.UnixNano())
	}
	return digest(versions), nil
}

func digest(data []byte) string {
	sum := sha256.Sum256(data)
	return fmt.Sprintf(`"%x"`, sum[:12])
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
