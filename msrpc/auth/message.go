package auth

import (
	"crypto/md5"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
)

// MessageOptions configures a handshake for a protocol that exchanges whole messages, such as HTTP.
type MessageOptions struct {
	// Seal refuses clients with which messages cannot be sealed.
	Seal bool
	// Channel, unless it is nil, is the application data of the channel bindings that the client
	// must have used (RFC 5929). Without sealing, only these tie a logon to its connection.
	Channel []byte
}

// ReasonChannel is the reason for refusing a logon that was made for another connection.
const ReasonChannel Reason = "the logon is not bound to this TLS connection: the client sends no channel bindings, or a proxy ends TLS"

// NewMessageAcceptor creates an acceptor for a protocol other than RPC. Its Kerberos handshake is
// that of RFC 4121, not DCE style. Pass its Context to NewSealer to protect messages.
func NewMessageAcceptor(m Mechanism, o MessageOptions) Acceptor {
	level := LevelConnect
	if o.Seal {
		level = LevelPrivacy
	}
	a := NewAcceptor(m, level)
	if inner, ok := a.(interface{ useMessages(*MessageOptions) }); ok {
		inner.useMessages(&o)
	}
	return a
}

func (a *ntlmAcceptor) useMessages(o *MessageOptions)   { a.messages = o }
func (a *krbAcceptor) useMessages(o *MessageOptions)    { a.messages = o }
func (a *spnegoAcceptor) useMessages(o *MessageOptions) { a.messages = o }

// channelHash returns the hash of channel bindings without addresses, RFC 4121 4.1.1.2. NTLM uses
// the same hash.
func channelHash(channel []byte) [md5.Size]byte {
	const addresses = 16 // two types and two lengths, all zero
	b := binary.LittleEndian.AppendUint32(make([]byte, addresses), uint32(len(channel)))
	return md5.Sum(append(b, channel...))
}

// bound reports whether the hash that a client sent satisfies o, which may be nil.
func (o *MessageOptions) bound(hash []byte) bool {
	if o == nil || o.Channel == nil {
		return true
	}
	want := channelHash(o.Channel)
	return subtle.ConstantTimeCompare(want[:], hash) == 1
}

// Sealer encrypts and signs whole messages, as GSS_Wrap does. Messages must be processed in wire
// order. It is not safe for concurrent use.
type Sealer interface {
	// Wrap encrypts msg in place and returns the header that precedes it on the wire.
	Wrap(msg []byte) (header []byte)
	// Unwrap checks a message and returns its plain text. It may overwrite data. An error wraps
	// ErrSignature and ends the connection.
	Unwrap(header, data []byte) ([]byte, error)
}

// NewSealer returns the Sealer of an established context, which must not protect PDUs as well.
func NewSealer(ctx Context) (Sealer, error) {
	if !ctx.Allows(LevelPrivacy) {
		return nil, ReasonLevel
	}
	switch c := ctx.(type) {
	case *ntlmContext:
		return ntlmSealer{c}, nil
	case *krbContext:
		send, sendAES := c.send.(*cfxDirection)
		receive, receiveAES := c.receive.(*cfxDirection)
		if !sendAES || !receiveAES {
			return nil, errors.New("messages cannot be sealed with an rc4-hmac session key: use AES keys or TLS")
		}
		return cfxSealer{send, receive}, nil
	}
	return nil, fmt.Errorf("a %T cannot seal messages", ctx)
}

// ntlmSealer seals messages as in [MS-NLMP] 3.4.3. The header is the signature.
type ntlmSealer struct{ c *ntlmContext }

func (s ntlmSealer) Wrap(msg []byte) []byte { return s.c.Seal(nil, msg, 0, len(msg)) }

func (s ntlmSealer) Unwrap(header, data []byte) ([]byte, error) {
	if err := s.c.Unseal(data, 0, len(data), header); err != nil {
		return nil, err
	}
	return data, nil
}

// CheckPassword logs a user on with a password in clear text, as HTTP's Basic scheme sends it. It
// runs both sides of an NTLM handshake, so the same accounts and rules apply, including those of
// the domain. Errors are those of Acceptor.Accept.
func CheckPassword(ntlm Mechanism, user, domain, password string) (*Identity, error) {
	if user == "" {
		return nil, &LogonError{Reason: ReasonAnonymous}
	}
	if len(user) > maxName || len(domain) > maxName {
		return nil, &LogonError{User: clip(user), Domain: clip(domain), Reason: ReasonUnknownUser}
	}
	client, server := NewNTLMClient(user, domain, password), NewAcceptor(ntlm, LevelPrivacy)
	var token []byte
	for done := false; !done; {
		sent, _, err := client.Init(token)
		if err != nil {
			return nil, err
		}
		if token, done, err = server.Accept(sent); err != nil {
			return nil, err
		}
	}
	return server.Context().Identity(), nil
}
