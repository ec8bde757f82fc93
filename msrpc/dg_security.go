package msrpc

import (
	"encoding/binary"

	"clusd/msrpc/auth"
)

// No specification says exactly how connectionless RPC applies NTLM. The server therefore accepts
// each plausible form, learns the client's form from its signatures, and answers in the same form.

// verifier is the end of an authenticated packet ([MS-RPCE] 2.2.3.4).
type verifier struct {
	level     auth.Level
	key       uint8  // selects the security context within the activity
	gap       int    // bytes from the start of the verifier to the signature
	padded    []byte // the body with its padding; aliases the packet
	signature []byte // aliases the packet
}

// The gap is 4 bytes, or at packet privacy the block size that the client's NTLM reports.
var verifierGaps = [...]int{4, 8, 16}

func align8(n int) int { return (n + 7) &^ 7 }

// verifier returns the NTLM verifier of a packet, or false if it has none.
func (p *packet) verifier() (verifier, bool) {
	at := packetHeaderSize + align8(len(p.body))
	for _, gap := range verifierGaps {
		if p.authType != auth.TypeNTLM || len(p.raw) < at+gap+auth.DatagramSignatureSize {
			break
		}
		if sig := p.raw[at+gap:][:auth.DatagramSignatureSize]; binary.LittleEndian.Uint32(sig) == 1 { // its version
			return verifier{level: auth.Level(p.raw[at]), key: p.raw[at+1], gap: gap, padded: p.raw[packetHeaderSize:at], signature: sig}, true
		}
	}
	return verifier{}, false
}

// numbering is a set of rules for the sequence number in a signature.
type numbering uint8

const (
	byFragment numbering = 1 << iota // the fragment's number
	byCall                           // the call's sequence number
	byZero                           // always 0
	byCounter  numbering = 0         // none of these: the client counts in its own way

	anyNumbering = byFragment | byCall | byZero
)

// numberingsOf returns the rules that give number for the packet with header h.
func numberingsOf(h *packetHeader, number uint32) (rules numbering) {
	if number == uint32(h.frag) {
		rules |= byFragment
	}
	if number == h.seq {
		rules |= byCall
	}
	if number == 0 {
		rules |= byZero
	}
	return rules
}

// number returns the sequence number for a packet of the server. request is the number of the
// request's first fragment.
func (n numbering) number(h *packetHeader, request uint32) uint32 {
	switch {
	case n&byFragment != 0:
		return uint32(h.frag)
	case n&byCall != 0:
		return h.seq
	case n&byZero != 0:
		return 0
	}
	return request + uint32(h.frag)
}

// grows reports whether each call has higher numbers than the one before, so that a replayed
// request can be recognized.
func (n numbering) grows() bool { return n&(byFragment|byZero) == 0 }

// names lists the rules, for the log.
func (n numbering) names() []string {
	if n == byCounter {
		return []string{"counter"}
	}
	var names []string
	for i, name := range [...]string{"fragment", "call", "zero"} {
		if n&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// padding says whether signatures cover the bytes between the body and the verifier.
type padding uint8

const (
	paddingUnknown padding = iota // no body has needed padding yet
	paddingUnsigned
	paddingSigned
)

func (p padding) String() string { return [...]string{"unknown", "unsigned", "signed"}[p] }

// signingForm is what is known about how a peer signs.
type signingForm struct {
	numbering numbering
	padding   padding
	gap       int
	controls  bool // pings, FACKs and other control packets are signed too
}

// packetSecurity is the security context of an activity.
type packetSecurity struct {
	ctx   *auth.DatagramContext
	level auth.Level
	key   uint8
	form  signingForm
}

func (s *packetSecurity) sealed() bool { return s.level == auth.LevelPrivacy }

// open verifies p and decrypts its body. It returns the number in the signature.
func (s *packetSecurity) open(p *packet, v *verifier) (number uint32, ok bool) {
	if v.level != s.level || v.key != s.key {
		return 0, false
	}
	for _, form := range [...]padding{paddingUnsigned, paddingSigned} {
		msg, aligned := p.body, len(p.body) == len(v.padded)
		if form == paddingSigned {
			msg = v.padded
		}
		if number, ok = s.ctx.Unprotect(msg, v.signature, s.sealed()); ok && !aligned {
			s.form.padding = form
		}
		if ok || aligned {
			break
		}
	}
	return number, ok
}

// append appends a protected packet to dst. While the form of the padding is unknown, the padding
// becomes part of the body, which is valid in both forms.
func (s *packetSecurity) append(dst []byte, h *packetHeader, body []byte, number uint32) []byte {
	var zeros [16]byte
	head := *h
	head.authType = auth.TypeNTLM
	start := len(dst)
	dst = append(head.append(dst, body), zeros[:align8(len(body))-len(body)]...)
	covered := align8(len(body))
	switch s.form.padding {
	case paddingUnknown:
		binary.LittleEndian.PutUint16(dst[start+74:], uint16(covered))
	case paddingUnsigned:
		covered = len(body)
	case paddingSigned:
	}
	dst = append(append(dst, byte(s.level), s.key), zeros[:s.form.gap-2]...)
	var sig [auth.DatagramSignatureSize]byte
	return append(dst, s.ctx.Protect(sig[:0], dst[start+packetHeaderSize:][:covered], number, s.sealed())...)
}
