// Package auth implements the security mechanisms of the DCE/RPC runtime: NTLMv2, Kerberos and
// SPNEGO for both server and client, the Netlogon secure channel, and the file of local accounts.
//
// It starts no goroutines, opens no sockets and logs nothing. Callers pass it the tokens of auth
// verifiers ([MS-RPCE] 2.2.1.1.7, [C706] 13.2.6) and receive reply tokens, then a Context that
// protects PDUs. DESIGN.md explains the design and the threat model.
package auth

import (
	"errors"
	"fmt"
	"time"
)

// Level is an authentication level, as on the wire ([MS-RPCE] 2.2.1.1.8).
type Level uint8

// The authentication levels. Clients send LevelPkt in place of LevelCall ([MS-RPCE] 2.2.1.1.8).
const (
	LevelNone      Level = 1
	LevelConnect   Level = 2
	LevelCall      Level = 3
	LevelPkt       Level = 4
	LevelIntegrity Level = 5
	LevelPrivacy   Level = 6
)

// The authentication types, keys of the server's table of mechanisms ([MS-RPCE] 2.2.1.1.7).
const (
	TypeNone     uint8 = 0
	TypeSPNEGO   uint8 = 9
	TypeNTLM     uint8 = 10
	TypeKerberos uint8 = 16
)

// Well-known SIDs ([MS-DTYP] 2.4.2.4).
const (
	SIDEveryone           = "S-1-1-0"
	SIDNetwork            = "S-1-5-2"
	SIDAnonymous          = "S-1-5-7"
	SIDAuthenticatedUsers = "S-1-5-11"
	SIDAdministrators     = "S-1-5-32-544"
)

// Identity describes the peer of a Context. It is immutable once created.
type Identity struct {
	// User and Domain are as the client spelled them; both are "" when Anonymous.
	User, Domain string
	// SID is the account's SID. It is SIDAnonymous when Anonymous is set, and "" on the client
	// side.
	SID string
	// Groups are the SIDs of the account's groups and the well-known ones of a network logon.
	Groups    []string
	Anonymous bool
	// Shared is set if the SID comes from a mapping in the configuration, so other users may have
	// it too.
	Shared bool
	// ClientVersion is the system that an NTLM client claims to run on, such as
	// "Windows 10.0.20348". It may be empty, and proves nothing.
	ClientVersion string
	// Ended returns the reason why the logon is no longer valid, or nil. If Ended is nil, the logon
	// never expires. A call costs at most one check of a file or read of the database.
	Ended func() error
	// APIToken is the name of the API token with which the peer acts as the account, or "".
	APIToken string
	// ReadOnly is set if that token allows only reading.
	ReadOnly bool
}

// AuditName returns User, followed by the name of the API token if there is one. No account has
// such a name, because it contains a colon.
func (id *Identity) AuditName() string {
	if id.APIToken == "" {
		return id.User
	}
	return id.User + " token:" + id.APIToken
}

// endsAt returns an Identity.Ended function for a logon that expires at end.
func endsAt(end time.Time, now func() time.Time) func() error {
	return func() error {
		if now().After(end) {
			return fmt.Errorf("the logon expired at %s", end.Format(time.RFC3339))
		}
		return nil
	}
}

// Account returns the key under which the identity's quotas are counted: the SID, plus the user
// name if the SID is shared.
func (id *Identity) Account() string {
	if id.Shared {
		return id.SID + " " + id.User + "@" + id.Domain
	}
	return id.SID
}

// Member reports whether the identity is sid or belongs to the group sid.
func (id *Identity) Member(sid string) bool {
	if id.SID == sid {
		return true
	}
	for _, g := range id.Groups {
		if g == sid {
			return true
		}
	}
	return false
}

// Acceptor is one security context being established for one auth_context_id. It is not
// safe for concurrent use. It keeps no reference to the tokens it is given.
type Acceptor interface {
	// Accept processes the client's next token. A non-empty reply must be sent to the client, even
	// when done is true. After an error, every later call fails. An error wraps ErrLogonFailed or
	// ErrToken; its text is for the log and must not be sent to the client.
	Accept(token []byte) (reply []byte, done bool, err error)
	// Context returns the established context; nil until Accept has returned done.
	Context() Context
}

// Initiator is the client's side of an Acceptor. It is not safe for concurrent use.
type Initiator interface {
	// Init processes the server's token (nil in the first call) and returns the next token to send.
	// A later token goes into an auth3 if done is true, and otherwise into an alter_context.
	Init(token []byte) (reply []byte, done bool, err error)
	// Context returns the established context; nil until Init has returned done.
	Context() Context
}

// Context protects PDUs after authentication. One goroutine may send (Seal, Sign) while another
// receives (Unseal, Verify). Each direction has its own sequence number, so PDUs must be processed
// in wire order.
//
// pdu is a whole PDU, from its common header through the eight bytes of the sec_trailer.
// pdu[stubOff:stubEnd] is the stub with its padding ([MS-RPCE] 2.2.2.11, 2.2.2.12). The caller must
// ensure that 0 <= stubOff <= stubEnd <= len(pdu).
type Context interface {
	Identity() *Identity
	// Allows reports whether the negotiated security supports level. The caller must not protect
	// PDUs at a level that is not allowed.
	Allows(level Level) bool
	// SignatureSize returns the size in bytes of a signature at level, which is the auth_length of
	// protected PDUs.
	SignatureSize(level Level) int
	// SignHeaders sets whether header signing was negotiated ([MS-RPCE] 2.2.2.3,
	// PFC_SUPPORT_HEADER_SIGN). It must not be called while a PDU is being processed. Without
	// header signing, which is the default, NTLM signs the whole PDU and Kerberos only the stub.
	SignHeaders(agreed bool)
	// Seal encrypts the stub in place and appends the signature over the whole PDU to sig, which
	// may be pdu itself.
	Seal(sig, pdu []byte, stubOff, stubEnd int) []byte
	// Sign appends the signature over the whole PDU to sig.
	Sign(sig, pdu []byte, stubOff, stubEnd int) []byte
	// Unseal decrypts the stub in place and checks sig. An error wraps ErrSignature and
	// ends the connection.
	Unseal(pdu []byte, stubOff, stubEnd int, sig []byte) error
	// Verify checks sig. An error wraps ErrSignature and ends the connection.
	Verify(pdu []byte, stubOff, stubEnd int, sig []byte) error
}

// Mechanism makes acceptors for one auth_type. It is safe for concurrent use.
type Mechanism interface {
	New() Acceptor
}

// NewAcceptor creates an acceptor for an authentication level. If the mechanism can tell early that
// a client will not reach LevelPrivacy, it refuses the client before checking the password. The
// response would otherwise reveal whether the password was right. At lower levels the handshake
// completes, as on Windows, and the caller must check Context.Allows.
func NewAcceptor(m Mechanism, level Level) Acceptor {
	a := m.New()
	if d, ok := a.(interface{ demand(Level) }); ok {
		d.demand(level)
	}
	return a
}

// Directory finds accounts. It is safe for concurrent use.
type Directory interface {
	// Lookup finds an account by the names that a client sent. The account must not be changed.
	Lookup(user, domain string) (*Account, bool)
}

// Authority checks NTLM logons of domain accounts, whose hashes are not stored locally. It is safe
// for concurrent use.
type Authority interface {
	// Logon returns the user's identity and the SessionBaseKey ([MS-NLMP] 3.3.2). If the authority
	// refuses the logon, the error is or wraps a Reason. Any other error means that no decision was
	// made.
	Logon(l *NetworkLogon) (id *Identity, key [16]byte, err error)
}

// NetworkLogon is an NTLM logon as the client sent it.
type NetworkLogon struct {
	User, Domain, Workstation string
	Challenge                 [8]byte // the server's
	NT, LM                    []byte  // responses
}

// Account is what a mechanism needs to know about a user.
type Account struct {
	Name     string
	NTHash   [16]byte // MD4 of the password in UTF-16, [MS-NLMP] 3.3.1 NTOWFv1
	SID      string
	Groups   []string // SIDs
	Disabled bool
}

var (
	// ErrLogonFailed is wrapped by every refusal of a well-formed logon. Clients learn nothing
	// more. Use errors.As with *LogonError to get the reason.
	ErrLogonFailed = errors.New("logon failed")
	// ErrToken is wrapped when a token is malformed, out of sequence or of an unknown mechanism.
	ErrToken = errors.New("invalid security token")
	// ErrSignature is wrapped when a protected PDU was changed, replayed or reordered.
	ErrSignature = errors.New("message signature does not match")
)

// Reason says why a logon failed. It is for the log only.
type Reason string

func (r Reason) Error() string { return string(r) }

// The reasons of a LogonError.
const (
	ReasonUnknownUser   Reason = "unknown user"
	ReasonNoDomain      Reason = "unknown user; the client used NTLM, but domain users need Kerberos unless auth.domain is set"
	ReasonWrongPassword Reason = "wrong password"
	ReasonDisabled      Reason = "account is disabled"
	ReasonNTLMv1        Reason = "NTLMv1 or LM response refused"
	ReasonAnonymous     Reason = "anonymous logon refused"
	ReasonMIC           Reason = "handshake was modified in transit (wrong MIC)"
	ReasonWeak          Reason = "client lacks 128-bit extended session security"
	ReasonLevel         Reason = "negotiated security does not support the authentication level"
	ReasonMechanism     Reason = "no common mechanism"
	ReasonNoMIC         Reason = "mechListMIC is missing"
)

// LogonError is a refused logon. It wraps ErrLogonFailed.
type LogonError struct {
	User, Domain, Workstation string // as the client sent them, truncated
	Reason                    Reason
	// Undecided is set if the credentials could not be checked because no domain controller
	// answered.
	Undecided bool
}

func (e *LogonError) Error() string {
	return fmt.Sprintf("logon of %q, domain %q, from workstation %q failed: %s", e.User, e.Domain, e.Workstation, e.Reason)
}

func (e *LogonError) Unwrap() error { return ErrLogonFailed }
