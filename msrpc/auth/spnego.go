package auth

import (
	"bytes"
	"fmt"
	"slices"
)

// Negotiable is a mechanism that SPNEGO can choose. Only this package can implement it, because the
// acceptor's Context must be a listContext.
type Negotiable interface {
	Mechanism
	// oids returns the mechanism's OIDs, as DER contents.
	oids() []string
	// available reports whether the mechanism is configured. SPNEGO ignores it otherwise.
	available() bool
}

// listContext is what SPNEGO needs of a Context to protect the list of mechanisms, RFC 4178 5.
type listContext interface {
	Context
	listMIC(list []byte) []byte
	checkListMIC(list, mic []byte) error
	// listMICDue reports whether the client must send a MIC even for its first choice.
	listMICDue() bool
}

// SPNEGO is the negotiation mechanism of RFC 4178 with the changes of [MS-SPNG]. It refuses a
// client that offers none of its mechanisms. It is safe for concurrent use.
type SPNEGO struct{ mechs []Negotiable }

// NewSPNEGO creates the mechanism for auth type TypeSPNEGO. It chooses among mechs in the client's
// order of preference. It also accepts a bare NTLMSSP token if mechs includes NTLM.
func NewSPNEGO(mechs ...Negotiable) *SPNEGO { return &SPNEGO{mechs: mechs} }

// New creates an acceptor of SPNEGO tokens.
func (m *SPNEGO) New() Acceptor { return &spnegoAcceptor{mech: m} }

func (m *SPNEGO) byOID(oid []byte) Negotiable {
	for _, mech := range m.mechs {
		if slices.Contains(mech.oids(), string(oid)) && mech.available() {
			return mech
		}
	}
	return nil
}

type spnegoState int

const (
	spnegoStart spnegoState = iota
	spnegoBare              // a mechanism's tokens without SPNEGO around them
	spnegoChosen
	spnegoAwaitMIC // the mechanism is done, and the client's mechListMIC is due
	spnegoDone
	spnegoDead
)

type spnegoAcceptor struct {
	mech    *SPNEGO
	level   Level // required level; 0 for any
	state   spnegoState
	inner   Acceptor
	list    []byte // the client's MechTypeList
	needMIC bool   // the mechanism is not the client's first choice

	messages *MessageOptions // nil for RPC
}

// newInner creates the acceptor of the chosen mechanism.
func (a *spnegoAcceptor) newInner(m Mechanism) Acceptor {
	if a.messages != nil {
		return NewMessageAcceptor(m, *a.messages)
	}
	return NewAcceptor(m, a.level)
}

// bareOID returns the mechanism of a first token that has no SPNEGO around it, or "". HTTP clients
// send Kerberos tokens that way too.
func (a *spnegoAcceptor) bareOID(token []byte) string {
	switch {
	case bytes.HasPrefix(token, []byte(ntlmSignature)):
		return oidNTLM
	case a.messages != nil && len(stripGSSHeader(token)) < len(token):
		return oidKrb5
	}
	return ""
}

func (a *spnegoAcceptor) demand(level Level) { a.level = level }

func (a *spnegoAcceptor) Context() Context {
	if a.state != spnegoDone {
		return nil
	}
	return a.inner.Context()
}

func (a *spnegoAcceptor) Accept(token []byte) (reply []byte, done bool, err error) {
	switch a.state {
	case spnegoStart:
		reply, done, err = a.start(token)
	case spnegoBare:
		reply, done, err = a.inner.Accept(token)
	case spnegoChosen:
		reply, done, err = a.next(token)
	case spnegoAwaitMIC:
		reply, err = a.lateMIC(token)
		done = true
	case spnegoDone, spnegoDead:
		err = fmt.Errorf("%w: SPNEGO handshake has already ended", ErrToken)
	}
	if err != nil {
		a.state, a.inner, a.list = spnegoDead, nil, nil
		return nil, false, err
	}
	if done {
		a.state, a.list = spnegoDone, nil
	}
	return reply, done, nil
}

func (a *spnegoAcceptor) start(token []byte) (reply []byte, done bool, err error) {
	if oid := a.bareOID(token); oid != "" {
		bare := a.mech.byOID([]byte(oid))
		if bare == nil {
			return nil, false, &LogonError{Reason: ReasonMechanism}
		}
		a.state, a.inner = spnegoBare, a.newInner(bare)
		return a.inner.Accept(token)
	}
	init, err := parseInit(token)
	if err != nil {
		return nil, false, err
	}
	choice := slices.IndexFunc(init.mechs, func(oid []byte) bool { return a.mech.byOID(oid) != nil })
	if choice < 0 {
		return nil, false, &LogonError{Reason: ReasonMechanism}
	}
	a.state = spnegoChosen
	a.inner = a.newInner(a.mech.byOID(init.mechs[choice]))
	a.list = bytes.Clone(init.list)
	a.needMIC = choice > 0
	resp := negTokenResp{state: stateIncomplete, mech: init.mechs[choice]}
	if a.needMIC {
		resp.state = stateRequestMIC // the optimistic token is for another mechanism, so ignore it
	} else if len(init.token) > 0 {
		if resp.token, done, err = a.inner.Accept(init.token); err != nil {
			return nil, false, err
		}
		if done { // a first choice that completes in one leg needs no MIC
			resp.state = stateCompleted
		}
	}
	reply, err = resp.marshal()
	return reply, done, err
}

func (a *spnegoAcceptor) next(token []byte) (reply []byte, done bool, err error) {
	in, err := parseResp(token)
	if err != nil {
		return nil, false, err
	}
	if in.state == stateReject {
		return nil, false, fmt.Errorf("%w: client gave up", ErrToken)
	}
	var out negTokenResp
	if out.token, done, err = a.inner.Accept(in.token); err != nil {
		return nil, false, err
	}
	out.state = stateIncomplete
	// If the server sends the mechanism's last token, it also sends the first MIC, RFC 4178 5.
	if ctx, ok := a.inner.Context().(listContext); ok && a.needMIC && len(out.token) > 0 {
		a.state, out.mic, done = spnegoAwaitMIC, ctx.listMIC(a.list), false
	}
	if done {
		out.state = stateCompleted
		if out.mic, err = a.proveList(in.mic); err != nil {
			return nil, false, err
		}
	}
	reply, err = out.marshal()
	return reply, done, err
}

// lateMIC checks the mechListMIC with which the client answers the server's.
func (a *spnegoAcceptor) lateMIC(token []byte) ([]byte, error) {
	in, err := parseResp(token)
	if err != nil {
		return nil, err
	}
	if ctx, ok := a.inner.Context().(listContext); !ok || ctx.checkListMIC(a.list, in.mic) != nil {
		id := a.inner.Context().Identity()
		return nil, &LogonError{User: id.User, Domain: id.Domain, Reason: ReasonMIC}
	}
	return (&negTokenResp{state: stateCompleted}).marshal()
}

// proveList checks the client's mechListMIC and returns the server's, or nil if none is needed. If
// the client sends the mechanism's last token, the MIC must accompany that token, RFC 4178 5.
func (a *spnegoAcceptor) proveList(mic []byte) ([]byte, error) {
	ctx, ok := a.inner.Context().(listContext)
	if !ok {
		return nil, fmt.Errorf("%w: mechanism cannot be negotiated", ErrToken)
	}
	refuse := func(reason Reason) error {
		id := ctx.Identity()
		return &LogonError{User: id.User, Domain: id.Domain, Reason: reason}
	}
	if mic == nil {
		if a.needMIC || ctx.listMICDue() {
			return nil, refuse(ReasonNoMIC)
		}
		return nil, nil
	}
	if err := ctx.checkListMIC(a.list, mic); err != nil {
		return nil, refuse(ReasonMIC)
	}
	return ctx.listMIC(a.list), nil
}
