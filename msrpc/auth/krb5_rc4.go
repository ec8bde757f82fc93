package auth

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rand"
	"crypto/rc4"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"hash"
)

// The per-message tokens of RFC 4757 7, in DCE style: the length in the GSS header excludes the
// data.
const (
	rc4SignSize = 13 + 24
	rc4SealSize = 13 + 32
)

// rc4Direction is one direction of a context with an RC4 key. It is not safe for concurrent use.
type rc4Direction struct {
	signKey           hash.Hash // HMAC with Ksign
	seqKey, cryptKey  hash.Hash // HMACs that derive the per-message keys
	fromInitiator     bool
	seq               uint32
	token             [rc4SealSize]byte
	digest            hash.Hash
	sum, key          [md5.Size]byte
	salt              [4]byte
	confounder, whole [8]byte // plaintext confounder; sequence number and direction
}

func newRC4Direction(key []byte, fromInitiator bool, seq uint32) *rc4Direction {
	var local [16]byte
	for i := range local {
		local[i] = key[i] ^ 0xf0
	}
	sign := hmacMD5(key, []byte("signaturekey\x00"))
	seqKey, cryptKey := hmacMD5(key, make([]byte, 4)), hmacMD5(local[:], make([]byte, 4))
	return &rc4Direction{
		signKey: hmac.New(md5.New, sign[:]), seqKey: hmac.New(md5.New, seqKey[:]), cryptKey: hmac.New(md5.New, cryptKey[:]),
		fromInitiator: fromInitiator, seq: seq, digest: md5.New(),
	}
}

// begin puts the GSS header and the fixed part of a token into d.token.
func (d *rc4Direction) begin(length, kind byte, seal [2]byte) {
	copy(d.token[:], "\x60")
	d.token[1] = length
	copy(d.token[2:], "\x06\x09"+oidKrb5)
	copy(d.token[13:], []byte{kind, 1, 0x11, 0, seal[0], seal[1], 0xff, 0xff})
	binary.BigEndian.PutUint32(d.whole[:], d.seq)
	direction := byte(0xff)
	if d.fromInitiator {
		direction = 0
	}
	copy(d.whole[4:], []byte{direction, direction, direction, direction})
}

// finish computes SGN_CKSUM of parts and puts it and SND_SEQ into d.token.
func (d *rc4Direction) finish(salt byte, parts ...[]byte) {
	d.digest.Reset()
	d.salt[0] = salt
	d.digest.Write(d.salt[:])
	d.digest.Write(d.token[13:21])
	for _, p := range parts {
		d.digest.Write(p)
	}
	d.digest.Sum(d.sum[:0])
	d.signKey.Reset()
	d.signKey.Write(d.sum[:])
	d.signKey.Sum(d.sum[:0])
	copy(d.token[29:], d.sum[:8])
	d.deriveCipher(d.seqKey, d.sum[:8]).XORKeyStream(d.token[21:29], d.whole[:])
}

func (d *rc4Direction) appendMIC(sig, data []byte) []byte {
	d.begin(11+24, 1, [2]byte{0xff, 0xff})
	d.finish(15, data)
	d.seq++
	return append(sig, d.token[:rc4SignSize]...)
}

func (d *rc4Direction) checkMIC(data, sig []byte) error {
	d.begin(11+24, 1, [2]byte{0xff, 0xff})
	d.finish(15, data)
	return d.compare(sig, d.token[:rc4SignSize])
}

func (d *rc4Direction) compare(sig, expected []byte) error {
	if subtle.ConstantTimeCompare(sig, expected) != 1 {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	d.seq++
	return nil
}

// deriveCipher returns a cipher whose key is the HMAC of part under maker.
func (d *rc4Direction) deriveCipher(maker hash.Hash, part []byte) *rc4.Cipher {
	maker.Reset()
	maker.Write(part)
	maker.Sum(d.key[:0])
	return newRC4(d.key)
}

// stream returns the cipher for the confounder and data of the current message.
func (d *rc4Direction) stream() *rc4.Cipher { return d.deriveCipher(d.cryptKey, d.whole[:4]) }

func (d *rc4Direction) appendSealed(sig, before, stub, after []byte) []byte {
	rand.Read(d.confounder[:])
	d.begin(11+32, 2, [2]byte{0x10, 0})
	d.finish(13, d.confounder[:], before, stub, after)
	c := d.stream()
	c.XORKeyStream(d.token[37:], d.confounder[:])
	c.XORKeyStream(stub, stub)
	d.seq++
	return append(sig, d.token[:]...)
}

func (d *rc4Direction) openSealed(sig, before, stub, after []byte) error {
	if len(sig) != rc4SealSize {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	d.begin(11+32, 2, [2]byte{0x10, 0})
	c := d.stream()
	c.XORKeyStream(d.confounder[:], sig[37:])
	c.XORKeyStream(stub, stub)
	d.finish(13, d.confounder[:], before, stub, after)
	copy(d.token[37:], sig[37:])
	return d.compare(sig, d.token[:])
}
