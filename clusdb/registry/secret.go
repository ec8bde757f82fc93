package registry

import (
	"crypto/cipher"
	"fmt"
	"path/filepath"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/peer"
)

// hiddenSecret is the prefix of the hidden records that hold secrets.
const hiddenSecret = `secret\`

// Secret returns a secret, or nil if it is absent. Secrets are replicated, but no client or export
// sees them. They are encrypted with the key in SecretsFile, so a copy of the database does not
// reveal them. An update conflicts if the secret changes.
func (tx *Tx) Secret(name string) ([]byte, error) { return tx.Sealed(hiddenSecret + name) }

// SetSecret writes a secret, or deletes it if data is empty. It adds no precondition.
func (tx *Tx) SetSecret(name string, data []byte) error { return tx.SetSealed(hiddenSecret+name, data) }

// HasSecret reports whether a secret exists. It needs no key.
func (tx *Tx) HasSecret(name string) (bool, error) {
	data, err := tx.Hidden(hiddenSecret + name)
	return data != nil, err
}

// SecretNames returns the names of the secrets that have a prefix. It adds no precondition.
func (tx *Tx) SecretNames(prefix string) (names []string, err error) {
	err = tx.EachHidden(hiddenSecret+prefix, func(name string, _ []byte) error {
		names = append(names, name[len(hiddenSecret):])
		return nil
	})
	return names, err
}

// OpenSecret decrypts the record that a backup of this cluster has for a secret.
func (tx *Tx) OpenSecret(name string, data []byte) ([]byte, error) {
	return tx.unseal(hiddenSecret+name, data)
}

// SealSecret encrypts data for OpenSecret, and stores nothing.
func (tx *Tx) SealSecret(name string, data []byte) ([]byte, error) {
	c, err := SecretsCipher(tx.home)
	if err != nil {
		return nil, err
	}
	return c.Seal(nil, nil, data, []byte(hiddenSecret+name)), nil
}

// SecretsFile returns the path of the key that encrypts the cluster's secrets. It is beside the
// database directory, not in it. All nodes have the same key, and receive it when they join.
func SecretsFile(dir string) string { return filepath.Clean(dir) + ".key" }

// SecretsCipher returns the cipher for the secrets of the database in dir. Error: ErrNoKey.
func SecretsCipher(dir string) (cipher.AEAD, error) {
	ring, err := readRing(dir)
	if err != nil {
		return nil, err
	}
	return ring.Cipher()
}

func readRing(dir string) (keyring.Ring, error) {
	data, err := peer.ReadSecret(SecretsFile(dir))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoKey, err)
	}
	ring, err := keyring.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrNoKey, SecretsFile(dir), err)
	}
	return ring, nil
}

// NewCipher returns the cipher for secrets with key, the content of SecretsFile. That is one or more
// keys of 32 bytes. The first encrypts, and all decrypt.
func NewCipher(key []byte) (cipher.AEAD, error) {
	ring, err := keyring.Parse(key)
	if err != nil {
		return nil, err
	}
	return ring.Cipher()
}

// Sealed returns the decrypted content of a hidden record, or nil if it is absent.
func (tx *Tx) Sealed(name string) ([]byte, error) {
	data, err := tx.Hidden(name)
	if err != nil || data == nil {
		return nil, err
	}
	return tx.unseal(name, data)
}

func (tx *Tx) unseal(name string, data []byte) ([]byte, error) {
	c, err := SecretsCipher(tx.home)
	if err != nil {
		return nil, err
	}
	plain, err := c.Open(nil, nil, data, []byte(name))
	if err != nil {
		return nil, fmt.Errorf("%w: the secret %q cannot be decrypted with the key in %s, which may be of another cluster", dberr.ErrDamaged, name, SecretsFile(tx.home))
	}
	return plain, nil
}

// SetSealed encrypts data into a hidden record, or deletes the record if data is empty.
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
