package msrpc

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

const (
	maxLogons        = 1024             // pending logons of a socket
	maxLogonsPerAddr = 64               // the same per address
	logonLifetime    = 10 * time.Second // to answer the callback; also how long a refusal is kept
)

type logonKey struct {
	activity uuid.UUID
	from     netip.AddrPort
}

type logonState uint8

const (
	logonAsking   logonState = iota // waiting for the answer to a callback
	logonChecking                   // a goroutine checks the answer
	logonRefused
)

// pendingLogon is a request of an unknown activity, or with an unknown security context. The server
// holds one fragment of it and calls the client back ([MS-RPCE] 3.2.3.5.4.2). The callback's
// activity is random, so an answer proves the source address.
type pendingLogon struct {
	l        *datagramListener
	key      logonKey
	held     packet
	state    logonState
	since    int64
	credit   int   // bytes that may still be sent
	refusal  Fault // in logonRefused
	callback packetHeader
	question []byte                 // stub of the callback
	acceptor *auth.DatagramAcceptor // nil if the client does not authenticate

	// The client's answer.
	seq   uint32
	space uuid.UUID
	token []byte
}

// logOn starts a logon for the request p, or continues the one in progress.
func (l *datagramListener) logOn(p *packet, from netip.AddrPort) {
	g := l.logons[logonKey{p.activity, from}]
	if g != nil && g.state != logonChecking && p.seq > g.held.seq {
		g.forget()
		g = nil
	}
	if g == nil {
		var f Fault
		if g, f = l.newLogon(p, from); f != 0 {
			l.reject(p, from, f)
		}
	}
	if g != nil && p.seq == g.held.seq {
		g.prompt(p)
	}
}

// newLogon returns a pending logon or the reason to reject the request. It returns neither if there
// are too many, so that the client tries again.
func (l *datagramListener) newLogon(p *packet, from netip.AddrPort) (*pendingLogon, Fault) {
	mech, _ := l.s.mechs[auth.TypeNTLM].(*auth.NTLM)
	v, signed := p.verifier()
	iface := l.lookup(&p.iface)
	switch {
	case iface == nil:
		l.s.observer.UnknownInterface(net.UDPAddrFromAddrPort(from), p.iface)
		return nil, FaultUnkIf
	case l.finishing:
		return nil, FaultServerTooBusy
	case p.authType != auth.TypeNone && (p.authType != auth.TypeNTLM || mech == nil):
		return nil, faultUnknownAuth
	case p.authType == auth.TypeNone && iface.MinLevel > auth.LevelNone,
		p.authType != auth.TypeNone && (!signed || v.level != auth.LevelIntegrity && v.level != auth.LevelPrivacy):
		return nil, FaultAccessDenied
	case len(l.logons) >= maxLogons || l.logonsOf[from.Addr()] >= maxLogonsPerAddr:
		l.s.countRefusal("datagram logons")
		return nil, 0
	}
	g := &pendingLogon{l: l, key: logonKey{p.activity, from}, held: *p, since: l.now}
	g.held.raw = bytes.Clone(p.raw)
	g.held.body = g.held.raw[packetHeaderSize:][:len(p.body)]
	g.callback = packetHeader{ptype: pkRequest, flags: pfIdempotent | pfNoFack, activity: randomUUID(), iface: syntaxConv}
	if signed {
		g.acceptor = mech.NewDatagramAcceptor(v.level)
		token := g.acceptor.Challenge()
		g.ask(convWhoAreYouAuth, &whoAreYouAuthIn{Activity: p.activity, Boot: l.boot, Token: token, Length: uint32(len(token)), Room: convTokenRoom})
	} else {
		g.ask(convWhoAreYou2, &whoAreYouIn{Activity: p.activity, Boot: l.boot})
	}
	l.logons[g.key], l.callbacks[g.callback.activity] = g, g
	l.logonsOf[from.Addr()]++
	return g, 0
}

// ask sets the callback that prompt sends.
func (g *pendingLogon) ask(opnum uint16, in any) {
	stub, err := ndr.Append(nil, ndr.Format{}, in)
	if err != nil {
		panic(err) // the types are this package's
	}
	g.callback.opnum, g.question = opnum, stub
}

func (g *pendingLogon) forget() {
	l := g.l
	if l.logons[g.key] != g {
		return
	}
	delete(l.logons, g.key)
	delete(l.callbacks, g.callback.activity)
	addr := g.key.from.Addr()
	if l.logonsOf[addr]--; l.logonsOf[addr] == 0 {
		delete(l.logonsOf, addr)
	}
}

// refuse keeps the refusal for a while, so that repeats of the request do not count as further
// attempts.
func (g *pendingLogon) refuse(f Fault) { g.state, g.refusal, g.since = logonRefused, f, g.l.now }

// prompt answers a packet of the client with one packet. The server repeats nothing on its own.
func (g *pendingLogon) prompt(p *packet) {
	l, from := g.l, g.key.from
	switch g.state {
	case logonAsking:
		g.credit += amplification * len(p.raw)
		if size := packetHeaderSize + len(g.question); size <= g.credit && l.mayAnswer(from) {
			g.credit -= size
			l.send(g.callback.append(l.out[:0], g.question), from)
			g.callback.serial++
		}
	case logonChecking:
		if !g.held.has(pfFrag) { // WORKING means that all fragments have arrived
			l.answerUnproven(p, from, pkWorking, nil)
		}
	case logonRefused:
		l.reject(p, from, g.refusal)
	}
}

// control handles a control packet for the held call.
func (g *pendingLogon) control(p *packet) {
	if p.ptype == pkPing {
		g.prompt(p)
	}
	if p.ptype == pkQuit {
		g.refuse(FaultCancel)
		g.l.answerUnproven(p, g.key.from, pkQuack, nil)
	}
}

// callbackAnswered handles a RESPONSE, FAULT or REJECT. Anything but the answer to a callback is
// dropped, and a failed callback gets no answer either.
func (l *datagramListener) callbackAnswered(p *packet, from netip.AddrPort) {
	g := l.callbacks[p.activity]
	if g == nil || g.key.from != from || g.state != logonAsking || p.seq != g.callback.seq {
		return
	}
	l.unproven.refund(from.Addr())
	status, err := g.readAnswer(p)
	switch {
	case err != nil || status != statusOK && status != partialCredentials:
		l.s.log.Debug().Err(err).Uint32("status", status).Stringer("remote", from).Msg("callback failed")
		g.refuse(faultWhoAreYou)
	case g.seq != g.held.seq: // an old duplicate, whose call may have run before its activity expired
		g.forget()
	case status == partialCredentials:
		g.callback.seq++
		g.ask(convAuthMore, &authMoreIn{Activity: g.key.activity, Boot: l.boot, Offset: uint32(len(g.token)), Room: convTokenRoom})
		g.prompt(p)
	default:
		g.state = logonChecking
		l.wg.Go(g.check)
	}
}

// readAnswer stores the client's answer to the current callback and returns its status.
func (g *pendingLogon) readAnswer(p *packet) (status uint32, err error) {
	var part []byte
	switch {
	case p.ptype != pkResponse:
		return 0, p.status()
	case p.frag != 0 || !p.isLast():
		return 0, errors.New("the answer has several fragments")
	case g.callback.opnum == convWhoAreYou2:
		var out whoAreYouOut
		err = p.decode(&out)
		g.seq, g.space, status = out.Seq, out.Space, out.Status
	case g.callback.opnum == convWhoAreYouAuth:
		out := whoAreYouAuthOut{Room: convTokenRoom}
		err = p.decode(&out)
		g.seq, g.space, status, part = out.Seq, out.Space, out.Status, out.Token
	default:
		out := authMoreOut{Room: convTokenRoom}
		err = p.decode(&out)
		status, part = out.Status, out.Token
	}
	if len(g.token)+len(part) > maxConvToken || status == partialCredentials && (len(part) == 0 || g.acceptor == nil) {
		return status, errors.New("the token is too long or does not end")
	}
	g.token = append(g.token, part...)
	return status, err
}

// check authenticates the client and then handles the held fragment. It runs on its own goroutine,
// because the throttle and a domain controller can make it wait.
func (g *pendingLogon) check() {
	defer g.l.recoverPanic()
	var sec *packetSecurity
	if g.acceptor != nil {
		var f Fault
		if sec, f = g.authenticate(); f != 0 {
			g.fail(f)
			return
		}
	}
	if c := g.establish(sec); c != nil {
		c.dispatch()
	}
}

// authenticate checks the client's token.
func (g *pendingLogon) authenticate() (*packetSecurity, Fault) {
	s, remote := g.l.s, net.UDPAddrFromAddrPort(g.key.from)
	throttle := s.Throttle()
	if !g.wait(throttle.Before(remote)) {
		return nil, FaultServerTooBusy
	}
	ctx, err := g.acceptor.Accept(g.token)
	var delay time.Duration
	if err != nil {
		s.auditRefusal(remote, err)
		delay = throttle.Refused(remote, err)
	} else {
		delay = throttle.Accepted(remote, ctx.Identity().User)
	}
	if !g.wait(delay) {
		return nil, FaultServerTooBusy // whether or not the password was right
	}
	if err != nil {
		return nil, FaultAccessDenied
	}
	v, _ := g.held.verifier()
	return &packetSecurity{ctx: ctx, level: v.level, key: v.key, form: signingForm{numbering: anyNumbering, gap: v.gap}}, 0
}

// signedWith reports whether the held fragment is signed with sec. If not, it logs what is needed to
// work out how the client signs.
func (g *pendingLogon) signedWith(sec packetSecurity) bool {
	trial, _ := parsePacket(bytes.Clone(g.held.raw)) // it was parsed before; open decrypts in place
	v, _ := trial.verifier()
	_, ok := sec.open(&trial, &v)
	if !ok {
		g.l.s.log.Warn().Stringer("remote", g.key.from).Str("user", sec.ctx.Identity().User).Uint32("call", trial.seq).
			Uint16("fragment", trial.frag).Int("stub_bytes", len(trial.body)).Hex("after_stub", trial.raw[packetHeaderSize+len(trial.body):]).
			Msg("request refused: the logon succeeded, but the signature of the datagram matches no known form")
	}
	return ok
}

// wait applies a delay of the throttle. It returns false if the logon must not be answered.
func (g *pendingLogon) wait(d time.Duration) bool {
	if d == 0 {
		return true
	}
	timer := time.NewTimer(min(d, g.l.s.limits.Handshake))
	defer timer.Stop()
	select {
	case <-timer.C:
		return d <= g.l.s.limits.Handshake
	case <-g.l.ctx.Done():
		return false
	}
}

func (g *pendingLogon) fail(f Fault) {
	g.l.mu.Lock()
	defer g.l.mu.Unlock()
	g.refuse(f)
	g.prompt(&g.held)
}

// establish gives the activity its security context and passes the held fragment to it.
func (g *pendingLogon) establish(sec *packetSecurity) *datagramCall {
	l := g.l
	l.mu.Lock()
	defer l.mu.Unlock()
	if g.state != logonChecking { // the client has cancelled the call
		return nil
	}
	a, f := l.admit(g.key, g.space, sec)
	if f != 0 {
		g.refuse(f)
		g.prompt(&g.held)
		return nil
	}
	g.forget()
	if sec == nil {
		return a.request(&g.held)
	}
	l.s.auditLogon(a.remote, sec.ctx.Identity(), auth.TypeNTLM, sec.level)
	if int64(g.held.seq) >= a.next && !g.signedWith(*sec) { // the call ends, and the logon stays
		a.endCall()
		a.newCall(&g.held, a.highest, 0).refuse(FaultSecPackage)
		return nil
	}
	return a.request(&g.held)
}
