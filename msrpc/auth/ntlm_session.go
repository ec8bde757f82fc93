package auth

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/rc4"
	"crypto/subtle"
	"encoding/binary"
	"fmt"
	"hash"
)

const ntlmSignatureSize = 16

// ntlmContext implements extended session security with 128-bit keys, [MS-NLMP] 3.4. NTLMv2 always
// signs the whole PDU, whether or not header signing was negotiated (3.4.6).
type ntlmContext struct {
	id    Identity
	flags uint32
	// sessionKey is the ExportedSessionKey, from which datagram mode derives its own keys.
	sessionKey [16]byte
	// mic is set if the client's last NTLM message had a valid MIC.
	mic           bool
	send, receive direction
}

// direction is the state of one direction. It is not safe for concurrent use.
type direction struct {
	cipher      *rc4.Cipher
	mac         hash.Hash
	seq         uint32
	keyExchange bool
	buf         [16]byte // a field, because a local would escape to the heap
}

func newNTLMContext(id Identity, flags uint32, sessionKey [16]byte, client, mic bool) *ntlmContext {
	c := &ntlmContext{id: id, flags: flags, sessionKey: sessionKey, mic: mic}
	toServer, toClient := &c.receive, &c.send
	if client {
		toServer, toClient = toClient, toServer
	}
	kx := flags&flagKeyExchange != 0
	toServer.start(sessionKey, clientSignMagic, clientSealMagic, kx)
	toClient.start(sessionKey, serverSignMagic, serverSealMagic, kx)
	return c
}

func (d *direction) start(sessionKey [16]byte, signMagic, sealMagic string, keyExchange bool) {
	d.mac = signer(sessionKey, signMagic)
	d.cipher = newRC4(md5Key(sessionKey[:], sealMagic))
	d.keyExchange = keyExchange
}

// signer returns the HMAC with the signing key of one direction.
func signer(sessionKey [16]byte, magic string) hash.Hash {
	key := md5Key(sessionKey[:], magic)
	return hmac.New(md5.New, key[:])
}

// checksum computes HMAC_MD5(SigningKey, SeqNum || msg) into d.buf.
func (d *direction) checksum(msg []byte) {
	d.mac.Reset()
	binary.LittleEndian.PutUint32(d.buf[:], d.seq)
	d.mac.Write(d.buf[:4])
	d.mac.Write(msg)
	d.mac.Sum(d.buf[:0])
}

// signature appends the NTLMSSP_MESSAGE_SIGNATURE made of the checksum in d.buf, [MS-NLMP] 3.4.4.2.
func (d *direction) signature(sig []byte) []byte {
	if d.keyExchange {
		d.cipher.XORKeyStream(d.buf[:8], d.buf[:8])
	}
	sig = append(sig, 1, 0, 0, 0)
	sig = append(sig, d.buf[:8]...)
	return binary.LittleEndian.AppendUint32(sig, d.seq)
}

// check compares sig with the expected signature. The sequence number advances only if they match.
func (d *direction) check(sig []byte) error {
	var expected [ntlmSignatureSize]byte
	d.signature(expected[:0])
	if subtle.ConstantTimeCompare(expected[:], sig) != 1 {
		return fmt.Errorf("%w: message %d", ErrSignature, d.seq)
	}
	d.seq++
	return nil
}

func (c *ntlmContext) Identity() *Identity { return &c.id }

func (c *ntlmContext) SignatureSize(Level) int { return ntlmSignatureSize }

func (c *ntlmContext) SignHeaders(bool) {}

func (c *ntlmContext) Allows(level Level) bool { return reaches(c.flags, level) }

// reaches reports whether the negotiated flags support level.
func reaches(flags uint32, level Level) bool {
	switch level {
	case LevelNone, LevelConnect:
		return true
	case LevelCall, LevelPkt, LevelIntegrity:
		return flags&(flagSign|flagSeal) != 0
	case LevelPrivacy:
		return flags&flagSeal != 0
	}
	return false
}

func (c *ntlmContext) Seal(sig, pdu []byte, stubOff, stubEnd int) []byte {
	d := &c.send
	d.checksum(pdu)
	d.cipher.XORKeyStream(pdu[stubOff:stubEnd], pdu[stubOff:stubEnd])
	sig = d.signature(sig)
	d.seq++
	return sig
}

func (c *ntlmContext) Sign(sig, pdu []byte, _, _ int) []byte {
	d := &c.send
	d.checksum(pdu)
	sig = d.signature(sig)
	d.seq++
	return sig
}

func (c *ntlmContext) Unseal(pdu []byte, stubOff, stubEnd int, sig []byte) error {
	d := &c.receive
	d.cipher.XORKeyStream(pdu[stubOff:stubEnd], pdu[stubOff:stubEnd])
	d.checksum(pdu)
	return d.check(sig)
}

func (c *ntlmContext) Verify(pdu []byte, _, _ int, sig []byte) error {
	d := &c.receive
	d.checksum(pdu)
	return d.check(sig)
}

// listMIC returns the SPNEGO mechListMIC. It uses up a sequence number but leaves the RC4 state
// unchanged, [MS-SPNG] 3.2.5.1.
func (c *ntlmContext) listMIC(list []byte) []byte {
	saved := *c.send.cipher
	mic := c.Sign(nil, list, 0, 0)
	*c.send.cipher = saved
	return mic
}

func (c *ntlmContext) checkListMIC(list, mic []byte) error {
	saved := *c.receive.cipher
	err := c.Verify(list, 0, 0, mic)
	*c.receive.cipher = saved
	return err
}

// listMICDue reports whether a mechListMIC is required. It is if the client sent an NTLM MIC,
// [MS-SPNG] <8>.
func (c *ntlmContext) listMICDue() bool { return c.mic }
