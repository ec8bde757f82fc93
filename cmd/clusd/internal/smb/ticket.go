package smb

import "context"

// A standalone smbd refuses every ticket with a PAC, and so every user of a domain. clusd therefore
// checks each ticket itself, by the rules of ClusAPI. It then replaces the ticket in the request
// with one that smbd accepts. smbd cannot decrypt any other ticket.

// checkTicket handles the ticket in a token, if there is one. If the user has access, it rewrites
// the token in place. Otherwise smbd gets the original, and refuses the logon.
func (c *conn) checkTicket(ctx context.Context, token []byte) {
	id, forSmbd, err := c.tickets.Accept(token)
	if err != nil {
		c.delay(ctx, c.cfg.Throttle.Before(c.client.RemoteAddr())+c.refuse(err))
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
	if c.vouchFor(u) {
		copy(token, forSmbd)
	}
}
