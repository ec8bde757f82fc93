package auth

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Target holds the server's names for the NTLM challenge ([MS-NLMP] 2.2.2.1).
type Target struct {
	NetBIOSName   string // required: Windows clients refuse to sign without it
	NetBIOSDomain string // defaults to NetBIOSName, as on a standalone machine
	// Omitted from the challenge when empty.
	DNSDomain, DNSName string
}

// NTLM is the NTLMv2 mechanism: it refuses NTLMv1 and LM responses, keys of less than 128 bits and
// session security that is not extended. An anonymous client may lack both, but its context then
// protects no PDUs. NTLM is safe for concurrent use once set up.
type NTLM struct {
	// AllowAnonymous accepts clients without a user name, as Identity.Anonymous. Set it before use.
	AllowAnonymous bool
	// AllowUnsealedAnonymous is like AllowAnonymous, but only for acceptors that NewAcceptor creates
	// for a level below LevelPrivacy.
	AllowUnsealedAnonymous bool
	// Authority, if set, checks logons that match no local account and password. Set it before use.
	Authority Authority
	// Successor, if set, may return a mechanism that handles a new handshake instead of this one.
	// It lets a running server join a domain, which changes its names. Set it before use.
	Successor func() *NTLM

	users      Directory
	domain     string   // NetBIOS name
	targetName []byte   // UTF-16
	targetInfo []byte   // AV pairs, without timestamp and terminator
	dummy      [16]byte // random hash used for unknown users
}

// NewNTLM creates the mechanism of auth type TypeNTLM.
func NewNTLM(users Directory, target Target) *NTLM {
	if target.NetBIOSDomain == "" {
		target.NetBIOSDomain = target.NetBIOSName
	}
	m := &NTLM{users: users, domain: target.NetBIOSDomain, targetName: utf16le(target.NetBIOSName)}
	m.targetInfo = appendAV(m.targetInfo, avNetBIOSDom, utf16le(target.NetBIOSDomain))
	m.targetInfo = appendAV(m.targetInfo, avNetBIOSName, m.targetName)
	if target.DNSDomain != "" {
		m.targetInfo = appendAV(m.targetInfo, avDNSDomain, utf16le(target.DNSDomain))
	}
	if target.DNSName != "" {
		m.targetInfo = appendAV(m.targetInfo, avDNSName, utf16le(target.DNSName))
	}
	rand.Read(m.dummy[:])
	return m
}

// New creates an acceptor of raw NTLMSSP tokens.
func (m *NTLM) New() Acceptor { return &ntlmAcceptor{mech: m.current()} }

// current returns the mechanism that handles a new handshake: m or its successor.
func (m *NTLM) current() *NTLM {
	if m.Successor != nil {
		if other := m.Successor(); other != nil {
			return other.current()
		}
	}
	return m
}

func (m *NTLM) oids() []string { return []string{oidNTLM} }

func (m *NTLM) available() bool { return true }

type ntlmState int

const (
	ntlmStart ntlmState = iota
	ntlmChallenged
	ntlmDone
	ntlmDead
)

type ntlmAcceptor struct {
	mech      *NTLM
	level     Level           // required level; 0 for any
	messages  *MessageOptions // nil for RPC
	state     ntlmState
	flags     uint32 // those of the challenge
	challenge [8]byte
	// The first two messages, for the MIC.
	negotiateMsg, challengeMsg []byte
	ctx                        *ntlmContext
}

func (a *ntlmAcceptor) demand(level Level) { a.level = level }

func (a *ntlmAcceptor) Context() Context {
	if a.ctx == nil {
		return nil
	}
	return a.ctx
}

func (a *ntlmAcceptor) Accept(token []byte) (reply []byte, done bool, err error) {
	switch a.state {
	case ntlmStart:
		reply, err = a.negotiate(token)
		a.state = ntlmChallenged
	case ntlmChallenged:
		err = a.authenticate(token)
		a.state = ntlmDone
		a.negotiateMsg, a.challengeMsg = nil, nil
	case ntlmDone, ntlmDead:
		err = fmt.Errorf("%w: NTLM handshake has already ended", ErrToken)
	}
	if err != nil {
		a.state, a.ctx = ntlmDead, nil
		return nil, false, err
	}
	return reply, a.state == ntlmDone, nil
}

// negotiate answers a NEGOTIATE_MESSAGE, [MS-NLMP] 3.2.5.1.1.
func (a *ntlmAcceptor) negotiate(token []byte) ([]byte, error) {
	flags, err := parseNegotiate(token)
	if err != nil {
		return nil, err
	}
	if a.messages != nil {
		flags |= flagUnicode // some HTTP clients offer only OEM, but follow the challenge
	}
	if flags&flagUnicode == 0 || !strong(flags) {
		return nil, &LogonError{Reason: ReasonWeak}
	}
	const wanted = flagUnicode | flagSign | flagSeal | flagExtended | flagVersion | flag128 | flag56 | flagKeyExchange
	a.flags = flags&wanted | flagTarget | flagNTLM | flagAlwaysSign | flagTargetServer | flagTargetInfo
	rand.Read(a.challenge[:])
	a.negotiateMsg = append(a.negotiateMsg, token...)
	m := a.mech
	info := make([]byte, 0, len(m.targetInfo)+16)
	info = append(info, m.targetInfo...)
	info = appendAV(info, avTimestamp, binary.LittleEndian.AppendUint64(nil, filetime(time.Now())))
	info = appendAV(info, avEnd, nil)
	size := challengeHeader + len(m.targetName) + len(info)
	a.challengeMsg = appendChallenge(make([]byte, 0, size), a.flags, a.challenge, m.targetName, info)
	return a.challengeMsg, nil
}

// strong reports whether flags include extended session security and, if they request signing or
// sealing, 128-bit keys.
func strong(flags uint32) bool {
	return flags&flagExtended != 0 && (flags&(flagSign|flagSeal) == 0 || flags&flag128 != 0)
}

// exchangesKey reports whether the client chooses the session key, [MS-NLMP] 3.2.5.1.2.
func exchangesKey(flags uint32) bool {
	return flags&flagKeyExchange != 0 && flags&(flagSign|flagSeal) != 0
}

// authenticate checks an AUTHENTICATE_MESSAGE, [MS-NLMP] 3.2.5.1.2.
func (a *ntlmAcceptor) authenticate(token []byte) error {
	msg, err := parseAuthenticate(token)
	if err != nil {
		return err
	}
	id := Identity{User: utf16String(msg.user), Domain: utf16String(msg.domain)}
	workstation := utf16String(msg.workstation)
	refuse := func(reason Reason) error {
		return &LogonError{User: id.User, Domain: id.Domain, Workstation: workstation, Reason: reason}
	}
	// Run all checks that do not need the password first, so that their result cannot reveal
	// whether the password was right.
	flags := a.flags & msg.flags
	if msg.anonymous() && !strong(flags) { // as Samba's clients do; weak keys must not protect PDUs
		flags &^= flagSign | flagSeal
	}
	switch {
	case msg.anonymous() && !a.allowsAnonymous():
		return refuse(ReasonAnonymous)
	case !msg.anonymous() && !strong(flags):
		return refuse(ReasonWeak)
	case a.level == LevelPrivacy && !reaches(flags, a.level):
		return refuse(ReasonLevel)
	case exchangesKey(flags) && len(msg.key) != 16:
		return fmt.Errorf("%w: NTLM session key of %d bytes", ErrToken, len(msg.key))
	}
	var base [16]byte // SessionBaseKey
	var mic bool
	if msg.anonymous() {
		id = Identity{SID: SIDAnonymous, Groups: []string{SIDNetwork}, Anonymous: true}
	} else {
		if len(msg.nt) <= 24 {
			return refuse(ReasonNTLMv1)
		}
		mic, err = parseResponse(msg.nt)
		if err != nil {
			return err
		}
		// parseResponse has checked the list.
		if channel, _ := avPair(msg.nt[16+clientChallengeHeader:], avChannel); !a.messages.bound(channel) {
			return refuse(ReasonChannel)
		}
		known, key, err := a.logon(&id, workstation, msg)
		if err != nil {
			reason := Reason(err.Error())
			decided := errors.As(err, &reason)
			return &LogonError{User: id.User, Domain: id.Domain, Workstation: workstation, Reason: reason, Undecided: !decided}
		}
		base, id.SID, id.Ended = key, known.SID, known.Ended
		id.ClientVersion = clientVersion(token, msg.flags)
		id.Groups = append([]string{SIDEveryone, SIDNetwork, SIDAuthenticatedUsers}, known.Groups...)
	}
	sessionKey := base
	if exchangesKey(flags) {
		sessionKey = rc4Key(base, [16]byte(msg.key))
	}
	if mic && !a.micMatches(sessionKey, token) {
		return refuse(ReasonMIC)
	}
	a.ctx = newNTLMContext(id, flags, sessionKey, false, mic)
	return nil
}

func (a *ntlmAcceptor) allowsAnonymous() bool {
	if a.messages != nil {
		return false
	}
	return a.mech.AllowAnonymous || a.mech.AllowUnsealedAnonymous && a.level != 0 && a.level < LevelPrivacy
}

// parseResponse checks the structure of an NTLMv2_RESPONSE and reports whether it announces a MIC.
func parseResponse(nt []byte) (mic bool, err error) {
	if len(nt) < ntResponseMin || nt[16] != 1 || nt[17] != 1 {
		return false, fmt.Errorf("%w: not an NTLMv2 response", ErrToken)
	}
	bits, err := avFlagBits(nt[16+clientChallengeHeader:])
	return bits&avFlagMIC != 0, err
}

func (a *ntlmAcceptor) micMatches(sessionKey [16]byte, token []byte) bool {
	if len(token) < authenticateHeader {
		return false
	}
	mic := handshakeMIC(sessionKey, a.negotiateMsg, a.challengeMsg, token)
	return subtle.ConstantTimeCompare(mic[:], token[micOffset:authenticateHeader]) == 1
}

// logon authenticates the client and returns its identity and SessionBaseKey. The error is a
// Reason, unless no decision could be made.
//
// Local accounts are tried first, whatever domain the client names, because many clients name their
// own. This needs the local password, so an account of the same name elsewhere gains nothing. A
// wrong password for a local account is forwarded to the domain only if the client names the
// domain. Otherwise a script with an old password would lock out the domain account of the same
// name.
func (a *ntlmAcceptor) logon(id *Identity, workstation string, msg *authenticate) (*Identity, [16]byte, error) {
	account, key, reason := a.local(id, msg)
	if reason == "" {
		return &Identity{SID: account.SID, Groups: account.Groups, Ended: a.mech.changed(account, id.User, id.Domain)}, key, nil
	}
	domain := a.mech.Authority
	ours := strings.EqualFold(id.Domain, a.mech.domain)
	here := id.Domain == "." || strings.EqualFold(id.Domain, utf16String(a.mech.targetName))
	switch {
	case reason == ReasonDisabled, here:
		return nil, key, reason
	case domain == nil:
		if reason == ReasonUnknownUser && id.Domain != "" && !ours {
			reason = ReasonNoDomain
		}
		return nil, key, reason
	}
	ask := &NetworkLogon{User: id.User, Domain: id.Domain, Workstation: workstation, Challenge: a.challenge, NT: msg.nt, LM: msg.lm}
	if reason == ReasonWrongPassword && !ours && !strings.Contains(id.Domain, ".") {
		ask.User = impossibleUser
		_, _, _ = domain.Logon(ask) // or the response time would reveal which accounts are local
		return nil, key, reason
	}
	known, key, err := domain.Logon(ask)
	switch decision := Reason(""); {
	case err == nil:
		known.Ended = endsAt(time.Now().Add(domainLogonLifetime), time.Now)
	case errors.Is(err, ReasonUnknownUser):
		err = reason
	case reason == ReasonWrongPassword && !errors.As(err, &decision):
		err = Reason(fmt.Sprintf("%s, and %v", reason, err)) // still counts as a guess at the local password
	}
	return known, key, err
}

// impossibleUser is a name that no domain account can have.
const impossibleUser = "*"

// domainLogonLifetime is how long a logon approved by a domain controller stays valid. It equals
// the default lifetime of a domain's Kerberos tickets.
const domainLogonLifetime = 10 * time.Hour

// changed returns an Identity.Ended function that ends the logon once the account is removed or
// disabled, or its password or groups change.
func (m *NTLM) changed(was *Account, user, domain string) func() error {
	return func() error {
		now, known := m.users.Lookup(user, domain)
		switch {
		case !known:
			return ReasonUnknownUser
		case now == was:
			return nil
		case now.Disabled:
			return ReasonDisabled
		case now.SID != was.SID, now.NTHash != was.NTHash, !slices.Equal(now.Groups, was.Groups):
			return errors.New("the account was changed after the logon")
		}
		return nil
	}
}

// local checks the response against the local accounts and returns the account and SessionBaseKey.
// For an unknown user it does the same work with a random hash.
func (a *ntlmAcceptor) local(id *Identity, msg *authenticate) (*Account, [16]byte, Reason) {
	account, known := a.mech.users.Lookup(id.User, id.Domain)
	hash := a.mech.dummy
	if known {
		hash = account.NTHash
	}
	proof, temp := msg.nt[:16], msg.nt[16:]
	key := ntowfv2(hash, msg.user, msg.domain)
	expected := ntProof(key, a.challenge, temp)
	if subtle.ConstantTimeCompare(expected[:], proof) != 1 {
		// Some clients leave the domain out of the key though they name one, [MS-NLMP] 3.2.5.1.2.
		key = ntowfv2(hash, msg.user, nil)
		expected = ntProof(key, a.challenge, temp)
	}
	right := subtle.ConstantTimeCompare(expected[:], proof) == 1
	switch {
	case !known:
		return nil, [16]byte{}, ReasonUnknownUser
	case !right:
		return nil, [16]byte{}, ReasonWrongPassword
	case account.Disabled:
		return nil, [16]byte{}, ReasonDisabled
	}
	return account, hmacMD5(key[:], proof), ""
}
