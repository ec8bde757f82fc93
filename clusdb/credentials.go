package clusdb

import (
	"bytes"
	"crypto/cipher"
	"fmt"
	"os"
	"path/filepath"

	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
)

// newSecretsKey creates the key that encrypts the secrets of a new cluster.
func newSecretsKey(dir string) error {
	return peer.WriteSecret(registry.SecretsFile(dir), keyring.NewKey())
}

// placeSecretsKey stores the key of the cluster that this node joins. A symbolic link to the same
// key is kept. unlinked is true if a link to a missing or different key was replaced by a file.
func placeSecretsKey(dir string, key []byte) (unlinked bool, err error) {
	path := registry.SecretsFile(dir)
	there, err := peer.ReadSecret(path)
	if err == nil && bytes.Equal(there, key) {
		return false, nil
	}
	_, err = os.Readlink(path)
	return err == nil, peer.WriteSecret(path, key)
}

// credentialsFile holds the node's key and certificate. It is in the database directory, so it is
// encrypted like the secrets there.
const credentialsFile = "node.sealed"

func saveCredentials(dir string, cred *peer.Credentials) error {
	c, err := registry.SecretsCipher(dir)
	if err != nil {
		return err
	}
	return sealCredentials(dir, c, cred)
}

func sealCredentials(dir string, c cipher.AEAD, cred *peer.Credentials) error {
	data, err := cred.PEM()
	if err != nil {
		return err
	}
	return peer.WriteSecret(filepath.Join(dir, credentialsFile), c.Seal(nil, nil, data, []byte(credentialsFile)))
}

func loadCredentials(dir string) (*peer.Credentials, error) {
	data, err := peer.ReadSecret(filepath.Join(dir, credentialsFile))
	if err != nil {
		return nil, err
	}
	c, err := registry.SecretsCipher(dir)
	if err != nil {
		return nil, err
	}
	plain, err := c.Open(nil, nil, data, []byte(credentialsFile))
	if err != nil {
		return nil, fmt.Errorf("%w: %s cannot be decrypted with the key in %s, which is of another cluster (if the other nodes have the same one, "+
			"%[4]s is damaged: remove %[5]s and join again with --replace; but never the last copy of the database, which needs %[4]s from a backup)",
			registry.ErrNoKey, filepath.Join(dir, credentialsFile), registry.SecretsFile(dir), credentialsFile, dir)
	}
	cred, err := peer.ParseCredentials(plain)
	if err != nil {
		return nil, fmt.Errorf("load credentials %s: %w", filepath.Join(dir, credentialsFile), err)
	}
	return cred, nil
}
