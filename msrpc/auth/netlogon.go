package auth

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
)

// TypeNetlogon is the authentication type of the secure channel between a member of a domain and
// its controllers ([MS-RPCE] 2.2.1.1.7).
const TypeNetlogon uint8 = 68

// NetlogonKey is the session key that a domain member shares with a controller. Only AES is
// supported. Controllers have offered it since Windows Server 2008 R2 and Samba 4, and current ones
// accept nothing else.
type NetlogonKey [16]byte

// NewNetlogonKey derives the key from the hash of the machine account's password and both
// challenges, [MS-NRPC] 3.1.4.3.1.
func NewNetlogonKey(secret [16]byte, client, server [8]byte) NetlogonKey {
	h := hmac.New(sha256.New, secret[:])
	h.Write(client[:])
	h.Write(server[:])
	return NetlogonKey(h.Sum(nil)[:16])
}

// Credential proves knowledge of the key, [MS-NRPC] 3.1.4.4.1.
func (k NetlogonKey) Credential(challenge [8]byte) [8]byte {
	cfb8(k, [16]byte{}, true, challenge[:])
	return challenge
}

// cfb8 encrypts or decrypts parts in place, as one stream, with AES-128 in 8-bit CFB mode.
func cfb8(key, iv [16]byte, encrypt bool, parts ...[]byte) {
	block := newAES(key)
	var out [16]byte
	for _, part := range parts {
		for i, in := range part {
			block.Encrypt(out[:], iv[:])
			part[i] = in ^ out[0]
			copy(iv[:], iv[1:])
			if iv[15] = in; encrypt {
				iv[15] = part[i]
			}
		}
	}
}

func newAES(key [16]byte) cipher.Block {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		panic("aes: " + err.Error()) // only for keys of another length
	}
	return block
}

// netlogonInitiator binds a connection to the secure channel, [MS-NRPC] 3.3.4.1.1. The bind itself
// proves nothing; only the messages protected with the key do.
type netlogonInitiator struct {
	domain, computer string
	key              NetlogonKey
	sent             bool
	ctx              *netlogonContext
}

// NewNetlogonClient creates an initiator for auth type TypeNetlogon. Both names are NetBIOS names.
func NewNetlogonClient(domain, computer string, key NetlogonKey) Initiator {
	return &netlogonInitiator{domain: domain, computer: computer, key: key}
}

func (c *netlogonInitiator) Context() Context {
	if c.ctx == nil {
		return nil
	}
	return c.ctx
}

func (c *netlogonInitiator) Init(token []byte) ([]byte, bool, error) {
	const bothNames = 1 | 2 // NetBIOS names of domain and computer in NL_AUTH_MESSAGE, [MS-NRPC] 2.2.1.3.1
	if !c.sent {
		c.sent = true
		msg := binary.LittleEndian.AppendUint32(make([]byte, 4), bothNames)
		return append(msg, c.domain+"\x00"+c.computer+"\x00"...), false, nil
	}
	if len(token) < 8 || binary.LittleEndian.Uint32(token) != 1 {
		return nil, false, fmt.Errorf("%w: invalid response to the secure channel bind", ErrToken)
	}
	c.ctx = &netlogonContext{key: c.key, id: Identity{User: c.computer + "$", Domain: c.domain}}
	return nil, true, nil
}

// netlogonContext protects the messages of a domain member, [MS-NRPC] 3.3.4.2. Both directions
// share one sequence number, so it supports only one call at a time.
type netlogonContext struct {
	key NetlogonKey
	id  Identity
	seq uint64
}

const netlogonSignatureSize = 56 // including 24 reserved bytes

func (c *netlogonContext) Identity() *Identity     { return &c.id }
func (c *netlogonContext) Allows(level Level) bool { return level == LevelPrivacy }
func (c *netlogonContext) SignatureSize(Level) int { return netlogonSignatureSize }

// SignHeaders does nothing: only the stub is ever signed.
func (c *netlogonContext) SignHeaders(bool) {}

// netlogonHead is the start of NL_AUTH_SHA2_SIGNATURE, [MS-NRPC] 2.2.1.3.3: HMAC-SHA256, AES-128,
// padding, flags.
var netlogonHead = [8]byte{0x13, 0, 0x1a, 0, 0xff, 0xff, 0, 0}

// number returns the next sequence number in its wire form, with the client bit set if client is
// true.
func (c *netlogonContext) number(client bool) (out [8]byte) {
	binary.BigEndian.PutUint32(out[:], uint32(c.seq))
	binary.BigEndian.PutUint32(out[4:], uint32(c.seq>>32))
	if client {
		out[4] |= 0x80
	}
	c.seq++
	return out
}

func (c *netlogonContext) checksum(confounder, stub []byte) [8]byte {
	h := hmac.New(sha256.New, c.key[:])
	h.Write(netlogonHead[:])
	h.Write(confounder)
	h.Write(stub)
	return [8]byte(h.Sum(nil)[:8])
}

func twice(b [8]byte) [16]byte { return [16]byte(append(b[:], b[:]...)) }

// sealing returns the encryption key.
func (c *netlogonContext) sealing() (key [16]byte) {
	for i, b := range c.key {
		key[i] = b ^ 0xf0
	}
	return key
}

func (c *netlogonContext) Seal(sig, pdu []byte, stubOff, stubEnd int) []byte {
	var confounder [8]byte
	rand.Read(confounder[:])
	return c.seal(sig, pdu[stubOff:stubEnd], confounder)
}

func (c *netlogonContext) seal(sig, stub []byte, confounder [8]byte) []byte {
	number := c.number(true)
	sum := c.checksum(confounder[:], stub)
	cfb8(c.sealing(), twice(number), true, confounder[:], stub)
	cfb8(c.key, twice(sum), true, number[:])
	sig = append(append(append(append(sig, netlogonHead[:]...), number[:]...), sum[:]...), confounder[:]...)
	return append(sig, make([]byte, 24)...)
}

func (c *netlogonContext) Unseal(pdu []byte, stubOff, stubEnd int, sig []byte) error {
	if len(sig) < 32 || [8]byte(sig) != netlogonHead {
		return fmt.Errorf("%w: not an AES signature", ErrSignature)
	}
	stub, number, sum, confounder := pdu[stubOff:stubEnd], [8]byte(sig[8:]), [8]byte(sig[16:]), [8]byte(sig[24:])
	cfb8(c.key, twice(sum), false, number[:])
	if number != c.number(false) {
		return fmt.Errorf("%w: out of sequence", ErrSignature)
	}
	cfb8(c.sealing(), twice(number), false, confounder[:], stub)
	if expected := c.checksum(confounder[:], stub); subtle.ConstantTimeCompare(expected[:], sum[:]) != 1 {
		return ErrSignature
	}
	return nil
}

// Sign and Verify are never called: Allows permits only privacy, because controllers accept no
// other level.

func (c *netlogonContext) Sign(sig, _ []byte, _, _ int) []byte { return sig }

func (c *netlogonContext) Verify([]byte, int, int, []byte) error { return ErrSignature }
