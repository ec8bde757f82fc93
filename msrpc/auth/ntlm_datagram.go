package auth

import (
	"crypto/md5"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// NTLM in datagram mode ([MS-NLMP] 3.1.5.2, 3.2.5.2) has no NEGOTIATE message. The client chooses
// the session key and protects its first request with it. The server then sends a CHALLENGE with
// all its options, and the flags of the client's AUTHENTICATE select among them.

const (
	flagDatagram uint32 = 1 << 6
	flagLMKey    uint32 = 1 << 7

	// The challenge offers flagLMKey although it is always refused. A client with the default
	// settings of Windows XP then answers, so that the log can say what to change.
	datagramFlags = flagUnicode | flagSign | flagSeal | flagDatagram | flagLMKey | flagNTLM | flagAlwaysSign |
		flagExtended | flagTargetInfo | flag128 | flagKeyExchange | flag56
)

// DatagramSignatureSize is the size in bytes of a signature of a DatagramContext.
const DatagramSignatureSize = ntlmSignatureSize

// datagramAdvice names the settings that make Windows use NTLMv2 on datagrams. They cannot be
// negotiated.
const datagramAdvice = `on the client, set LmCompatibilityLevel to 3 in HKLM\SYSTEM\CurrentControlSet\Control\Lsa, ` +
	`and NtlmMinClientSec to 0x20080030 in its subkey MSV1_0`

// DatagramAcceptor is the server's side of one logon in datagram mode. It refuses anonymous clients.
// It is not safe for concurrent use.
type DatagramAcceptor struct{ inner ntlmAcceptor }

// NewDatagramAcceptor starts a logon for LevelIntegrity or LevelPrivacy.
func (m *NTLM) NewDatagramAcceptor(level Level) *DatagramAcceptor {
	a := ntlmAcceptor{mech: m, level: level, state: ntlmChallenged, flags: datagramFlags}
	rand.Read(a.challenge[:])
	// The challenge goes to an address that may be forged, so it has only the required names.
	info := appendAV(nil, avNetBIOSDom, utf16le(m.domain))
	info = appendAV(info, avNetBIOSName, m.targetName)
	info = appendAV(info, avTimestamp, binary.LittleEndian.AppendUint64(nil, filetime(time.Now())))
	a.challengeMsg = appendChallenge(nil, a.flags, a.challenge, nil, appendAV(info, avEnd, nil))
	return &DatagramAcceptor{a}
}

// Challenge returns the CHALLENGE message. It is valid until Accept is called.
func (a *DatagramAcceptor) Challenge() []byte { return a.inner.challengeMsg }

// Accept checks the client's AUTHENTICATE message. Its errors are those of Acceptor.Accept.
func (a *DatagramAcceptor) Accept(token []byte) (*DatagramContext, error) {
	if _, _, err := a.inner.Accept(token); err != nil {
		if e, ok := errors.AsType[*LogonError](err); ok && (e.Reason == ReasonWeak || e.Reason == ReasonNTLMv1) {
			err = fmt.Errorf("%w: %s", err, datagramAdvice)
		}
		return nil, err
	}
	c := a.inner.ctx
	switch {
	case c.id.Anonymous:
		return nil, &LogonError{Reason: ReasonAnonymous}
	case !c.Allows(a.inner.level):
		return nil, &LogonError{User: c.id.User, Domain: c.id.Domain, Reason: ReasonLevel}
	}
	return newDatagramContext(c.id, c.sessionKey, c.flags&flagKeyExchange != 0, false), nil
}

// DatagramInitiator is the client's side of a DatagramAcceptor. Like NewNTLMClient, it is meant for
// tests and tools.
type DatagramInitiator struct {
	inner ntlmInitiator
	ctx   *DatagramContext
}

// NewDatagramClient creates an initiator with a new session key.
func NewDatagramClient(user, domain, password string) *DatagramInitiator {
	c := &DatagramInitiator{inner: *newNTLMInitiator(user, domain, password)}
	c.inner.datagramKey = new([16]byte)
	rand.Read(c.inner.datagramKey[:])
	c.ctx = newDatagramContext(c.inner.id, *c.inner.datagramKey, true, true)
	return c
}

// Context returns the context, which is usable before the first challenge.
func (c *DatagramInitiator) Context() *DatagramContext { return c.ctx }

// Answer returns the AUTHENTICATE message for a challenge. It may be called for any number of
// challenges, also while the context is in use.
func (c *DatagramInitiator) Answer(challenge []byte) ([]byte, error) {
	once := c.inner
	return once.answer(challenge)
}

// DatagramContext protects messages that may be lost, repeated or reordered. Each message has its
// own RC4 key, which depends on a sequence number that the caller chooses ([MS-NLMP] 3.4). Messages
// that are sealed with the same number share a key stream. One goroutine may send while another
// receives.
type DatagramContext struct {
	id            Identity
	send, receive datagramKeys
}

// datagramKeys holds the keys of one direction.
type datagramKeys struct {
	direction      // computes the checksum; its cipher is not used
	encrypt   bool // the checksum is encrypted
	sealKey   [16]byte
	stream    rc4State
}

func newDatagramContext(id Identity, sessionKey [16]byte, keyExchange, client bool) *DatagramContext {
	c := &DatagramContext{id: id}
	toServer, toClient := &c.receive, &c.send
	if client {
		toServer, toClient = toClient, toServer
	}
	*toServer = datagramKeys{direction: direction{mac: signer(sessionKey, clientSignMagic)}, encrypt: keyExchange, sealKey: md5Key(sessionKey[:], clientSealMagic)}
	*toClient = datagramKeys{direction: direction{mac: signer(sessionKey, serverSignMagic)}, encrypt: keyExchange, sealKey: md5Key(sessionKey[:], serverSealMagic)}
	return c
}

// restart sets up the cipher for the message with the given number.
func (k *datagramKeys) restart(number uint32) {
	var b [20]byte
	copy(b[:], k.sealKey[:])
	binary.LittleEndian.PutUint32(b[16:], number)
	key := md5.Sum(b[:])
	k.seq = number
	k.stream.reset(&key)
}

// finish appends the signature made of the checksum.
func (k *datagramKeys) finish(sig []byte) []byte {
	if k.encrypt {
		k.stream.apply(k.buf[:8])
	}
	return k.signature(sig)
}

// Identity describes the peer.
func (c *DatagramContext) Identity() *Identity { return &c.id }

// Protect appends the signature of msg to sig. With seal it also encrypts msg in place.
func (c *DatagramContext) Protect(sig, msg []byte, number uint32, seal bool) []byte {
	k := &c.send
	k.restart(number)
	k.checksum(msg)
	if seal {
		k.stream.apply(msg)
	}
	return k.finish(sig)
}

// Unprotect checks the signature of msg and returns the sequence number in it. If sealed is set, it
// decrypts msg in place. If the signature does not match, it returns false and leaves msg
// unchanged, and the context stays usable.
func (c *DatagramContext) Unprotect(msg, sig []byte, sealed bool) (number uint32, ok bool) {
	if len(sig) != DatagramSignatureSize {
		return 0, false
	}
	k := &c.receive
	number = binary.LittleEndian.Uint32(sig[12:])
	k.restart(number)
	if sealed {
		k.stream.apply(msg)
	}
	k.checksum(msg)
	var expected [DatagramSignatureSize]byte
	ok = subtle.ConstantTimeCompare(k.finish(expected[:0]), sig) == 1
	if sealed && !ok {
		k.restart(number)
		k.stream.apply(msg)
	}
	return number, ok
}
