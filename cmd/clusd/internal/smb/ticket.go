package smb

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"clusd/msrpc/auth"
)

// A standalone smbd refuses every ticket with a PAC, and so every user of a domain. clusd therefore
// checks each ticket itself, by the rules of ClusAPI. It then replaces the ticket in the request
// with one that smbd accepts. smbd cannot decrypt any other ticket.

// checkTicket handles the ticket in an SMB message, if there is one. If the user has access, it
// rewrites the message in place. Otherwise smbd gets the original, and refuses the logon.
func (c *conn) checkTicket(ctx context.Context, message []byte) {
	token := logonToken(message)
	if token == nil || c.tickets == nil {
		return
	}
	id, forSmbd, err := c.tickets.Accept(token)
	if err != nil {
		refused, ok := errors.AsType[*auth.LogonError](err)
		if !ok {
			refused = &auth.LogonError{Reason: auth.Reason(err.Error())}
		}
		wait := c.cfg.Throttle.Before(c.client.RemoteAddr())
		c.delay(ctx, wait+c.refuse(refused))
		return
	}
	if id == nil {
		return
	}
	u := &user{unix: otherUser, id: id, allowed: true}
	if err = c.stillValid(ctx, u); err != nil {
		c.deny(u, err)
		return
	}
	// smbd's audit log does not say which ticket a logon used, so all must have the same owner.
	if first := c.ticketUser.Load(); first == nil {
		c.ticketUser.Store(u)
	} else if first.id.Account() != id.Account() {
		c.deny(u, fmt.Errorf("%s has already logged on over this connection", first.id.User))
		c.end()
		return
	}
	copy(token, forSmbd)
}

// logonToken returns the part of an SMB message that is the security token of a session setup
// request, or nil ([MS-SMB2] 2.2.5, [MS-SMB] 2.2.4.6.1).
func logonToken(m []byte) []byte {
	const (
		smb2Command, smb2Setup, smb2Offset, smb2Length, smb2Fixed = 12, 1, 76, 78, 88
		smb1Command, smb1Setup, smb1Words, smb1Length, smb1Fixed  = 4, 0x73, 32, 47, 59
		extendedSecurityWords                                     = 12
	)
	u16 := func(at int) int { return int(binary.LittleEndian.Uint16(m[at:])) }
	var start, length int
	switch {
	case len(m) >= smb2Fixed && bytes.HasPrefix(m, []byte("\xfeSMB")) && u16(smb2Command) == smb2Setup:
		start, length = u16(smb2Offset), u16(smb2Length)
	case len(m) >= smb1Fixed && bytes.HasPrefix(m, []byte("\xffSMB")) && m[smb1Command] == smb1Setup && m[smb1Words] == extendedSecurityWords:
		start, length = smb1Fixed, u16(smb1Length)
	}
	if length == 0 || start+length > len(m) {
		return nil
	}
	return m[start : start+length]
}
