package detect

import (
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

// KeySize is the size of a gossip key in bytes.
const KeySize = 32

// beatMagic is the first byte of a heartbeat. memberlist's labelled packets start with 244.
const beatMagic = 0xC5

const (
	beatPlain = 1 + 4 + 4 + 8 + 8 // format, from, to, seq, echo
	beatSize  = 1 + chacha20poly1305.NonceSizeX + beatPlain + chacha20poly1305.Overhead
)

// sealer encrypts and decrypts heartbeats. Nonces are 24 random bytes, so collisions are
// negligible.
type sealer struct {
	ciphers []cipher.AEAD
	cluster []byte
}

func newSealer(cluster string, keys [][]byte) (*sealer, error) {
	s := &sealer{cluster: []byte(cluster)}
	for _, k := range keys {
		if len(k) != KeySize {
			return nil, fmt.Errorf("gossip key has %d bytes, want %d", len(k), KeySize)
		}
		derived, err := hkdf.Key(sha256.New, k, s.cluster, "clusd heartbeat", chacha20poly1305.KeySize)
		if err != nil {
			return nil, err
		}
		c, err := chacha20poly1305.NewX(derived)
		if err != nil {
			return nil, err
		}
		s.ciphers = append(s.ciphers, c)
	}
	if len(s.ciphers) == 0 {
		return nil, errors.New("no gossip key")
	}
	return s, nil
}

func (s *sealer) seal(h heartbeat) []byte {
	b := make([]byte, 1+chacha20poly1305.NonceSizeX, beatSize)
	b[0] = beatMagic
	_, _ = rand.Read(b[1:]) // never fails
	plain := make([]byte, 0, beatPlain)
	be := binary.BigEndian
	plain = append(plain, Format)
	plain = be.AppendUint32(plain, h.from)
	plain = be.AppendUint32(plain, h.to)
	plain = be.AppendUint64(plain, h.seq)
	plain = be.AppendUint64(plain, h.echo)
	return s.ciphers[0].Seal(b, b[1:], plain, s.cluster)
}

func (s *sealer) open(b []byte) (h heartbeat, ok bool) {
	if len(b) != beatSize || b[0] != beatMagic {
		return h, false
	}
	nonce, sealed := b[1:1+chacha20poly1305.NonceSizeX], b[1+chacha20poly1305.NonceSizeX:]
	for _, c := range s.ciphers {
		plain, err := c.Open(nil, nonce, sealed, s.cluster)
		if err != nil {
			continue
		}
		be := binary.BigEndian
		h = heartbeat{from: be.Uint32(plain[1:]), to: be.Uint32(plain[5:]), seq: be.Uint64(plain[9:]), echo: be.Uint64(plain[17:])}
		return h, plain[0] == Format
	}
	return h, false
}

func randomSeq() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])
}
