package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"clusd/internal/host/atomicfile"
)

const keyBytes = 32

// keyFiles lists the places for the key, the preferred one first.
type keyFiles []string

// machineKeys returns the key files of this user. /dev/shm serves if /run is full or not writable.
func machineKeys() keyFiles {
	name := fmt.Sprintf("clusd-journal-%d.key", os.Geteuid())
	return keyFiles{"/run/" + name, "/dev/shm/" + name}
}

// ensure returns the first key that exists or can be created.
func (files keyFiles) ensure() (cipher.AEAD, error) {
	var errs []error
	for _, file := range files {
		key, err := readKey(file)
		if errors.Is(err, fs.ErrNotExist) {
			key, err = createKey(file)
		}
		if err == nil {
			return key, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// createKey stores a new key. If another caller is faster, it returns that caller's key.
func createKey(file string) (cipher.AEAD, error) {
	key := make([]byte, keyBytes)
	rand.Read(key)
	o := atomicfile.Options{Mode: 0o600, Volatile: true, Concurrent: true, Exclusive: true}
	if err := o.Write(file, key); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return readKey(file)
}

// readKey reads a key that only this user can know. Every user may create files in /dev/shm.
func readKey(file string) (cipher.AEAD, error) {
	info, err := os.Lstat(file)
	if err != nil {
		return nil, err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || int(stat.Uid) != os.Geteuid() || info.Mode() != 0o600 || info.Size() != keyBytes {
		return nil, fmt.Errorf("%s is not a key of this user with mode 0600: remove it", file)
	}
	key, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
