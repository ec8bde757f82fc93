package auth

import (
	"fmt"
	"slices"
)

// listInitiator is an initiator that SPNEGO can carry.
type listInitiator interface {
	Initiator
	listContext() listContext
}

func (c *ntlmInitiator) listContext() listContext { return c.ctx }
func (c *krbInitiator) listContext() listContext  { return c.ctx }

type spnegoInitiator struct {
	inner   listInitiator
	mechs   []string
	own     []string // OIDs of the inner mechanism
	list    []byte
	state   spnegoState
	last    bool // the mechanism has nothing more to send
	needMIC bool
	sentMIC bool
}

// NewSPNEGOClient creates an initiator of NTLM within SPNEGO, for auth type TypeSPNEGO. See
// NewNTLMClient.
func NewSPNEGOClient(user, domain, password string) Initiator {
	oids := []string{oidNTLM}
	return &spnegoInitiator{inner: newNTLMInitiator(user, domain, password), mechs: oids, own: oids}
}

// NewSPNEGOKerberosClient creates an initiator for Kerberos within SPNEGO. It offers the same
// Kerberos OIDs as Windows. See NewKerberosClient.
func NewSPNEGOKerberosClient(t ServiceTicket) Initiator {
	oids := []string{oidMSKrb5, oidKrb5}
	return &spnegoInitiator{inner: newKrbInitiator(t), mechs: append(slices.Clone(oids), oidNTLM), own: oids}
}

func (c *spnegoInitiator) Context() Context {
	if c.state != spnegoDone {
		return nil
	}
	return c.inner.Context()
}

func (c *spnegoInitiator) Init(token []byte) (reply []byte, done bool, err error) {
	switch {
	case c.state == spnegoStart:
		c.state = spnegoChosen
		reply, err = c.first()
	case c.state == spnegoChosen && c.last:
		done, err = true, c.finish(token)
	case c.state == spnegoChosen:
		reply, err = c.next(token)
	default:
		err = fmt.Errorf("%w: SPNEGO handshake has already ended", ErrToken)
	}
	if err != nil {
		c.state = spnegoDead
		return nil, false, err
	}
	if done {
		c.state = spnegoDone
	}
	return reply, done, nil
}

func (c *spnegoInitiator) first() (reply []byte, err error) {
	if c.list, err = mechList(c.mechs...); err != nil {
		return nil, err
	}
	var optimistic []byte
	if slices.Contains(c.own, c.mechs[0]) {
		if optimistic, _, err = c.inner.Init(nil); err != nil {
			return nil, err
		}
	}
	return marshalInit(c.list, optimistic)
}

func (c *spnegoInitiator) next(token []byte) (reply []byte, err error) {
	in, err := parseResp(token)
	if err != nil {
		return nil, err
	}
	if in.state == stateReject || in.mech != nil && !slices.Contains(c.own, string(in.mech)) {
		return nil, fmt.Errorf("%w: server refused the mechanism", ErrLogonFailed)
	}
	c.needMIC = c.needMIC || in.state == stateRequestMIC
	out := negTokenResp{state: stateIncomplete}
	if out.token, c.last, err = c.inner.Init(in.token); err != nil {
		return nil, err
	}
	if c.last && (c.needMIC || c.inner.listContext().listMICDue()) {
		out.mic, c.sentMIC = c.inner.listContext().listMIC(c.list), true
	}
	return out.marshal()
}

func (c *spnegoInitiator) finish(token []byte) error {
	in, err := parseResp(token)
	if err != nil {
		return err
	}
	if in.state != stateCompleted {
		return fmt.Errorf("%w: server did not complete the negotiation", ErrLogonFailed)
	}
	if !c.sentMIC && in.mic == nil {
		return nil
	}
	return c.inner.listContext().checkListMIC(c.list, in.mic)
}
