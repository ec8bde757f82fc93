package auth

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"
)

// NTLMHandover checks one NTLM logon for a helper program that has its own acceptor but cannot ask
// a domain, such as smbd. The client logs on here. The helper then sees a logon of one of its own
// accounts with the same session key. So it can check the client's mechListMIC and signatures.
//
// Tokens may be bare or within SPNEGO. An NTLMHandover is not safe for concurrent use.
type NTLMHandover struct {
	acceptor  *ntlmAcceptor
	authority *watchedAuthority
	helper    []byte // the helper's CHALLENGE_MESSAGE
}

// watchedAuthority notes whether an Authority has failed to decide.
type watchedAuthority struct {
	Authority
	undecided bool
}

func (w *watchedAuthority) Logon(l *NetworkLogon) (*Identity, [16]byte, error) {
	id, key, err := w.Authority.Logon(l)
	_, refused := errors.AsType[Reason](err)
	w.undecided = err != nil && !refused
	return id, key, err
}

// NewNTLMHandover begins a handover with the client's token, which the helper must get too.
//
// It returns nil if the helper should check the logon by itself. That is so if m has no domain, if
// the token is not a valid NEGOTIATE_MESSAGE, and if the client does not offer to choose the session
// key. Without that key exchange, the key would depend on the password of the helper's account.
func NewNTLMHandover(m *NTLM, token []byte) *NTLMHandover {
	negotiate := ntlmMessageIn(token, typeNegotiate)
	if flags, err := parseNegotiate(negotiate); err != nil || !exchangesKey(flags) {
		return nil
	}
	mech := *m.current()
	if mech.Authority == nil {
		return nil
	}
	h := &NTLMHandover{acceptor: &ntlmAcceptor{mech: &mech}, authority: &watchedAuthority{Authority: mech.Authority}}
	mech.Authority, mech.AllowAnonymous = h.authority, false
	if _, _, err := h.acceptor.Accept(negotiate); err != nil {
		return nil
	}
	return h
}

// Challenge returns the token that the client gets in place of the helper's challenge. It has the
// names of the machine account, which a domain controller requires. Challenge returns nil if the
// token is not the helper's first challenge.
func (h *NTLMHandover) Challenge(token []byte) []byte {
	theirs := ntlmMessageIn(token, typeChallenge)
	if theirs == nil || h.helper != nil {
		return nil
	}
	ours, err := withNTLMMessage(token, h.acceptor.challengeMsg)
	if err != nil {
		return nil
	}
	h.helper = slices.Clone(theirs)
	return ours
}

// Awaits reports whether a token is a client's answer to Challenge.
func (h *NTLMHandover) Awaits(token []byte) bool {
	return h.helper != nil && ntlmMessageIn(token, typeAuthenticate) != nil
}

// Unanswered reports whether Accept has asked the domain and got no decision. Unlike
// LogonError.Undecided, that does not depend on whether the name belongs to a local account. So the
// client may learn it.
func (h *NTLMHandover) Unanswered() bool { return h.authority.undecided }

// Accept checks the token for which Awaits is true, by the rules of the mechanism. It calls account
// with the client's identity, and returns the token that logs on to the helper as the result.
//
// If Accept refuses the logon, it calls account with nil. It then returns an error like those of
// Acceptor.Accept, and a token with a wrong password, so that the helper sends the refusal.
func (h *NTLMHandover) Accept(token []byte, account func(*Identity) *Account) (forHelper []byte, err error) {
	a := h.acceptor
	negotiate, flags := a.negotiateMsg, a.flags // the acceptor forgets the message
	_, _, refusal := a.Accept(ntlmMessageIn(token, typeAuthenticate))
	client := a.ctx
	if refusal == nil && !exchangesKey(client.flags) {
		refusal = &LogonError{User: client.id.User, Domain: client.id.Domain, Reason: "the client has withdrawn its offer of a key exchange"}
	}
	var as Account
	if refusal == nil {
		as = *account(client.Identity())
	} else {
		as, client = Account{Name: account(nil).Name}, &ntlmContext{flags: flags}
		rand.Read(as.NTHash[:])
	}
	message, err := h.logOnAs(&as, negotiate, client)
	if err == nil {
		forHelper, err = withNTLMMessage(token, message)
	}
	if refusal != nil {
		err = refusal
	}
	return forHelper, err
}

// logOnAs answers the helper's challenge with the flags and the session key of a client's context.
// The answer has a MIC only if the client's had one, because the helper then demands a mechListMIC.
func (h *NTLMHandover) logOnAs(as *Account, negotiate []byte, client *ntlmContext) ([]byte, error) {
	challenge, err := parseChallenge(h.helper)
	if err != nil {
		return nil, err
	}
	stamp, info := filetime(time.Now()), challenge.info
	if client.mic {
		if stamp, info, err = clientInfo(info); err != nil {
			return nil, err
		}
	}
	var nonce [8]byte
	rand.Read(nonce[:])
	user := utf16le(as.Name)
	nt, base := ntlmv2Response(as.NTHash, user, nil, challenge.challenge, nonce, stamp, info)
	key := rc4Key(base, client.sessionKey)
	message := (&authenticate{lm: make([]byte, 24), nt: nt, user: user, key: key[:], flags: client.flags}).marshal()
	if client.mic {
		mic := handshakeMIC(client.sessionKey, negotiate, h.helper, message)
		copy(message[micOffset:], mic[:])
	}
	return message, nil
}

// ntlmMessageIn returns the part of a token that is an NTLM message of a type, or nil.
func ntlmMessageIn(token []byte, kind uint32) []byte {
	message := mechanismToken(token)
	if !bytes.HasPrefix(message, binary.LittleEndian.AppendUint32([]byte(ntlmSignature), kind)) {
		return nil
	}
	return message
}

// withNTLMMessage returns a token that has another NTLM message. The token must not be the first.
func withNTLMMessage(token, message []byte) ([]byte, error) {
	if bytes.HasPrefix(token, []byte(ntlmSignature)) {
		return message, nil
	}
	resp, err := parseResp(token)
	if err != nil {
		return nil, fmt.Errorf("replace an NTLM message: %w", err)
	}
	resp.token = message
	return resp.marshal()
}
