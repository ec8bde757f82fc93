package smb

import (
	"context"
	"encoding/binary"
	"sync"

	"clusd/msrpc/auth"
)

// A standalone smbd cannot ask a domain controller. In a domain, clusd therefore checks each NTLM
// logon itself, by the rules of ClusAPI. That includes local accounts, because the challenge comes
// before the user's name. clusd then logs on to smbd as a stand-in, with the client's session key.
//
// A logon whose messages cannot be replaced goes to smbd unchanged. smbd knows the local accounts.

// The statuses of a refused logon ([MS-ERREF] 2.3.1).
const (
	statusNoLogonServers = 0xc000005e
	statusLogonFailure   = 0xc000006d
)

// ntlmLogon is the NTLM logon that is under way on a connection. Both relays use it.
type ntlmLogon struct {
	mu           sync.Mutex         // guards what follows
	handover     *auth.NTLMHandover // nil if clusd checks none
	noController bool               // smbd is about to refuse a logon that no controller has decided
}

// advance handles a client's token. If that is the last of a logon that clusd checks, it returns the
// handover, which then belongs to the caller.
func (l *ntlmLogon) advance(mechanism *auth.NTLM, token []byte) *auth.NTLMHandover {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.handover; h != nil && h.Awaits(token) {
		l.handover = nil
		return h
	}
	l.handover = auth.NewNTLMHandover(mechanism, token)
	return nil
}

func (l *ntlmLogon) setNoController(unanswered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noController = unanswered
}

// editResponse replaces smbd's challenge, and corrects the status of its refusal in place. It
// returns the message that replaces the response, or nil.
func (l *ntlmLogon) editResponse(message []byte) []byte {
	s, ok := parseSetup(message)
	if !ok {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.noController && binary.LittleEndian.Uint32(s.status()) == statusLogonFailure {
		l.noController = false
		binary.LittleEndian.PutUint32(s.status(), statusNoLogonServers)
	}
	if l.handover == nil {
		return nil
	}
	return s.withToken(l.handover.Challenge(s.token()))
}

// checkNTLM handles the NTLM message in a request, if there is one. It returns the message that
// replaces the request, or nil.
func (c *conn) checkNTLM(ctx context.Context, s setup) []byte {
	if c.cfg.NTLM == nil || !s.resizable(c.hasSession.Load()) {
		return nil
	}
	h := c.ntlm.advance(c.cfg.NTLM, s.token())
	if h == nil {
		return nil
	}
	c.delay(ctx, c.cfg.Throttle.Before(c.client.RemoteAddr()))
	if ctx.Err() != nil {
		return nil
	}
	token, err := h.Accept(s.token(), func(id *auth.Identity) *auth.Account { return c.standInFor(ctx, id).account })
	c.ntlm.setNoController(h.Unanswered())
	if err != nil {
		c.delay(ctx, c.refuse(err))
	}
	return s.withToken(token)
}

// standInFor returns the user as which clusd logs on to smbd for a client. id is nil if the logon
// has failed. smbd denies every share and pipe to the stand-in of a user without access.
func (c *conn) standInFor(ctx context.Context, id *auth.Identity) *user {
	if id == nil {
		return c.users.denied
	}
	u := c.users.withSID(id.SID)
	if u == nil || !u.allowed { // the account or its access may be newer than the connection
		u = &user{id: id, allowed: true}
	}
	if err := c.stillValid(ctx, u); err != nil {
		c.deny(u, err)
		c.delay(ctx, c.cfg.Throttle.Accepted(c.client.RemoteAddr(), id.User))
		return c.users.denied
	}
	if !c.vouchFor(u) {
		return c.users.denied
	}
	return c.users.allowed
}
