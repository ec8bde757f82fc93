// Package keyring defines the content of db.key: the key that encrypts, and the keys that only decrypt.
package keyring

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"slices"
)

// KeySize is the size of one key in bytes.
const KeySize = 32

// Ring is the current key, followed by all keys from the oldest to the newest. A cluster that has
// never rotated its keys has only the first part. No method changes its receiver or drops a key.
type Ring []byte

// NewKey returns a random key.
func NewKey() []byte {
	key := make([]byte, KeySize)
	rand.Read(key)
	return key
}

// Parse checks the size of a ring.
func Parse(data []byte) (Ring, error) {
	if len(data) == 0 || len(data)%KeySize != 0 {
		return nil, fmt.Errorf("invalid key size %d", len(data))
	}
	return data, nil
}

// Current returns the key that encrypts.
func (r Ring) Current() []byte { return r[:KeySize:KeySize] }

// Keys returns all keys, the oldest first.
func (r Ring) Keys() [][]byte {
	if len(r) == KeySize {
		return [][]byte{r.Current()}
	}
	return slices.Collect(slices.Chunk([]byte(r[KeySize:]), KeySize))
}

// Index returns the position of key in Keys, or -1.
func (r Ring) Index(key []byte) int {
	return slices.IndexFunc(r.Keys(), func(k []byte) bool { return bytes.Equal(k, key) })
}

// Add returns a ring that has key.
func (r Ring) Add(key []byte) Ring {
	if r.Index(key) >= 0 {
		return r
	}
	return slices.Concat(r.Current(), slices.Concat(r.Keys()...), key)
}

// Use returns a ring in which key is the current and the newest one.
func (r Ring) Use(key []byte) Ring {
	others := slices.DeleteFunc(r.Keys(), func(k []byte) bool { return bytes.Equal(k, key) })
	return slices.Concat(key, slices.Concat(others...), key)
}

// Cipher returns a cipher that encrypts with the current key, and decrypts with any key.
func (r Ring) Cipher() (cipher.AEAD, error) {
	current, err := newGCM(r.Current())
	return ringCipher{current, r}, err
}

// Open decrypts data, and also returns the key that has encrypted it.
func (r Ring) Open(data, additional []byte) (plain, key []byte, err error) {
	for key = range slices.Chunk([]byte(r), KeySize) {
		var c cipher.AEAD
		if c, err = newGCM(key); err != nil {
			break
		}
		if plain, err = c.Open(nil, nil, data, additional); err == nil {
			return plain, key, nil
		}
	}
	return nil, nil, err
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

type ringCipher struct {
	cipher.AEAD
	ring Ring
}

func (c ringCipher) Open(dst, _, data, additional []byte) ([]byte, error) {
	plain, _, err := c.ring.Open(data, additional)
	return append(dst, plain...), err
}
