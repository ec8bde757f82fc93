package auth

import (
	"crypto/aes"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
)

// Kerberos as RFC 4121 has it, without DCE style: the handshake ends with the server's token, the
// tokens have a GSS header, and a wrap token contains its data.

// apMutualRequired is the bit of ap-options by which a client asks for an AP-REP, RFC 4120 5.5.1.
const apMutualRequired = 2

// checkStyle returns an error unless the authenticator suits the acceptor's protocol. flags are
// those of its checksum.
func (a *krbAcceptor) checkStyle(r *apRequest, auth *authenticator, flags uint32) error {
	switch dce := flags&gssDCEStyle != 0; {
	case a.messages == nil && !dce:
		return errors.New("the client does not use the DCE style that RPC requires")
	case a.messages == nil:
		return nil
	case dce:
		return errors.New("the client uses DCE style, which is only for RPC")
	case !a.messages.bound(auth.checksum[4:gssFlagsStart]):
		return ReasonChannel
	case a.messages.Seal && !hasBit(r.options, apMutualRequired):
		// Without the server's subkey, recorded messages could be replayed to another node.
		return errors.New("the client does not ask for mutual authentication, which sealed messages need")
	}
	return nil
}

// gssReply returns the server's token, given the AP-REP. A client that has not asked for an AP-REP
// gets none. It then lacks the server's subkey, so its context protects no messages.
func (a *krbAcceptor) gssReply(r *apRequest, apRep []byte) ([]byte, error) {
	if !hasBit(r.options, apMutualRequired) {
		a.ctx.flags = 0
		return nil, nil
	}
	return addGSSHeader(2, apRep)
}

// addGSSHeader frames a Kerberos message, RFC 4121 4.1. kind is 1 for an AP-REQ and 2 for an AP-REP.
func addGSSHeader(kind byte, message []byte) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(tagGSS, func(b *cryptobyte.Builder) {
		addOID(b, []byte(oidKrb5))
		b.AddBytes([]byte{kind, 0})
		b.AddBytes(message)
	})
	return b.Bytes()
}

// cfxSealer makes and checks the wrap tokens of RFC 4121 4.2.6.2. Like Windows, it sends no filler
// and rotates the trailer to the front, so that the encrypted data comes last and keeps its length.
type cfxSealer struct{ send, receive *cfxDirection }

func (s cfxSealer) Wrap(msg []byte) []byte {
	d := s.send
	d.begin([2]byte{5, 4}, d.flags|cfxSealed, 0, 0)
	rand.Read(d.random[:])
	d.sealMAC(d.random[:], nil, msg, nil, d.header[:])
	n := aes.BlockSize + len(msg)
	text := make([]byte, 0, n+cfxHeader+aes.BlockSize)
	text = append(append(append(text, d.random[:]...), msg...), d.header[:]...)
	text = encryptCTS(d.encrypter, d.zero[:], text)
	copy(msg, text[aes.BlockSize:n])
	binary.BigEndian.PutUint16(d.header[6:], cfxRRC)
	d.seq++
	return slices.Concat(d.header[:], text[n:], d.mac[:cfxMAC], text[:aes.BlockSize])
}

// Unwrap accepts any filler and rotation, and any split of the token after its first 16 bytes.
func (s cfxSealer) Unwrap(header, data []byte) ([]byte, error) {
	d := s.receive
	bad := func() error { return fmt.Errorf("%w: message %d", ErrSignature, d.seq) }
	if len(header) < cfxHeader {
		return nil, bad()
	}
	ec, rrc := binary.BigEndian.Uint16(header[4:]), binary.BigEndian.Uint16(header[6:])
	d.begin([2]byte{5, 4}, d.flags|cfxSealed, ec, rrc)
	rotated := slices.Concat(header[cfxHeader:], data)
	if len(rotated) < aes.BlockSize+int(ec)+cfxRRC || subtle.ConstantTimeCompare(header[:cfxHeader], d.header[:]) != 1 {
		return nil, bad()
	}
	turn := int(rrc) % len(rotated)
	text := make([]byte, 0, len(rotated)+aes.BlockSize)
	text = append(append(text, rotated[turn:]...), rotated[:turn]...)
	end := len(text) - cfxMAC
	mac := [cfxMAC]byte(text[end:]) // a copy, because decryption overwrites it
	text = decryptCTS(d.block, d.decrypter, d.zero[:], &d.swap, text[:end])
	d.sealMAC(nil, nil, text, nil, nil)
	binary.BigEndian.PutUint16(d.header[6:], 0)
	end -= cfxHeader
	if subtle.ConstantTimeCompare(mac[:], d.mac[:cfxMAC])&subtle.ConstantTimeCompare(text[end:], d.header[:]) != 1 {
		return nil, bad()
	}
	d.seq++
	return text[aes.BlockSize : end-int(ec)], nil
}
