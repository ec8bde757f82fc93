package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"hash"
	"sync"
)

// The per-message tokens of RFC 4121 4.2 for AES keys, in the DCE style of [MS-KILE] 3.4.5.4.1: the
// token is separate from the data, which is encrypted in place.
const (
	cfxHeader   = 16
	cfxMAC      = 12
	cfxSignSize = cfxHeader + cfxMAC
	// EC is 16 bytes of filler. RRC covers the encrypted copy of the header and the MAC, and the
	// filler is rotated with them.
	cfxEC       = aes.BlockSize
	cfxRRC      = cfxHeader + cfxMAC
	cfxSealSize = cfxHeader + cfxEC + cfxRRC + aes.BlockSize

	cfxFromAcceptor = 1 // flags of a token
	cfxSealed       = 2
	cfxSubkey       = 4
)

// cfxDirection is one direction of a context with AES keys. It is not safe for concurrent use.
type cfxDirection struct {
	block     cipher.Block
	encrypter cbcMode // only one of the two is set: to send or to receive
	decrypter cbcMode
	seal      hash.Hash // with Ki
	sign      hash.Hash // with Kc
	flags     byte
	seq       uint64
	header    [cfxHeader]byte // a field, because a local would escape to the heap
	mac       [sha1.Size]byte
	random    [aes.BlockSize]byte
	zero      [aes.BlockSize]byte // the all-zero IV
	swap      ctsSwap
	scratch   *sync.Pool // of *[]byte
}

// ctsSwap holds the last block of a message, encrypted and decrypted.
type ctsSwap struct{ final, plain [aes.BlockSize]byte }

// cbcMode is the CBC mode of crypto/aes, whose IV can be reset.
type cbcMode interface {
	cipher.BlockMode
	SetIV(iv []byte)
}

// newCFX derives the keys of one direction. It does so once, because the derivation costs more than
// protecting a message.
func newCFX(k krbKey, sealUsage, signUsage uint32, flags byte, seq uint32, sending bool, scratch *sync.Pool) (*cfxDirection, error) {
	lib, err := cipherOf(k)
	if err != nil {
		return nil, err
	}
	derive := func(usage uint32, kind byte) []byte {
		key, deriveErr := lib.DeriveKey(k.value, append(binary.BigEndian.AppendUint32(nil, usage), kind))
		if deriveErr != nil {
			err = deriveErr
		}
		return key
	}
	const forChecksum, forEncryption, forIntegrity = 0x99, 0xaa, 0x55 // RFC 3961 5.3
	d := &cfxDirection{flags: flags, seq: uint64(seq), scratch: scratch}
	d.sign = hmac.New(sha1.New, derive(signUsage, forChecksum))
	d.seal = hmac.New(sha1.New, derive(sealUsage, forIntegrity))
	key := derive(sealUsage, forEncryption)
	if err != nil {
		return nil, err
	}
	if d.block, err = aes.NewCipher(key); err != nil {
		return nil, err
	}
	var zero [aes.BlockSize]byte
	var ok bool
	if sending {
		d.encrypter, ok = cipher.NewCBCEncrypter(d.block, zero[:]).(cbcMode)
	} else {
		d.decrypter, ok = cipher.NewCBCDecrypter(d.block, zero[:]).(cbcMode)
	}
	if !ok {
		return nil, fmt.Errorf("the CBC mode of crypto/aes does not support SetIV")
	}
	return d, nil
}

// begin builds the header of the next token.
func (d *cfxDirection) begin(id [2]byte, flags byte, ec, rrc uint16) {
	d.header = [cfxHeader]byte{id[0], id[1], flags, 0xff}
	binary.BigEndian.PutUint16(d.header[4:], ec)
	binary.BigEndian.PutUint16(d.header[6:], rrc)
	binary.BigEndian.PutUint64(d.header[8:], d.seq)
}

func (d *cfxDirection) beginSign() { d.begin([2]byte{4, 4}, d.flags, 0xffff, 0xffff) }

// appendMIC appends the token of GSS_GetMIC over data, RFC 4121 4.2.6.1.
func (d *cfxDirection) appendMIC(sig, data []byte) []byte {
	d.beginSign()
	d.micOf(data)
	d.seq++
	return append(append(sig, d.header[:]...), d.mac[:cfxMAC]...)
}

func (d *cfxDirection) micOf(data []byte) {
	d.sign.Reset()
	d.sign.Write(data)
	d.sign.Write(d.header[:])
	d.sign.Sum(d.mac[:0])
}

func (d *cfxDirection) checkMIC(data, sig []byte) error {
	d.beginSign()
	d.micOf(data)
	if len(sig) != cfxSignSize || subtle.ConstantTimeCompare(sig[:cfxHeader], d.header[:])&
		subtle.ConstantTimeCompare(sig[cfxHeader:], d.mac[:cfxMAC]) != 1 {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	d.seq++
	return nil
}

// sealMAC computes the MAC of a sealed token over the confounder, the signed data (which includes
// the stub), the filler and the header.
func (d *cfxDirection) sealMAC(confounder, before, stub, after, tail []byte) {
	d.seal.Reset()
	d.seal.Write(confounder)
	d.seal.Write(before)
	d.seal.Write(stub)
	d.seal.Write(after)
	d.seal.Write(tail)
	d.seal.Sum(d.mac[:0])
}

// appendSealed encrypts stub in place and appends the token of GSS_WrapEx. before and after are
// signed only.
func (d *cfxDirection) appendSealed(sig, before, stub, after []byte) []byte {
	d.begin([2]byte{5, 4}, d.flags|cfxSealed, cfxEC, 0)
	rand.Read(d.random[:])
	buf := d.take(2*aes.BlockSize + len(stub) + cfxHeader)
	defer d.scratch.Put(buf)
	n := aes.BlockSize + len(stub)
	text := append(append((*buf)[:0], d.random[:]...), stub...)
	for range cfxEC {
		text = append(text, 0xff)
	}
	text = append(text, d.header[:]...)
	d.sealMAC(d.random[:], before, stub, after, text[n:])
	text = encryptCTS(d.encrypter, d.zero[:], text)
	*buf = text
	// Must precede the appends: stub may alias sig, which they may reallocate.
	copy(stub, text[aes.BlockSize:n])
	binary.BigEndian.PutUint16(d.header[6:], cfxRRC)
	sig = append(sig, d.header[:]...)
	sig = append(sig, text[n:]...) // filler and header
	sig = append(sig, d.mac[:cfxMAC]...)
	sig = append(sig, text[:aes.BlockSize]...) // confounder
	d.seq++
	return sig
}

// openSealed decrypts stub in place and checks the token. The sender chooses the amount of filler:
// Windows sends a whole block, and impacket only pads the stub to a multiple of the block size.
func (d *cfxDirection) openSealed(sig, before, stub, after []byte) error {
	ec := len(sig) - (cfxSealSize - cfxEC)
	d.begin([2]byte{5, 4}, d.flags|cfxSealed, uint16(ec), cfxRRC) //nolint:gosec // checked below
	if ec < 0 || ec > cfxEC || subtle.ConstantTimeCompare(sig[:cfxHeader], d.header[:]) != 1 {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	binary.BigEndian.PutUint16(d.header[6:], 0)
	mac, confounder := cfxHeader+ec+cfxHeader, cfxHeader+ec+cfxRRC
	buf := d.take(2*aes.BlockSize + len(stub) + cfxHeader)
	defer d.scratch.Put(buf)
	n := aes.BlockSize + len(stub)
	text := append(append(append((*buf)[:0], sig[confounder:]...), stub...), sig[cfxHeader:mac]...)
	text = decryptCTS(d.block, d.decrypter, d.zero[:], &d.swap, text)
	*buf = text
	copy(stub, text[aes.BlockSize:n])
	d.sealMAC(text[:aes.BlockSize], before, stub, after, text[n:])
	if subtle.ConstantTimeCompare(sig[mac:confounder], d.mac[:cfxMAC])&
		subtle.ConstantTimeCompare(text[n+ec:], d.header[:]) != 1 {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	d.seq++
	return nil
}

// take returns a pooled buffer with capacity for n bytes plus one block.
func (d *cfxDirection) take(n int) *[]byte {
	buf, ok := d.scratch.Get().(*[]byte)
	if !ok {
		buf = new([]byte)
	}
	if cap(*buf) < n+aes.BlockSize {
		*buf = make([]byte, 0, max(2*(n+aes.BlockSize), 1<<10))
	}
	return buf
}

// encryptCTS encrypts b with CBC and ciphertext stealing, always swapping the last two blocks
// (RFC 3962 5). b must be longer than one block and have capacity for one more.
func encryptCTS(mode cbcMode, zero, b []byte) []byte {
	const size = aes.BlockSize
	n := len(b)
	last := (n - 1) / size * size // offset of the last block, which may be partial
	padded := b[:last+size]
	clear(padded[n:])
	mode.SetIV(zero)
	mode.CryptBlocks(padded, padded)
	var final [size]byte
	copy(final[:], padded[last:])
	copy(padded[last:n], padded[last-size:last])
	copy(padded[last-size:last], final[:])
	return b
}

// decryptCTS is the inverse of encryptCTS.
func decryptCTS(block cipher.Block, mode cbcMode, zero []byte, buf *ctsSwap, b []byte) []byte {
	const size = aes.BlockSize
	n := len(b)
	last := (n - 1) / size * size
	padded := b[:last+size]
	// The last ciphertext block comes before its predecessor, which may be truncated. Decrypting
	// the last block recovers the missing bytes.
	copy(buf.final[:], padded[last-size:last])
	block.Decrypt(buf.plain[:], buf.final[:])
	copy(padded[last-size:n-size], padded[last:n])
	copy(padded[n-size:last], buf.plain[n-last:])
	copy(padded[last:], buf.final[:])
	mode.SetIV(zero)
	mode.CryptBlocks(padded, padded)
	return b
}
