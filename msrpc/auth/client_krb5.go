package auth

import (
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"sync"
	"time"
)

// ServiceTicket is a ticket and session key that a client obtained from a KDC for one service.
type ServiceTicket struct {
	Ticket      []byte   // DER of the Ticket
	Client      []string // components of the client's principal name
	ClientRealm string
	EType       int32 // of the session key
	Key         []byte
	Now         func() time.Time // nil: time.Now
}

// krbInitiator is the client side of DCE-style Kerberos. Like the other clients it is meant for
// tests and tools, but it does verify that the server knows the service key.
type krbInitiator struct {
	t       ServiceTicket
	key     krbKey
	subkey  krbKey
	seq     uint32
	state   krbState
	ctx     *krbContext
	scratch sync.Pool
	auth    authenticator
}

// NewKerberosClient creates an initiator for auth type TypeKerberos. It asks for signing and
// sealing.
func NewKerberosClient(t ServiceTicket) Initiator { return newKrbInitiator(t) }

func newKrbInitiator(t ServiceTicket) *krbInitiator {
	if t.Now == nil {
		t.Now = time.Now
	}
	return &krbInitiator{t: t, key: krbKey{t.EType, t.Key}}
}

func (c *krbInitiator) Context() Context {
	if c.state != krbDone {
		return nil
	}
	return c.ctx
}

func (c *krbInitiator) Init(token []byte) (reply []byte, done bool, err error) {
	switch c.state {
	case krbStart:
		reply, err = c.request()
		c.state = krbReplied
	case krbReplied:
		reply, err = c.confirm(token)
		c.state = krbDone
	case krbDone, krbDead:
		err = fmt.Errorf("%w: Kerberos handshake has already ended", ErrToken)
	}
	if err != nil {
		c.state, c.ctx = krbDead, nil
		return nil, false, err
	}
	return reply, c.state == krbDone, nil
}

const krbClientFlags = gssMutual | gssReplay | gssSequence | gssConf | gssInteg | gssDCEStyle

// request builds the AP-REQ.
func (c *krbInitiator) request() ([]byte, error) {
	var b [4]byte
	rand.Read(b[:])
	now := c.t.Now().UTC()
	c.subkey, c.seq = c.key.newSubkey(), binary.LittleEndian.Uint32(b[:])>>2
	sum := make([]byte, gssFlagsStart+4)
	binary.LittleEndian.PutUint32(sum, gssBindings)
	binary.LittleEndian.PutUint32(sum[gssFlagsStart:], krbClientFlags)
	c.auth = authenticator{
		realm: c.t.ClientRealm, client: principal{1, c.t.Client}, checksumType: checksumGSS, checksum: sum,
		usec: int64(now.Nanosecond() / 1000), time: now.Truncate(time.Second), subkey: c.subkey, seq: c.seq,
	}
	plain, err := c.auth.marshal()
	if err != nil {
		return nil, err
	}
	enc, err := c.key.encrypt(plain, usageAuthenticator)
	if err != nil {
		return nil, err
	}
	return marshalAPReq(c.t.Ticket, enc)
}

// confirm checks the AP-REP and makes the third leg.
func (c *krbInitiator) confirm(token []byte) ([]byte, error) {
	enc, err := parseAPRep(token)
	if err != nil {
		return nil, err
	}
	plain, err := c.key.decrypt(enc, usageAPRep)
	if err != nil {
		return nil, fmt.Errorf("%w: the server does not know the key of its service", ErrLogonFailed)
	}
	r, err := parseEncAPRep(plain)
	if err != nil {
		return nil, err
	}
	if !r.time.Equal(c.auth.time) || r.usec != c.auth.usec || r.subkey.value == nil {
		return nil, fmt.Errorf("%w: the server's response belongs to another request", ErrLogonFailed)
	}
	id := Identity{User: principal{1, c.t.Client}.String(), Domain: c.t.ClientRealm}
	if c.ctx, err = newKrbContext(id, krbClientFlags, r.subkey, c.seq, r.seq, true, &c.scratch); err != nil {
		return nil, err
	}
	last, err := (&apReply{time: r.time, usec: r.usec, seq: r.seq}).marshal()
	if err != nil {
		return nil, err
	}
	if enc, err = c.key.encrypt(last, usageAPRep); err != nil {
		return nil, err
	}
	return marshalAPRep(enc)
}

func (a *authenticator) marshal() ([]byte, error) {
	b := newBuilder()
	b.in(appTag(tagAuthenticator), func(b builder) {
		b.in(tagSequence, func(b builder) {
			b.int(0, krbVersion)
			b.text(ctxTag(1), a.realm)
			b.principal(2, a.client)
			b.in(ctxTag(3), func(b builder) {
				b.in(tagSequence, func(b builder) {
					b.int(0, a.checksumType)
					b.octets(1, a.checksum)
				})
			})
			b.int(4, a.usec)
			b.stamp(5, a.time)
			b.key(6, a.subkey)
			b.int(7, int64(a.seq))
		})
	})
	return b.Bytes()
}

// marshalAPReq builds an AP-REQ that asks for mutual authentication.
func marshalAPReq(ticket []byte, enc encrypted) ([]byte, error) {
	const mutual = 0x20 // of the first byte of ap-options
	b := newBuilder()
	b.in(appTag(tagAPReq), func(b builder) {
		b.in(tagSequence, func(b builder) {
			b.int(0, krbVersion)
			b.int(1, tagAPReq)
			b.in(ctxTag(2), func(b builder) { b.in(tagBitString, func(b builder) { b.AddBytes([]byte{0, mutual, 0, 0, 0}) }) })
			b.in(ctxTag(3), func(b builder) { b.AddBytes(ticket) })
			b.encrypted(4, enc)
		})
	})
	return b.Bytes()
}
