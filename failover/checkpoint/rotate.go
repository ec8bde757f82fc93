package checkpoint

import (
	"crypto/rand"

	"clusd/clusdb/registry"
)

// keySize is the size in bytes of each key in the secret.
const keySize = 32

// ReplaceKey makes a new key encrypt the files that are stored from now on. The earlier keys follow it
// in the secret, and still decrypt.
func ReplaceKey(tx *registry.Tx) error {
	earlier, err := tx.Secret(secretName)
	if err != nil || earlier == nil {
		return err
	}
	key := make([]byte, keySize)
	rand.Read(key)
	return tx.SetSecret(secretName, append(key, earlier...))
}
