package clusdb

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
)

// Hash returns the SHA-256 of all replicated records at the applied index. It is the same on all
// nodes at that index.
func (db *DB) Hash(ctx context.Context) (sum [sha256.Size]byte, index uint64, err error) {
	tx, end, err := db.begin()
	if err != nil {
		return sum, 0, err
	}
	defer end()
	h := sha256.New()
	var size [8]byte
	err = tx.Revision().Each(func(key, val []byte) error {
		binary.BigEndian.PutUint32(size[:], uint32(len(key)))
		binary.BigEndian.PutUint32(size[4:], uint32(len(val)))
		h.Write(size[:])
		h.Write(key)
		h.Write(val)
		return ctx.Err()
	})
	return [sha256.Size]byte(h.Sum(nil)), tx.Index(), err
}
