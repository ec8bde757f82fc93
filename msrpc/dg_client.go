package msrpc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
)

// DatagramBinding selects the interface and the account of a DatagramClient.
type DatagramBinding struct {
	Interface SyntaxID
	// Level is auth.LevelIntegrity or auth.LevelPrivacy for a logon with NTLMv2, or 0 for none.
	Level                  auth.Level
	User, Domain, Password string
}

// DatagramClient calls one interface over connectionless RPC, in NDR. It is safe for concurrent use.
// Concurrent calls share their context handles. They use separate activities, each with its own
// logon.
type DatagramClient struct {
	nc      net.Conn
	binding DatagramBinding
	space   uuid.UUID
	form    signingForm
	number  func(seq uint32, frag uint16) uint32 // for a signature
	done    chan struct{}                        // closed when the reader has ended
	err     error                                // why; valid after done
	wg      sync.WaitGroup

	mu         sync.Mutex // protects the following
	boot       uint32     // the server's; 0 until known
	activities map[uuid.UUID]*clientActivity
	idle       []*clientActivity
}

// clientActivity runs one call at a time.
type clientActivity struct {
	id      uuid.UUID
	logon   *auth.DatagramInitiator // nil: no authentication
	sec     *packetSecurity
	limits  sendLimits
	packets chan packet // from the reader

	// Guarded by DatagramClient.mu.
	seq     uint32 // of the current or last call
	unacked bool   // the server still holds the last answer
	token   []byte // the answer to the last challenge; only the reader uses it
}

const (
	keepAliveInterval = 20 * time.Second // [MS-RPCE] 3.2.2.2.4
	ackInterval       = 2 * time.Second  // [MS-RPCE] 3.2.2.6.3
	callsPerActivity  = 1 << 15          // so that the numbers of uniqueNumber do not repeat
)

// uniqueNumber gives each fragment of an activity its own sequence number, so that no two are sealed
// with the same key and the server can recognize a replay.
func uniqueNumber(seq uint32, frag uint16) uint32 { return (seq+1)<<16 | uint32(frag) }

// DialDatagrams returns a client for the server at a UDP address. It sends nothing yet.
func DialDatagrams(ctx context.Context, addr string, b DatagramBinding) (*DatagramClient, error) {
	if b.Level != 0 && b.Level != auth.LevelIntegrity && b.Level != auth.LevelPrivacy {
		return nil, fmt.Errorf("authentication level %d is not supported on datagrams", b.Level)
	}
	nc, err := new(net.Dialer).DialContext(ctx, "udp", addr)
	if err != nil {
		return nil, err
	}
	return newDatagramClient(nc, b), nil
}

func newDatagramClient(nc net.Conn, b DatagramBinding) *DatagramClient {
	c := &DatagramClient{
		nc: nc, binding: b, space: randomUUID(), done: make(chan struct{}), activities: map[uuid.UUID]*clientActivity{},
		form: signingForm{padding: paddingUnsigned, gap: verifierGaps[0]}, number: uniqueNumber,
	}
	c.wg.Go(func() {
		defer close(c.done)
		c.err = c.read()
	})
	c.wg.Go(c.maintain)
	return c
}

// RemoteAddr returns the server's address.
func (c *DatagramClient) RemoteAddr() net.Addr { return c.nc.RemoteAddr() }

// Close fails the outstanding calls and closes the socket. The protocol cannot tell the server, which
// keeps open context handles for 5 minutes.
func (c *DatagramClient) Close() error {
	c.acknowledge()
	c.mu.Lock()
	for _, a := range c.activities {
		if !slices.Contains(c.idle, a) {
			h := c.header(pkQuit, a)
			c.send(h.append(nil, nil))
		}
	}
	c.mu.Unlock()
	err := c.nc.Close()
	c.wg.Wait()
	return err
}

// send sends a packet. A failure counts as a lost packet.
func (c *DatagramClient) send(b []byte) { _, _ = c.nc.Write(b) }

// header returns the header of a packet for the current call of a. The caller holds mu.
func (c *DatagramClient) header(t packetType, a *clientActivity) packetHeader {
	return packetHeader{ptype: t, boot: c.boot, seq: a.seq, activity: a.id, iface: c.binding.Interface}
}

// acquire returns an activity for a new call, and the header of its request.
func (c *DatagramClient) acquire() (*clientActivity, packetHeader) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if n := len(c.idle) - 1; n >= 0 {
		a := c.idle[n]
		c.idle = c.idle[:n]
		a.seq++
		return a, c.header(pkRequest, a)
	}
	a := &clientActivity{id: randomUUID(), packets: make(chan packet, 2*maxWindow)}
	if b := &c.binding; b.Level != 0 {
		a.logon = auth.NewDatagramClient(b.User, b.Domain, b.Password)
		a.sec = &packetSecurity{ctx: a.logon.Context(), level: b.Level, form: c.form}
	}
	c.activities[a.id] = a
	return a, c.header(pkRequest, a)
}

// release makes an activity available again, or drops it if its call may still run.
func (c *DatagramClient) release(a *clientActivity, answered bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if answered && a.seq < callsPerActivity {
		a.unacked = true
		c.idle = append(c.idle, a)
	} else {
		delete(c.activities, a.id)
	}
}

// maintain acknowledges answers and keeps the context handles alive.
func (c *DatagramClient) maintain() {
	acks, keepAlives := time.NewTicker(ackInterval), time.NewTicker(keepAliveInterval)
	defer acks.Stop()
	defer keepAlives.Stop()
	indy := packetHeader{ptype: pkRequest, flags: pfMaybe | pfIdempotent | pfNoFack, activity: randomUUID(), iface: syntaxConvc}
	for {
		select {
		case <-c.done:
			return
		case <-acks.C:
			c.acknowledge()
		case <-keepAlives.C:
			c.send(indy.append(nil, appendUUID(nil, &c.space)))
			indy.seq++
		}
	}
}

func (c *DatagramClient) acknowledge() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.idle {
		if a.unacked {
			h := c.header(pkAck, a)
			c.send(h.append(nil, nil))
			a.unacked = false
		}
	}
}

// read answers the server's callbacks and passes all other packets to their activities.
func (c *DatagramClient) read() error {
	buf := make([]byte, maxPacketSize)
	for {
		n, err := c.nc.Read(buf)
		if err != nil {
			return err
		}
		p, err := parsePacket(bytes.Clone(buf[:n]))
		switch {
		case err != nil:
		case p.ptype != pkRequest:
			c.deliver(&p)
		case p.iface == syntaxConv && p.authType == auth.TypeNone:
			if stub, err := c.callback(&p); err == nil {
				h := p.as(pkResponse)
				h.flags = pfNoFack
				c.send(h.append(nil, stub))
			}
		}
	}
}

func (c *DatagramClient) deliver(p *packet) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if a := c.activities[p.activity]; a != nil && a.seq == p.seq {
		select {
		case a.packets <- *p:
		default: // as if the network had lost it
		}
	}
}

// callback serves a call of conv and returns its output stub.
func (c *DatagramClient) callback(p *packet) ([]byte, error) {
	var who whoAreYouIn // all requests start with these fields
	if err := p.decode(&who); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	a, status := c.activities[who.Activity], uint32(statusOK)
	switch {
	case a == nil || a.logon == nil && p.opnum != convWhoAreYou2:
		a, status = &clientActivity{}, uint32(faultBadActivity)
	case c.boot != 0 && c.boot != who.Boot: // the call may have run before the server restarted
		a, status = &clientActivity{}, uint32(faultYouCrashed)
	default:
		c.boot = who.Boot
	}
	seq := a.seq
	if slices.Contains(c.idle, a) { // the request is a duplicate of a finished call
		seq++
	}
	switch p.opnum {
	case convWhoAreYou2:
		return ndr.Append(nil, ndr.Format{}, &whoAreYouOut{Seq: seq, Space: c.space, Status: status})
	case convWhoAreYouAuth:
		var in whoAreYouAuthIn
		err := p.decode(&in)
		if err == nil && status == statusOK {
			a.token, err = a.logon.Answer(in.Token)
		}
		if err != nil {
			return nil, err
		}
		out := tokenPart(a.token, 0, in.Room, status)
		return ndr.Append(nil, ndr.Format{}, &whoAreYouAuthOut{
			Seq: seq, Space: c.space, Room: out.Room, Token: out.Token, Length: out.Length, Status: out.Status,
		})
	case convAuthMore:
		var in authMoreIn
		if err := p.decode(&in); err != nil {
			return nil, err
		}
		return ndr.Append(nil, ndr.Format{}, tokenPart(a.token, in.Offset, in.Room, status))
	}
	return nil, errors.New("unsupported callback")
}

// tokenPart returns at most room bytes of token from offset on.
func tokenPart(token []byte, offset, room, status uint32) *authMoreOut {
	part := token[min(offset, uint32(len(token))):]
	if uint32(len(part)) > room {
		part, status = part[:room], partialCredentials
	}
	return &authMoreOut{Room: room, Token: part, Length: uint32(len(part)), Status: status}
}
