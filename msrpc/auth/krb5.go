package auth

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// The service classes for which a node accepts tickets. Windows cluster clients use the first,
// other clients the second.
const (
	ClassCluster = "MSServerClusterMgmtAPI"
	ClassHost    = "host"
)

// The service classes of the other management protocols. A node accepts them only if
// KerberosConfig.Classes lists them, because a web server may hold the key of ClassHTTP too.
const (
	ClassHTTP  = "HTTP"
	ClassWSMan = "WSMAN"
	ClassRPCSS = "RPCSS" // DCOM activation
)

// defaultSkew is how far clocks may differ, RFC 4120 8.2.
const defaultSkew = 5 * time.Minute

// KerberosConfig configures a Kerberos mechanism.
type KerberosConfig struct {
	Keytab  *Keytab
	Classes []string      // nil: ClassCluster and ClassHost
	Skew    time.Duration // how far clocks may differ; 0: five minutes
	// Principals maps users to SIDs if their tickets have no logon information, such as tickets
	// from an MIT KDC. Such users are refused unless they have an entry.
	Principals []PrincipalSID
	Groups     LocalGroups
	Now        func() time.Time // nil: time.Now
	// Accounts, if set, has keys beside those of the keytab.
	Accounts AccountKeys
}

// AccountKeys holds the keys of computer accounts that the server manages itself. Their versions
// are not known, so each is tried. It is safe for concurrent use.
type AccountKeys interface {
	// Joined reports whether there is any key.
	Joined() bool
	// Keys returns the keys of an encryption type that may decrypt a ticket for a service on host.
	Keys(realm, host string, etype int32) [][]byte
}

// PrincipalSID gives a SID to one principal ("alice@EXAMPLE.COM") or to all of a realm
// ("*@EXAMPLE.COM").
type PrincipalSID struct {
	Principal string
	SID       string
}

// ParsePrincipalSID reads "alice@EXAMPLE.COM=S-1-5-32-544".
func ParsePrincipalSID(s string) (PrincipalSID, error) {
	name, sid, ok := strings.Cut(s, "=")
	p := PrincipalSID{strings.TrimSpace(name), strings.TrimSpace(sid)}
	user, realm, at := strings.Cut(p.Principal, "@")
	if !ok || !at || user == "" || realm == "" || !sidPattern.MatchString(p.SID) {
		return p, fmt.Errorf("%q is not of the form user@REALM=SID or *@REALM=SID", s)
	}
	return p, nil
}

// LocalGroups lists the domain users and groups that belong to local groups, which domain
// controllers do not know about.
type LocalGroups []LocalGroup

// LocalGroup puts a user or a group of a domain into a group of this machine. Both are SIDs.
type LocalGroup struct {
	Member, Group string
}

// ParseLocalGroup reads "S-1-5-21-1-2-3-1110=S-1-5-32-551".
func ParseLocalGroup(s string) (LocalGroup, error) {
	member, group, _ := strings.Cut(s, "=")
	g := LocalGroup{strings.TrimSpace(member), strings.TrimSpace(group)}
	if !sidPattern.MatchString(g.Member) || !sidPattern.MatchString(g.Group) {
		return g, fmt.Errorf("%q is not of the form SID=SID", s)
	}
	return g, nil
}

// Join adds to id the local groups that the domain user belongs to.
func (l LocalGroups) Join(id *Identity) {
	for _, g := range l {
		if id.Member(g.Member) {
			id.Groups = append(id.Groups, g.Group)
		}
	}
}

// Kerberos is the acceptor of Kerberos 5 in DCE style (RFC 4120, RFC 4121, RFC 4757,
// [MS-KILE] 3.4.5): three legs, mutual authentication, keys of AES256, AES128 and RC4.
// NewMessageAcceptor selects the two legs of other protocols. It is safe for concurrent use.
type Kerberos struct {
	cfg     KerberosConfig
	replays replayCache
	scratch sync.Pool // of *[]byte, for the messages of all contexts
}

// NewKerberos creates the mechanism of auth type TypeKerberos, which SPNEGO can choose too.
func NewKerberos(cfg KerberosConfig) *Kerberos {
	if cfg.Classes == nil {
		cfg.Classes = []string{ClassCluster, ClassHost}
	}
	if cfg.Skew == 0 {
		cfg.Skew = defaultSkew
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	return &Kerberos{cfg: cfg}
}

// New creates an acceptor of raw AP-REQ tokens, with or without a GSS header.
func (m *Kerberos) New() Acceptor { return &krbAcceptor{mech: m} }

func (m *Kerberos) oids() []string { return []string{oidKrb5, oidMSKrb5} }

// available reports whether there is a key that could decrypt a service ticket.
func (m *Kerberos) available() bool {
	for _, e := range m.cfg.Keytab.Entries() {
		if m.serves(e.Parts) || e.MachineAccount() {
			return true
		}
	}
	return m.cfg.Accounts != nil && m.cfg.Accounts.Joined()
}

// serves reports whether a principal is one of the services of a node: class/host.
func (m *Kerberos) serves(parts []string) bool {
	return len(parts) >= 2 && slices.ContainsFunc(m.cfg.Classes, func(c string) bool { return strings.EqualFold(c, parts[0]) })
}

type krbState int

const (
	krbStart krbState = iota
	krbReplied
	krbDone
	krbDead
)

type krbAcceptor struct {
	mech   *Kerberos
	state  krbState
	ticket krbKey // session key of the ticket, until the third leg
	seq    uint32 // of our first message
	sent   []byte // our AP-REP, until the third leg
	ctx    *krbContext

	messages *MessageOptions // nil for RPC
	// checksumOptional accepts an authenticator without a checksum, and so without flags and
	// channel bindings. It is for a protocol that needs neither.
	checksumOptional bool
}

func (a *krbAcceptor) Context() Context {
	if a.state != krbDone {
		return nil
	}
	return a.ctx
}

func (a *krbAcceptor) Accept(token []byte) (reply []byte, done bool, err error) {
	switch a.state {
	case krbStart:
		reply, err = a.request(token)
		a.state = krbReplied
		if a.messages != nil {
			a.state, a.ticket, a.sent = krbDone, krbKey{}, nil
		}
	case krbReplied:
		err = a.confirm(token)
		a.state, a.ticket, a.sent = krbDone, krbKey{}, nil
	case krbDone, krbDead:
		err = fmt.Errorf("%w: Kerberos handshake has already ended", ErrToken)
	}
	if err != nil {
		a.state, a.ctx = krbDead, nil
		return nil, false, err
	}
	return reply, a.state == krbDone, nil
}

// stripGSSHeader removes the GSS header of an initial token (RFC 4121 4.1). DCE style omits the
// header, but some clients send it.
func stripGSSHeader(token []byte) []byte {
	d := newDER(token)
	if !d.s.PeekASN1Tag(tagGSS) {
		return token
	}
	gss := d.sub(tagGSS)
	if oid := gss.sub(tagOID); (string(oid.s) == oidKrb5 || string(oid.s) == oidMSKrb5) && bytes.HasPrefix(gss.s, []byte{1, 0}) {
		return gss.s[2:]
	}
	return token
}

// request checks an AP-REQ and answers with an AP-REP, RFC 4120 3.2.
func (a *krbAcceptor) request(token []byte) ([]byte, error) {
	r, err := parseAPReq(stripGSSHeader(token))
	if err != nil {
		return nil, err
	}
	l, err := a.check(r)
	if err != nil {
		return nil, err
	}
	reply, err := a.reply(l.ticket, l.auth, l.flags, l.id)
	if err == nil && a.messages != nil {
		reply, err = a.gssReply(r, reply)
	}
	if err != nil {
		return nil, l.refuse(err)
	}
	return reply, nil
}

// krbLogon is the content of a valid AP-REQ.
type krbLogon struct {
	ticket *encTicket
	auth   *authenticator
	flags  uint32 // of the authenticator's checksum
	id     *Identity
}

// refuse returns the error that refuses the ticket's owner.
func (l *krbLogon) refuse(why error) error {
	return &LogonError{User: clip(l.ticket.client.String()), Domain: clip(l.ticket.realm), Reason: Reason(why.Error())}
}

// check decrypts and verifies an AP-REQ.
func (a *krbAcceptor) check(r *apRequest) (*krbLogon, error) {
	m := a.mech
	refuse := func(why error) error {
		return &LogonError{Domain: clip(r.realm), Reason: Reason(fmt.Sprintf("ticket for %q: %v", clip(r.server.String()), why))}
	}
	if hasBit(r.options, apUseSessionKey) {
		return nil, refuse(errors.New("user-to-user tickets are not supported"))
	}
	if !m.serves(r.server.parts) {
		return nil, refuse(errors.New("it is for another service"))
	}
	key, t, err := m.openTicket(r)
	if err != nil {
		return nil, refuse(err)
	}
	l := &krbLogon{ticket: t}
	if l.auth, err = m.checkAuthenticator(r, t); err != nil {
		return nil, l.refuse(err)
	}
	if l.flags, err = a.checkFlags(r, l.auth); err != nil {
		return nil, l.refuse(err)
	}
	if l.id, err = m.identify(r, t, key); err != nil {
		return nil, l.refuse(err)
	}
	l.id.Ended = endsAt(t.expires.Add(m.cfg.Skew), m.cfg.Now)
	return l, nil
}

// checkFlags returns the GSS flags of an authenticator, if they suit the acceptor's protocol.
func (a *krbAcceptor) checkFlags(r *apRequest, auth *authenticator) (uint32, error) {
	if a.checksumOptional && len(auth.checksum) == 0 {
		return 0, nil
	}
	flags, err := auth.gssFlags()
	if err != nil {
		return 0, err
	}
	return flags, a.checkStyle(r, auth, flags)
}

// clip truncates a name and makes it valid UTF-8, for the log.
func clip(s string) string {
	if len(s) > maxName {
		s = s[:maxName]
	}
	return strings.ToValidUTF8(s, "?")
}

// keysFor returns the keys that may decrypt a ticket, and the error to report if none does. The
// ticket is for a service that m serves.
func (m *Kerberos) keysFor(r *apRequest) (keys []krbKey, wrong error) {
	keys, wrong = m.cfg.Keytab.find(r, m.serves)
	if m.cfg.Accounts == nil {
		return keys, wrong
	}
	managed := m.cfg.Accounts.Keys(r.realm, r.server.parts[1], r.ticket.etype)
	if len(managed) > 0 {
		wrong = fmt.Errorf("no key of the cluster's accounts decrypts it, and %w", wrong)
	}
	for _, value := range managed {
		keys = append(keys, krbKey{etype: r.ticket.etype, value: value})
	}
	return keys, wrong
}

// openTicket decrypts a ticket and checks its times.
func (m *Kerberos) openTicket(r *apRequest) (krbKey, *encTicket, error) {
	keys, wrong := m.keysFor(r)
	for _, key := range keys {
		plain, err := key.decrypt(r.ticket, usageTicket)
		if err != nil {
			continue
		}
		t, err := parseEncTicket(plain)
		if err != nil {
			return krbKey{}, nil, err
		}
		now := m.cfg.Now()
		switch {
		case hasBit(t.flags, ticketInvalid):
			return krbKey{}, nil, errors.New("it is marked as not valid yet")
		case t.start.After(now.Add(m.cfg.Skew)):
			return krbKey{}, nil, fmt.Errorf("it is not valid before %s: compare the clocks", t.start.Format(time.RFC3339))
		case t.expires.Before(now.Add(-m.cfg.Skew)):
			return krbKey{}, nil, fmt.Errorf("it expired at %s", t.expires.Format(time.RFC3339))
		}
		return key, t, nil
	}
	return krbKey{}, nil, wrong
}

// checkAuthenticator decrypts the authenticator and checks that it belongs to the ticket's owner,
// is recent, and is not a replay.
func (m *Kerberos) checkAuthenticator(r *apRequest, t *encTicket) (*authenticator, error) {
	plain, err := t.key.decrypt(r.authenticator, usageAuthenticator)
	if err != nil {
		return nil, errors.New("the client does not know the key of its ticket")
	}
	auth, err := parseAuthenticator(plain)
	if err != nil {
		return nil, err
	}
	if !auth.client.equal(t.client) || auth.realm != t.realm {
		return nil, fmt.Errorf("the ticket does not belong to %q", clip(auth.client.String()+"@"+auth.realm))
	}
	now, stamp := m.cfg.Now(), auth.time.Add(time.Duration(auth.usec)*time.Microsecond)
	if d := now.Sub(stamp); d.Abs() > m.cfg.Skew {
		return nil, fmt.Errorf("the clock of the client is %s off this node's clock, more than the allowed %s", d.Round(time.Second), m.cfg.Skew)
	}
	if !m.replays.first(r.authenticator.content, now, stamp.Add(m.cfg.Skew)) {
		return nil, errors.New("the logon is a replay")
	}
	return auth, nil
}

// gssFlags reads the checksum field, RFC 4121 4.1.1.
func (a *authenticator) gssFlags() (uint32, error) {
	if a.checksumType != checksumGSS || len(a.checksum) < gssFlagsStart+4 ||
		binary.LittleEndian.Uint32(a.checksum) != gssBindings {
		return 0, errors.New("the client does not use GSS-API")
	}
	return binary.LittleEndian.Uint32(a.checksum[gssFlagsStart:]), nil
}

// reply builds the AP-REP, which carries a new subkey for protecting messages.
func (a *krbAcceptor) reply(t *encTicket, auth *authenticator, flags uint32, id *Identity) ([]byte, error) {
	base := t.key
	if auth.subkey.value != nil {
		base = auth.subkey
	}
	if _, err := cipherOf(base); err != nil {
		return nil, fmt.Errorf("session key: %w", err)
	}
	subkey := base.newSubkey()
	var b [4]byte
	rand.Read(b[:])
	a.seq = binary.LittleEndian.Uint32(b[:]) >> 2 // some clients treat the number as signed
	a.ticket = t.key
	plain, err := (&apReply{time: auth.time, usec: auth.usec, subkey: subkey, seq: a.seq}).marshal()
	if err != nil {
		return nil, err
	}
	if a.ctx, err = newKrbContext(*id, flags, subkey, auth.seq, a.seq, false, &a.mech.scratch); err != nil {
		return nil, err
	}
	enc, err := t.key.encrypt(plain, usageAPRep)
	if err != nil {
		return nil, err
	}
	a.sent = enc.content
	return marshalAPRep(enc)
}

// confirm checks the third leg: an AP-REP that proves that the client has read ours,
// [MS-KILE] 3.4.5.1.
func (a *krbAcceptor) confirm(token []byte) error {
	enc, err := parseAPRep(stripGSSHeader(token))
	if err != nil {
		return err
	}
	refuse := func(why string) error {
		return &LogonError{User: clip(a.ctx.id.User), Domain: clip(a.ctx.id.Domain), Reason: Reason(why)}
	}
	if bytes.Equal(enc.content, a.sent) { // a reflected AP-REP has the expected key and number
		return refuse("the third leg is a reflection of the server's AP-REP")
	}
	plain, err := a.ticket.decrypt(enc, usageAPRep)
	if err != nil {
		return refuse("the client does not know the key of its ticket")
	}
	r, err := parseEncAPRep(plain)
	if err != nil {
		return err
	}
	if r.seq != a.seq {
		return refuse("the third leg belongs to another handshake")
	}
	return nil
}

// identify returns the identity of the ticket's owner.
func (m *Kerberos) identify(r *apRequest, t *encTicket, key krbKey) (*Identity, error) {
	id := &Identity{User: t.client.String(), Domain: t.realm}
	id.Groups = []string{SIDEveryone, SIDNetwork, SIDAuthenticatedUsers}
	pac, err := authEntry(t.authData, adWin2kPAC, 0)
	if err != nil {
		return nil, err
	}
	var info []byte
	if pac != nil {
		if info, err = m.trusted(pac, t, key); err != nil {
			return nil, err
		}
	}
	if info == nil {
		return m.mapped(id)
	}
	logon, err := parseLogonInfo(info)
	if err != nil {
		return nil, err
	}
	id.SID = logon.sid
	id.Groups = append(id.Groups, logon.groups...)
	if strings.EqualFold(t.realm, r.realm) {
		id.Groups = withLocalGroups(id.Groups, logon.domainSID)
	}
	m.cfg.Groups.Join(id)
	return id, nil
}

// trusted verifies a PAC and returns its logon information, or nil if it has none.
func (m *Kerberos) trusted(pac []byte, t *encTicket, key krbKey) ([]byte, error) {
	buffers, err := parsePAC(pac)
	if err != nil {
		return nil, err
	}
	if err = verifyPAC(pac, buffers, key); err != nil {
		return nil, err
	}
	return buffers[pacLogonInfo], checkClientInfo(buffers[pacClientInfo], t)
}

// mapped sets the SID that the configuration assigns to id. An entry for the principal takes
// precedence over one for its whole realm.
func (m *Kerberos) mapped(id *Identity) (*Identity, error) {
	name := id.User + "@" + id.Domain
	for _, want := range []string{name, "*@" + id.Domain} {
		for _, p := range m.cfg.Principals {
			if p.Principal == want {
				id.SID, id.Shared = p.SID, true
				return id, nil
			}
		}
	}
	return nil, fmt.Errorf("the ticket of %q has no logon information, and the configuration gives it no SID", clip(name))
}

// withLocalGroups adds the local groups implied by domain groups: Domain Admins are Administrators,
// as on any machine that joins a domain.
func withLocalGroups(groups []string, domainSID string) []string {
	const domainAdmins = 512
	if slices.Contains(groups, child(domainSID, domainAdmins)) {
		groups = append(groups, SIDAdministrators)
	}
	return groups
}
