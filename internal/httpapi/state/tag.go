package state

import (
	"crypto/sha256"
	"errors"
	"fmt"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
)

// Tag returns the entity tag, with its quotes, of the object that is stored at key. It is the same
// on all nodes, and changes with every write to the object's key or to its private properties.
func Tag(tx *registry.Tx, key registry.KeyID) (string, error) {
	keys := []registry.KeyID{key}
	switch private, err := tx.OpenKey(key, schema.KeyParameters); {
	case err == nil:
		keys = append(keys, private)
	case !errors.Is(err, registry.ErrNotFound):
		return "", err
	}
	var versions []byte
	for _, id := range keys {
		info, err := tx.Key(id)
		if err != nil {
			return "", err
		}
		// The time tells two writes apart that have the same index because of a restore.
		versions = fmt.Appendln(versions, id, info.Changed, info.LastWrite.UnixNano())
	}
	sum := sha256.Sum256(versions)
	return fmt.Sprintf(`"%x"`, sum[:12]), nil
}
