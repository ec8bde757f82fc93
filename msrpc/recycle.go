package msrpc

import "slices"

// noteUse records that a request on the presentation context id has used s, which may be nil.
func (s *secContext) noteUse(id uint16) {
	if s != nil {
		s.shared = s.shared || s.used && s.usedWith != id
		s.used, s.usedWith = true, id
	}
}

// recycle makes room for a presentation context of a DCOM interface, and reports whether it did.
//
// impacket negotiates a new presentation context and logs on again whenever it changes from one
// interface to another, which is several times for each WMI query. It never returns to the old
// contexts. recycle drops the oldest DCOM context that a newer one for the same interface has
// replaced.
func (c *conn) recycle(next *Interface) bool {
	if !next.DCOM {
		return false
	}
	for i, old := range c.contexts {
		same := func(p presContext) bool { return p.iface == old.iface }
		if old.iface == next || old.iface.DCOM && slices.ContainsFunc(c.contexts[i+1:], same) {
			c.contexts = slices.Concat(c.contexts[:i], c.contexts[i+1:]) // a copy: calls point into the old slice
			c.dropSecurityOf(old.id)
			return true
		}
	}
	return false
}

// dropSecurityOf ends the logons that were used only with the presentation context id. It keeps the
// connection's first logon, and all of them while a call is outstanding.
func (c *conn) dropSecurityOf(id uint16) {
	c.mu.Lock()
	busy := len(c.calls) > 0 || c.partial != nil
	c.mu.Unlock()
	if busy {
		return
	}
	for i := len(c.security) - 1; i > 0; i-- {
		sec := c.security[i]
		if !sec.used || sec.shared || sec.usedWith != id || sec.account == nil {
			continue
		}
		c.security = slices.Delete(c.security, i, i+1)
		c.release(sec.account, secCost)
		c.s.mu.Lock()
		c.s.leave(sec.account)
		c.s.mu.Unlock()
	}
}
