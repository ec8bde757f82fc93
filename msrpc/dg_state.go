package msrpc

import (
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// This file creates and expires the state of clients that have answered a callback. All of it is
// guarded by datagramListener.mu.

const (
	activityLifetime = 5 * time.Minute   // without a packet; also that of an address space ([MS-RPCE] 3.2.3.1.6)
	fragmentLifetime = 15 * time.Second  // of an incomplete request, without a new fragment
	evictionAge      = 150 * time.Second // longer than a duplicate lives, and than Windows keeps an unused activity
	sweepInterval    = time.Second
)

// datagramHost is the state of one client address.
type datagramHost struct {
	addr, site netip.Addr // see SiteOf
	peer       *peer
	activities map[*activity]struct{}
	spaces     map[uuid.UUID][]*addressSpace // one for each account
	reported   map[signingForm]bool          // forms that are in the log
}

// addressSpace is a client process ([MS-RPCE] 3.2.3.1.6). Its activities share context handles, as
// the connections of an association group do. It belongs to one address and one account.
type addressSpace struct {
	host    *datagramHost
	assoc   *Assoc
	account *peer // host.peer.unauthed if the client does not authenticate
	users   int   // activities and running calls
	last    int64 // when the last packet arrived
}

// charge takes n bytes from the budgets of the space's address and account.
func (sp *addressSpace) charge(n int64) bool {
	full := takeBoth(sp.host.peer, sp.account, memoryOf, n)
	if full != nil {
		full.refused("octets")
	}
	return full == nil
}

func (sp *addressSpace) release(n int64) { releaseBoth(sp.host.peer, sp.account, memoryOf, n) }

// admit creates the activity of a logon, or gives an existing one a new security context and port.
// An existing activity keeps its calls, so that none runs again.
func (l *datagramListener) admit(key logonKey, spaceID uuid.UUID, sec *packetSecurity) (*activity, Fault) {
	a := l.activities[key.activity]
	if a != nil && a.from.Addr() != key.from.Addr() {
		return nil, FaultAccessDenied
	}
	remote := net.UDPAddrFromAddrPort(key.from)
	sp := l.space(l.host(remote), spaceID, sec)
	switch {
	case sp == nil:
		return nil, FaultServerTooBusy
	case a != nil && a.space != sp:
		return nil, FaultAccessDenied
	case a == nil:
		if !l.makeRoom(sp.host) || !sp.charge(secCost) {
			return nil, FaultServerTooBusy
		}
		a = &activity{l: l, id: key.activity, space: sp}
		l.activities[a.id], sp.host.activities[a] = a, struct{}{}
		sp.users++
	}
	a.from, a.remote, a.sec, a.checked, a.highest = key.from, remote, sec, l.now, -1
	a.touch()
	return a, 0
}

func (l *datagramListener) host(remote net.Addr) *datagramHost {
	addr := hostOf(remote)
	if l.hosts[addr] == nil {
		l.hosts[addr] = &datagramHost{
			addr: addr, site: SiteOf(remote), peer: l.s.holdPeer(SiteOf(remote)), activities: map[*activity]struct{}{},
			spaces: map[uuid.UUID][]*addressSpace{}, reported: map[signingForm]bool{},
		}
	}
	return l.hosts[addr]
}

// space finds or creates an address space. It returns nil if a memory budget is exhausted.
func (l *datagramListener) space(h *datagramHost, id uuid.UUID, sec *packetSecurity) *addressSpace {
	sp := &addressSpace{host: h, account: h.peer.unauthed, last: l.now}
	if sec != nil {
		sp.account = l.s.holdAccount(sec.ctx.Identity().Account())
	}
	if i := slices.IndexFunc(h.spaces[id], func(old *addressSpace) bool { return old.account == sp.account }); i >= 0 {
		l.dropAccount(sp)
		return h.spaces[id][i]
	}
	if !sp.charge(secCost) {
		l.dropAccount(sp)
		return nil
	}
	sp.assoc = &Assoc{peer: h.peer, account: sp.account, maxHandles: l.s.limits.Handles, log: l.s.log}
	h.spaces[id] = append(h.spaces[id], sp)
	return sp
}

func (l *datagramListener) dropAccount(sp *addressSpace) {
	if sp.account != sp.host.peer.unauthed {
		l.s.dropAccount(sp.account)
	}
}

// makeRoom applies the limits on connections to activities. A client cannot close an activity, so
// at a limit the host's longest unused one is dropped if it is old enough.
func (l *datagramListener) makeRoom(h *datagramHost) bool {
	if len(h.activities) < l.s.limits.ConnsPerAddr && len(l.activities) < l.s.limits.Conns {
		return true
	}
	var oldest *activity
	for a := range h.activities {
		if l.now-a.last > int64(evictionAge) && (oldest == nil || a.last < oldest.last) {
			oldest = a
		}
	}
	if oldest == nil {
		h.peer.refused("connections")
		return false
	}
	l.dropActivity(oldest)
	return true
}

func (l *datagramListener) dropActivity(a *activity) {
	a.endCall()
	delete(l.activities, a.id)
	delete(a.space.host.activities, a)
	a.space.release(secCost)
	a.space.users--
}

// keepAlive handles convc_indy, which has no response. [C706] gives it the address space as its
// argument, and [MS-RPCE] 3.2.2.6.2 the activity.
func (l *datagramListener) keepAlive(p *packet, from netip.AddrPort) {
	const size = 16
	h := l.hosts[from.Addr()]
	if h == nil || len(p.body) < size {
		return
	}
	id := p.order.uuid(p.body)
	for _, sp := range h.spaces[id] {
		sp.last = l.now
	}
	for _, a := range []*activity{l.activities[id], l.activities[p.activity]} {
		if a != nil && a.space.host == h {
			a.touch()
		}
	}
}

func (l *datagramListener) sweepRegularly() {
	tick := time.NewTicker(sweepInterval)
	defer tick.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case <-tick.C:
			l.sweep(false)
		}
	}
}

// sweep drops the state that has expired, or all state, and runs down its context handles.
func (l *datagramListener) sweep(all bool) {
	spaces, hosts := l.expire(all)
	for _, sp := range spaces {
		sp.assoc.Close()
		sp.release(secCost)
		l.dropAccount(sp)
	}
	for _, h := range hosts {
		l.s.dropPeer(h.site)
	}
}

// expire advances the coarse clock. It returns the address spaces and hosts that it has removed.
func (l *datagramListener) expire(all bool) (spaces []*addressSpace, hosts []*datagramHost) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.now = l.s.now()
	past := func(since int64, limit time.Duration) bool { return all || l.now-since > int64(limit) }
	for _, g := range l.logons {
		if g.state == logonChecking && past(g.since, 4*l.s.limits.Handshake) || g.state != logonChecking && past(g.since, logonLifetime) {
			g.refuse(FaultServerTooBusy)
			g.forget()
		}
	}
	for _, a := range l.activities {
		switch {
		case past(a.last, activityLifetime):
			l.dropActivity(a)
		case a.call != nil && a.call.state == callReceiving && past(a.call.progress, fragmentLifetime):
			a.call.refuse(FaultProto)
		}
	}
	for _, h := range l.hosts {
		for id, list := range h.spaces {
			h.spaces[id] = slices.DeleteFunc(list, func(sp *addressSpace) bool {
				over := sp.users == 0 && (past(sp.last, activityLifetime) || !sp.assoc.hasHandles())
				if over {
					spaces = append(spaces, sp)
				}
				return over
			})
			if len(h.spaces[id]) == 0 {
				delete(h.spaces, id)
			}
		}
		if len(h.spaces) == 0 {
			delete(l.hosts, h.addr)
			hosts = append(hosts, h)
		}
	}
	return spaces, hosts
}
