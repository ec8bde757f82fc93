package registry

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"path/filepath"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/peer"
)

// hiddenSecret begins the names of secrets.
const hiddenSecret = `secret\`

// Secret reads a record that replicates but is no part of the registry: no client sees it, no export has it, and who has the
// database, or a backup or snapshot of it, cannot read it without the key beside it. nil: absent. In an update a change of it conflicts.
func (tx *Tx) Secret(name string) ([]byte, error) { return tx.Sealed(hiddenSecret + name) }

// SetSecret writes it; without data it is deleted. Blind.
func (tx *Tx) SetSecret(name string, data []byte) error { return tx.SetSealed(hiddenSecret+name, data) }

// SecretsFile is where a node keeps the key of the cluster's secrets: beside the directory of its database, and not in it. All nodes have the
// same; one that joins is given it.
func SecretsFile(dir string) string { return filepath.Clean(dir) + ".key" }

func SecretsCipher(dir string) (cipher.AEAD, error) {
	key, err := peer.ReadSecret(SecretsFile(dir))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoKey, err)
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrNoKey, SecretsFile(dir), err)
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func (tx *Tx) Sealed(name string) ([]byte, error) {
	data, err := tx.Hidden(name)
	if err != nil || data == nil {
		return nil, err
	}
	c, err := SecretsCipher(tx.home)
	if err != nil {
		return nil, err
	}
	plain, err := c.Open(nil, nil, data, []byte(name))
	if err != nil {
		return nil, fmt.Errorf("%w: the secret %q does not open with the key in %s, which may be of another cluster", dberr.ErrDamaged, name, SecretsFile(tx.home))
	}
	return plain, nil
}

func (tx *Tx) SetSealed(name string, data []byte) error {
	if len(data) == 0 {
		return tx.SetHidden(name, nil)
	}
	c, err := SecretsCipher(tx.home)
	if err != nil {
		return err
	}
	return tx.SetHidden(name, c.Seal(nil, nil, data, []byte(name)))
}
