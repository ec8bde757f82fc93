package auth

import (
	"fmt"

	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// Object identifiers as DER contents, as they are compared and sent.
const (
	oidSPNEGO = "\x2b\x06\x01\x05\x05\x02"                 // 1.3.6.1.5.5.2
	oidNTLM   = "\x2b\x06\x01\x04\x01\x82\x37\x02\x02\x0a" // 1.3.6.1.4.1.311.2.2.10
	oidKrb5   = "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"     // 1.2.840.113554.1.2.2
	oidMSKrb5 = "\x2a\x86\x48\x82\xf7\x12\x01\x02\x02"     // 1.2.840.48018.1.2.2, [MS-SPNG] 3.1.5.2
)

// negState of RFC 4178, 4.2.2.
const (
	stateCompleted  = 0
	stateIncomplete = 1
	stateReject     = 2
	stateRequestMIC = 3
	stateAbsent     = -1
)

const (
	// Limits on the mechanism list of an initial token.
	maxMechs    = 32
	maxMechList = 1024
)

const (
	tagOID       = asn1.OBJECT_IDENTIFIER
	tagSequence  = asn1.SEQUENCE
	tagBitString = asn1.BIT_STRING
)

var (
	tagGSS      = asn1.Tag(0).Constructed() | 0x40 // [APPLICATION 0], RFC 2743 3.1
	errBadInit  = fmt.Errorf("%w: malformed SPNEGO negTokenInit", ErrToken)
	errBadResp  = fmt.Errorf("%w: malformed SPNEGO negTokenResp", ErrToken)
	errNoHeader = fmt.Errorf("%w: SPNEGO does not begin with a negTokenInit", ErrToken)
)

func ctxTag(n uint8) asn1.Tag { return asn1.Tag(n).ContextSpecific().Constructed() }

// negTokenInit is RFC 4178 4.2.1 or NegTokenInit2 of [MS-SPNG] 2.2.1. Its fields alias the token.
type negTokenInit struct {
	list  []byte   // MechTypeList as sent, with tag and length; the MIC covers it
	mechs [][]byte // contents of the OIDs
	token []byte   // of the first mechanism; empty when absent
}

func parseInit(token []byte) (*negTokenInit, error) {
	in := cryptobyte.String(token)
	var gss, oid, choice, seq, outer, mechs cryptobyte.String
	if !in.ReadASN1(&gss, tagGSS) || !in.Empty() || !gss.ReadASN1(&oid, asn1.OBJECT_IDENTIFIER) || string(oid) != oidSPNEGO {
		return nil, errNoHeader
	}
	if !gss.ReadASN1(&choice, ctxTag(0)) || !gss.Empty() || !choice.ReadASN1(&seq, asn1.SEQUENCE) || !choice.Empty() ||
		!seq.ReadASN1(&outer, ctxTag(0)) || len(outer) > maxMechList {
		return nil, errBadInit
	}
	t := &negTokenInit{list: outer}
	if !outer.ReadASN1(&mechs, asn1.SEQUENCE) || !outer.Empty() {
		return nil, errBadInit
	}
	for !mechs.Empty() {
		if !mechs.ReadASN1(&oid, asn1.OBJECT_IDENTIFIER) || len(t.mechs) == maxMechs {
			return nil, errBadInit
		}
		t.mechs = append(t.mechs, oid)
	}
	// reqFlags [1] must be ignored ([MS-SPNG] 3.1.5.3); [3] and [4] are hints, or a MIC that proves
	// nothing yet.
	var skipped cryptobyte.String
	var present bool
	if !seq.ReadOptionalASN1(&skipped, &present, ctxTag(1)) {
		return nil, errBadInit
	}
	if !optionalOctets(&seq, 2, &t.token) {
		return nil, errBadInit
	}
	for n := uint8(3); n <= 4; n++ {
		if !seq.ReadOptionalASN1(&skipped, &present, ctxTag(n)) {
			return nil, errBadInit
		}
	}
	if !seq.Empty() {
		return nil, errBadInit
	}
	return t, nil
}

// optionalOctets reads an octet string tagged n into out, and leaves out nil if there is none.
func optionalOctets(s *cryptobyte.String, n uint8, out *[]byte) bool {
	var inner, v cryptobyte.String
	var present bool
	if !s.ReadOptionalASN1(&inner, &present, ctxTag(n)) {
		return false
	}
	if present {
		if !inner.ReadASN1(&v, asn1.OCTET_STRING) || !inner.Empty() {
			return false
		}
		*out = v
	}
	return true
}

// negTokenResp is RFC 4178 4.2.2. Fields read alias the token.
type negTokenResp struct {
	state      int // stateAbsent when not there
	mech       []byte
	token, mic []byte // nil when absent
}

func parseResp(token []byte) (*negTokenResp, error) {
	in := cryptobyte.String(token)
	var choice, seq, inner, v cryptobyte.String
	if !in.ReadASN1(&choice, ctxTag(1)) || !in.Empty() || !choice.ReadASN1(&seq, asn1.SEQUENCE) || !choice.Empty() {
		return nil, errBadResp
	}
	t := &negTokenResp{state: stateAbsent}
	var present bool
	if !seq.ReadOptionalASN1(&inner, &present, ctxTag(0)) {
		return nil, errBadResp
	}
	if present {
		if !inner.ReadASN1(&v, asn1.ENUM) || !inner.Empty() || len(v) != 1 || v[0] > stateRequestMIC {
			return nil, errBadResp
		}
		t.state = int(v[0])
	}
	if !seq.ReadOptionalASN1(&inner, &present, ctxTag(1)) {
		return nil, errBadResp
	}
	if present {
		if !inner.ReadASN1(&v, asn1.OBJECT_IDENTIFIER) || !inner.Empty() {
			return nil, errBadResp
		}
		t.mech = v
	}
	if !optionalOctets(&seq, 2, &t.token) || !optionalOctets(&seq, 3, &t.mic) || !seq.Empty() {
		return nil, errBadResp
	}
	return t, nil
}

func addOctets(b *cryptobyte.Builder, n uint8, octets []byte) {
	if octets == nil {
		return
	}
	b.AddASN1(ctxTag(n), func(b *cryptobyte.Builder) { b.AddASN1OctetString(octets) })
}

func addOID(b *cryptobyte.Builder, oid []byte) {
	b.AddASN1(asn1.OBJECT_IDENTIFIER, func(b *cryptobyte.Builder) { b.AddBytes(oid) })
}

func (t *negTokenResp) marshal() ([]byte, error) {
	b := cryptobyte.NewBuilder(make([]byte, 0, len(t.token)+len(t.mic)+48))
	b.AddASN1(ctxTag(1), func(b *cryptobyte.Builder) {
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			if t.state != stateAbsent {
				b.AddASN1(ctxTag(0), func(b *cryptobyte.Builder) { b.AddASN1Enum(int64(t.state)) })
			}
			if t.mech != nil {
				b.AddASN1(ctxTag(1), func(b *cryptobyte.Builder) { addOID(b, t.mech) })
			}
			addOctets(b, 2, t.token)
			addOctets(b, 3, t.mic)
		})
	})
	return b.Bytes()
}

// mechList returns the DER of a MechTypeList.
func mechList(oids ...string) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
		for _, oid := range oids {
			addOID(b, []byte(oid))
		}
	})
	return b.Bytes()
}

// marshalInit builds an initial token from a MechTypeList and an optional token for its first
// mechanism.
func marshalInit(list, token []byte) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(tagGSS, func(b *cryptobyte.Builder) {
		addOID(b, []byte(oidSPNEGO))
		b.AddASN1(ctxTag(0), func(b *cryptobyte.Builder) {
			b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
				b.AddASN1(ctxTag(0), func(b *cryptobyte.Builder) { b.AddBytes(list) })
				addOctets(b, 2, token)
			})
		})
	})
	return b.Bytes()
}
