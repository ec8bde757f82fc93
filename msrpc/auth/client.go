package auth

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"time"
)

type ntlmInitiator struct {
	user, domain []byte // UTF-16
	hash         [16]byte
	id           Identity
	datagramKey  *[16]byte // the session key in datagram mode, which is chosen before the challenge

	state        ntlmState
	negotiateMsg []byte
	ctx          *ntlmContext
}

// NewNTLMClient creates an initiator for auth type TypeNTLM that requests signing and sealing. It
// is anonymous if user and password are empty. It is meant for tests and tools: it does not
// authenticate the server.
func NewNTLMClient(user, domain, password string) Initiator {
	return newNTLMInitiator(user, domain, password)
}

func newNTLMInitiator(user, domain, password string) *ntlmInitiator {
	return &ntlmInitiator{
		user: utf16le(user), domain: utf16le(domain), hash: ntHash(password),
		id: Identity{User: user, Domain: domain, Anonymous: user == "" && password == ""},
	}
}

func (c *ntlmInitiator) Context() Context {
	if c.ctx == nil {
		return nil
	}
	return c.ctx
}

const clientFlags = flagUnicode | flagTarget | flagSign | flagSeal | flagNTLM | flagAlwaysSign |
	flagExtended | flagVersion | flag128 | flagKeyExchange | flag56

func (c *ntlmInitiator) Init(token []byte) (reply []byte, done bool, err error) {
	switch c.state {
	case ntlmStart:
		reply = binary.LittleEndian.AppendUint32([]byte(ntlmSignature), typeNegotiate)
		reply = binary.LittleEndian.AppendUint32(reply, clientFlags)
		reply = append(reply, make([]byte, 16)...) // no domain, no workstation
		reply = appendVersion(reply, clientFlags)
		c.negotiateMsg = reply
		c.state = ntlmChallenged
		return reply, false, nil
	case ntlmChallenged:
		reply, err = c.answer(token)
		c.state = ntlmDone
	case ntlmDone, ntlmDead:
		err = fmt.Errorf("%w: NTLM handshake has already ended", ErrToken)
	}
	if err != nil {
		c.state, c.ctx = ntlmDead, nil
		return nil, false, err
	}
	return reply, true, nil
}

// answer builds the AUTHENTICATE_MESSAGE, [MS-NLMP] 3.1.5.1.2.
func (c *ntlmInitiator) answer(token []byte) ([]byte, error) {
	ch, err := parseChallenge(token)
	if err != nil {
		return nil, err
	}
	if !strong(ch.flags) || ch.flags&flagUnicode == 0 {
		return nil, fmt.Errorf("%w: server lacks 128-bit extended session security", ErrToken)
	}
	flags := clientFlags&ch.flags | ch.flags&flagTargetInfo
	if c.datagramKey != nil {
		flags |= flagDatagram
	}
	msg := &authenticate{flags: flags, user: c.user, domain: c.domain}
	var base, sessionKey [16]byte
	if c.id.Anonymous {
		msg.lm = []byte{0}
	} else {
		var clientChallenge [8]byte
		rand.Read(clientChallenge[:])
		stamp, info, infoErr := clientInfo(ch.info)
		if infoErr != nil {
			return nil, infoErr
		}
		msg.lm = make([]byte, 24)
		msg.nt, base = ntlmv2Response(c.hash, c.user, c.domain, ch.challenge, clientChallenge, stamp, info)
	}
	sessionKey = base
	if flags&flagKeyExchange != 0 {
		rand.Read(sessionKey[:])
		if c.datagramKey != nil {
			sessionKey = *c.datagramKey
		}
		key := rc4Key(base, sessionKey)
		msg.key = key[:]
	}
	out := msg.marshal()
	if !c.id.Anonymous {
		mic := handshakeMIC(sessionKey, c.negotiateMsg, token, out)
		copy(out[micOffset:], mic[:])
	}
	c.ctx = newNTLMContext(c.id, flags, sessionKey, true, !c.id.Anonymous)
	return out, nil
}

// clientInfo returns the timestamp to use, and the server's AV pairs with the MIC flag added.
func clientInfo(list []byte) (stamp uint64, out []byte, err error) {
	v, err := avPair(list, avTimestamp)
	if err != nil {
		return 0, nil, err
	}
	stamp = filetime(time.Now())
	if len(v) == 8 {
		stamp = binary.LittleEndian.Uint64(v)
	}
	for b := list; binary.LittleEndian.Uint16(b) != avEnd; {
		n := 4 + int(binary.LittleEndian.Uint16(b[2:]))
		if binary.LittleEndian.Uint16(b) != avFlags {
			out = append(out, b[:n]...)
		}
		b = b[n:]
	}
	out = appendAV(out, avFlags, binary.LittleEndian.AppendUint32(nil, avFlagMIC))
	return stamp, appendAV(out, avEnd, nil), nil
}

// ntlmv2Response returns the NT response and SessionBaseKey of ComputeResponse, [MS-NLMP] 3.3.2.
func ntlmv2Response(hash [16]byte, user, domain []byte, server, client [8]byte, stamp uint64, info []byte) ([]byte, [16]byte) {
	temp := append(make([]byte, 0, clientChallengeHeader+len(info)+4), 1, 1, 0, 0, 0, 0, 0, 0)
	temp = binary.LittleEndian.AppendUint64(temp, stamp)
	temp = append(temp, client[:]...)
	temp = append(temp, 0, 0, 0, 0)
	temp = append(temp, info...)
	temp = append(temp, 0, 0, 0, 0)
	key := ntowfv2(hash, user, domain)
	proof := ntProof(key, server, temp)
	return append(proof[:], temp...), hmacMD5(key[:], proof[:])
}
