package auth

import (
	"fmt"
	"strings"
	"time"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// Message types and application tags of RFC 4120 5.10.
const (
	krbVersion = 5

	tagTicket        = 1
	tagAuthenticator = 2
	tagEncTicket     = 3
	tagAPReq         = 14
	tagAPRep         = 15
	tagEncAPRep      = 27
)

// Bits of KerberosFlags, numbered from the most significant.
const (
	apUseSessionKey = 1 // RFC 4120 5.5.1
	ticketInvalid   = 7 // RFC 4120 5.3
)

func appTag(n uint8) asn1.Tag { return asn1.Tag(n).Constructed() | 0x40 }

// principal is a PrincipalName of RFC 4120 6.2, of at most maxNameParts parts.
type principal struct {
	kind  int64
	parts []string
}

const maxNameParts = 8

func (p principal) String() string { return strings.Join(p.parts, "/") }

func (p principal) equal(q principal) bool {
	return p.String() == q.String() && len(p.parts) == len(q.parts)
}

// encrypted is an EncryptedData, RFC 4120 5.2.9. Byte slices in parsed messages alias the token.
type encrypted struct {
	etype   int32
	kvno    uint32 // 0 if absent
	content []byte
}

// krbKey is an EncryptionKey.
type krbKey struct {
	etype int32
	value []byte
}

// apRequest is an AP-REQ with its ticket, RFC 4120 5.5.1.
type apRequest struct {
	options       uint32
	realm         string
	server        principal
	ticket        encrypted
	authenticator encrypted
}

// encTicket is the decrypted part of a ticket, RFC 4120 5.3.
type encTicket struct {
	flags                    uint32
	key                      krbKey
	realm                    string
	client                   principal
	authTime, start, expires time.Time
	authData                 cryptobyte.String // AuthorizationData; empty when absent
	plain                    []byte            // the whole encoding
}

// authenticator is RFC 4120 5.5.1; checksum is the one of RFC 4121 4.1.1.
type authenticator struct {
	realm        string
	client       principal
	checksumType int64
	checksum     []byte
	usec         int64
	time         time.Time
	subkey       krbKey // value is nil if absent
	seq          uint32
}

// apReply is an EncAPRepPart, RFC 4120 5.5.2.
type apReply struct {
	time   time.Time
	usec   int64
	subkey krbKey
	seq    uint32
}

// der reads DER with a sticky error: after the first failure, all readers of a message return zero
// values.
type der struct {
	s   cryptobyte.String
	bad *bool
}

func newDER(b []byte) der { return der{b, new(bool)} }

func (d *der) fail() { *d.bad = true }

// sub returns the content of the next element, which must have the given tag.
func (d *der) sub(tag asn1.Tag) der {
	in := der{bad: d.bad}
	if *d.bad || !d.s.ReadASN1(&in.s, tag) {
		d.fail()
	}
	return in
}

func (d *der) explicit(n uint8) der { return d.sub(ctxTag(n)) }

func (d *der) optional(n uint8) (der, bool) {
	if *d.bad || !d.s.PeekASN1Tag(ctxTag(n)) {
		return der{bad: d.bad}, false
	}
	return d.explicit(n), true
}

// end fails if any input remains.
func (d *der) end() {
	if !d.s.Empty() {
		d.fail()
	}
}

func (d *der) int() (v int64) {
	if *d.bad || !d.s.ReadASN1Integer(&v) {
		d.fail()
		return 0
	}
	d.end()
	return v
}

func (d *der) octets() []byte {
	in := d.sub(asn1.OCTET_STRING)
	d.end()
	return in.s
}

func (d *der) text() string {
	in := d.sub(asn1.GeneralString)
	return string(in.s)
}

func (d *der) stamp() (t time.Time) {
	if *d.bad || !d.s.ReadASN1GeneralizedTime(&t) {
		d.fail()
		return time.Time{}
	}
	d.end()
	return t
}

// bits reads KerberosFlags: the first 32 bits, bit 0 the most significant.
func (d *der) bits() (v uint32) {
	var b []byte
	in := d.sub(asn1.BIT_STRING)
	if b = in.s; len(b) < 1 {
		d.fail()
		return 0
	}
	for i, o := range b[1:min(len(b), 5)] {
		v |= uint32(o) << (24 - 8*i)
	}
	return v
}

func hasBit(v uint32, n int) bool { return v>>(31-n)&1 != 0 }

func (d *der) principal() (p principal) {
	seq := d.sub(asn1.SEQUENCE)
	kind := seq.explicit(0)
	p.kind = kind.int()
	outer := seq.explicit(1)
	names := outer.sub(asn1.SEQUENCE)
	for !*d.bad && !names.s.Empty() {
		if len(p.parts) == maxNameParts {
			d.fail()
			break
		}
		p.parts = append(p.parts, names.text())
	}
	return p
}

func (d *der) encrypted() (e encrypted) {
	seq := d.sub(asn1.SEQUENCE)
	etype := seq.explicit(0)
	e.etype = int32(etype.int()) //nolint:gosec // an invalid type matches no key
	if kvno, ok := seq.optional(1); ok {
		e.kvno = uint32(kvno.int()) //nolint:gosec // Windows sends 32 bits, sometimes read as signed
	}
	content := seq.explicit(2)
	e.content = content.octets()
	return e
}

func (d *der) key() (k krbKey) {
	seq := d.sub(asn1.SEQUENCE)
	etype := seq.explicit(0)
	k.etype = int32(etype.int()) //nolint:gosec // an invalid type matches no cipher
	value := seq.explicit(1)
	k.value = value.octets()
	return k
}

func (d *der) err(what string) error {
	if *d.bad {
		return fmt.Errorf("%w: malformed Kerberos %s", ErrToken, what)
	}
	return nil
}

// parseAPReq reads an AP-REQ without a GSS header.
func parseAPReq(token []byte) (*apRequest, error) {
	d := newDER(token)
	app := d.sub(appTag(tagAPReq))
	d.end()
	seq := app.sub(asn1.SEQUENCE)
	r := &apRequest{}
	version, kind := seq.explicit(0), seq.explicit(1)
	if version.int() != krbVersion || kind.int() != tagAPReq {
		d.fail()
	}
	options := seq.explicit(2)
	r.options = options.bits()
	outer := seq.explicit(3)
	r.readTicket(&outer)
	last := seq.explicit(4)
	r.authenticator = last.encrypted()
	return r, d.err("AP-REQ")
}

func (r *apRequest) readTicket(d *der) {
	app := d.sub(appTag(tagTicket))
	seq := app.sub(asn1.SEQUENCE)
	version, realm, server, enc := seq.explicit(0), seq.explicit(1), seq.explicit(2), seq.explicit(3)
	if version.int() != krbVersion {
		d.fail()
	}
	r.realm, r.server, r.ticket = realm.text(), server.principal(), enc.encrypted()
}

func parseEncTicket(plain []byte) (*encTicket, error) {
	d := newDER(plain)
	app := d.sub(appTag(tagEncTicket))
	seq := app.sub(asn1.SEQUENCE)
	t := &encTicket{plain: plain}
	flags, key, realm, client := seq.explicit(0), seq.explicit(1), seq.explicit(2), seq.explicit(3)
	t.flags, t.key, t.realm, t.client = flags.bits(), key.key(), realm.text(), client.principal()
	seq.explicit(4) // transited: domain controllers check it
	authTime := seq.explicit(5)
	t.authTime = authTime.stamp()
	t.start = t.authTime
	if start, ok := seq.optional(6); ok {
		t.start = start.stamp()
	}
	expires := seq.explicit(7)
	t.expires = expires.stamp()
	seq.optional(8) // renew-till
	seq.optional(9) // caddr: checking it would refuse clients behind NAT
	if data, ok := seq.optional(10); ok {
		list := data.sub(asn1.SEQUENCE)
		t.authData = list.s
	}
	return t, d.err("ticket")
}

func parseAuthenticator(plain []byte) (*authenticator, error) {
	d := newDER(plain)
	app := d.sub(appTag(tagAuthenticator))
	seq := app.sub(asn1.SEQUENCE)
	a := &authenticator{}
	version, realm, client := seq.explicit(0), seq.explicit(1), seq.explicit(2)
	if version.int() != krbVersion {
		d.fail()
	}
	a.realm, a.client = realm.text(), client.principal()
	if sum, ok := seq.optional(3); ok {
		in := sum.sub(asn1.SEQUENCE)
		kind, value := in.explicit(0), in.explicit(1)
		a.checksumType, a.checksum = kind.int(), value.octets()
	}
	usec, stamp := seq.explicit(4), seq.explicit(5)
	a.usec, a.time = usec.int(), stamp.stamp()
	if key, ok := seq.optional(6); ok {
		a.subkey = key.key()
	}
	if number, ok := seq.optional(7); ok {
		a.seq = uint32(number.int()) //nolint:gosec // old clients send it signed
	}
	return a, d.err("authenticator")
}

// parseAPRep reads an AP-REP without a GSS header.
func parseAPRep(token []byte) (encrypted, error) {
	d := newDER(token)
	app := d.sub(appTag(tagAPRep))
	d.end()
	seq := app.sub(asn1.SEQUENCE)
	version, kind, enc := seq.explicit(0), seq.explicit(1), seq.explicit(2)
	if version.int() != krbVersion || kind.int() != tagAPRep {
		d.fail()
	}
	return enc.encrypted(), d.err("AP-REP")
}

func parseEncAPRep(plain []byte) (*apReply, error) {
	d := newDER(plain)
	app := d.sub(appTag(tagEncAPRep))
	seq := app.sub(asn1.SEQUENCE)
	r := &apReply{}
	stamp, usec := seq.explicit(0), seq.explicit(1)
	r.time, r.usec = stamp.stamp(), usec.int()
	if key, ok := seq.optional(2); ok {
		r.subkey = key.key()
	}
	if number, ok := seq.optional(3); ok {
		r.seq = uint32(number.int()) //nolint:gosec // old clients send it signed
	}
	return r, d.err("AP-REP")
}

// authEntry finds the first element of a type in AuthorizationData, also inside AD-IF-RELEVANT
// (RFC 4120 5.2.6).
func authEntry(list cryptobyte.String, kind int64, depth int) ([]byte, error) {
	const ifRelevant, maxDepth = 1, 3
	d := der{list, new(bool)}
	for !*d.bad && !d.s.Empty() {
		seq := d.sub(asn1.SEQUENCE)
		typ, data := seq.explicit(0), seq.explicit(1)
		got, content := typ.int(), data.octets()
		if got == kind && !*d.bad {
			return content, nil
		}
		if got == ifRelevant && depth < maxDepth {
			in := der{content, d.bad}
			inner := in.sub(asn1.SEQUENCE)
			if found, err := authEntry(inner.s, kind, depth+1); found != nil || err != nil {
				return found, err
			}
		}
	}
	return nil, d.err("authorization data")
}

// builder writes DER of Kerberos.
type builder struct{ *cryptobyte.Builder }

func newBuilder() builder { return builder{cryptobyte.NewBuilder(nil)} }

func (b builder) in(tag asn1.Tag, write func(b builder)) {
	b.AddASN1(tag, func(c *cryptobyte.Builder) { write(builder{c}) })
}

func (b builder) int(n uint8, v int64) {
	b.in(ctxTag(n), func(b builder) { b.AddASN1Int64(v) })
}

func (b builder) octets(n uint8, v []byte) {
	b.in(ctxTag(n), func(b builder) { b.AddASN1OctetString(v) })
}

func (b builder) text(tag asn1.Tag, v string) {
	b.in(tag, func(b builder) {
		b.in(asn1.GeneralString, func(b builder) { b.AddBytes([]byte(v)) })
	})
}

func (b builder) stamp(n uint8, t time.Time) {
	b.in(ctxTag(n), func(b builder) { b.AddASN1GeneralizedTime(t.UTC()) })
}

func (b builder) key(n uint8, k krbKey) {
	b.in(ctxTag(n), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			b.int(0, int64(k.etype))
			b.octets(1, k.value)
		})
	})
}

func (b builder) principal(n uint8, p principal) {
	b.in(ctxTag(n), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			b.int(0, p.kind)
			b.in(ctxTag(1), func(b builder) {
				b.in(asn1.SEQUENCE, func(b builder) {
					for _, part := range p.parts {
						b.in(asn1.GeneralString, func(b builder) { b.AddBytes([]byte(part)) })
					}
				})
			})
		})
	})
}

func (b builder) encrypted(n uint8, e encrypted) {
	b.in(ctxTag(n), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			b.int(0, int64(e.etype))
			if e.kvno != 0 {
				b.int(1, int64(e.kvno))
			}
			b.octets(2, e.content)
		})
	})
}

// marshalAPRep builds an AP-REP around an encrypted part.
func marshalAPRep(e encrypted) ([]byte, error) {
	b := newBuilder()
	b.in(appTag(tagAPRep), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			b.int(0, krbVersion)
			b.int(1, tagAPRep)
			b.encrypted(2, e)
		})
	})
	return b.Bytes()
}

func (r *apReply) marshal() ([]byte, error) {
	b := newBuilder()
	b.in(appTag(tagEncAPRep), func(b builder) {
		b.in(asn1.SEQUENCE, func(b builder) {
			b.stamp(0, r.time)
			b.int(1, r.usec)
			if r.subkey.value != nil {
				b.key(2, r.subkey)
			}
			b.int(3, int64(r.seq))
		})
	})
	return b.Bytes()
}
