package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/msrpc/auth"
)

// pduType is the PTYPE of a connection-oriented PDU ([C706] 12.6.4, [MS-RPCE] 2.2.2.10).
type pduType uint8

const (
	ptRequest   pduType = 0
	ptResponse  pduType = 2
	ptFault     pduType = 3
	ptBind      pduType = 11
	ptBindAck   pduType = 12
	ptBindNak   pduType = 13
	ptAlter     pduType = 14
	ptAlterResp pduType = 15
	ptAuth3     pduType = 16
	ptShutdown  pduType = 17
	ptCoCancel  pduType = 18
	ptOrphaned  pduType = 19
)

// The flags of the common header. 0x04 means header signing in bind, alter_context, their
// answers and auth3, and a pending cancel elsewhere ([MS-RPCE] 2.2.2.3).
const (
	flagFirst         = 0x01
	flagLast          = 0x02
	flagHeaderSign    = 0x04
	flagPendingCancel = 0x04
	flagConcMpx       = 0x10
	flagDidNotExecute = 0x20
	flagObjectUUID    = 0x80
)

const (
	headerSize   = 16
	requestSize  = 24 // header and fixed body of a request without object UUID, and of a response
	faultSize    = 32
	trailerSize  = 8
	syntaxSize   = 20
	maxFragSize  = 5840  // largest fragment accepted or sent, as on Windows
	minFragSize  = 1432  // every implementation must accept this size ([C706] 12.6.3.1)
	maxBindSize  = 65535 // binds carry tickets; they cannot be fragmented
	stubAlign    = 16    // of the sec_trailer in requests and responses ([MS-RPCE] 2.2.2.11)
	controlAlign = 4     // of the sec_trailer in all other PDUs
)

var (
	errShort   = errors.New("PDU is too short")
	errVersion = errors.New("unsupported protocol version")
)

// order is a byte order: true is big endian.
type order bool

func (o order) u16(b []byte) uint16 {
	if o {
		return binary.BigEndian.Uint16(b)
	}
	return binary.LittleEndian.Uint16(b)
}

func (o order) u32(b []byte) uint32 {
	if o {
		return binary.BigEndian.Uint32(b)
	}
	return binary.LittleEndian.Uint32(b)
}

func (o order) uuid(b []byte) uuid.UUID {
	id := uuid.UUID{
		TimeLow: o.u32(b), TimeMid: o.u16(b[4:]), TimeHiAndVersion: o.u16(b[6:]),
		ClockSeqHiAndReserved: b[8], ClockSeqLow: b[9],
	}
	copy(id.Node[:], b[10:16])
	return id
}

func (o order) syntax(b []byte) SyntaxID {
	v := o.u32(b[16:])
	return SyntaxID{ID: o.uuid(b), Major: uint16(v), Minor: uint16(v >> 16)}
}

// header is the common header of all PDUs.
type header struct {
	ptype   pduType
	flags   uint8
	order   order
	drep    [4]byte
	fragLen int
	authLen int
	callID  uint32
}

// parseHeader reads a common header. With errVersion it still sets all fields, so that the caller
// can respond.
func parseHeader(b []byte) (header, error) {
	if len(b) < headerSize {
		return header{}, errShort
	}
	h := header{ptype: pduType(b[2]), flags: b[3], drep: [4]byte(b[4:8])}
	h.order = order(h.drep[0]&0xf0 == 0)
	h.fragLen = int(h.order.u16(b[8:]))
	h.authLen = int(h.order.u16(b[10:]))
	h.callID = h.order.u32(b[12:])
	if b[0] != 5 || b[1] != 0 {
		return h, fmt.Errorf("%w %d.%d", errVersion, b[0], b[1])
	}
	if h.fragLen < headerSize {
		return h, fmt.Errorf("%w: frag_length %d", errShort, h.fragLen)
	}
	return h, nil
}

func (h *header) has(flag uint8) bool { return h.flags&flag != 0 }

// secTrailer is the auth verifier at the end of a PDU.
type secTrailer struct {
	present bool
	typ     uint8
	level   auth.Level
	pad     int
	ctxID   uint32
	off     int    // of the trailer in the PDU
	token   []byte // aliases the PDU
}

// parseTrailer finds the auth verifier of a complete PDU whose fixed part is minSize bytes long. It
// does not check the padding length, whose bound depends on the PDU type.
func (h *header) parseTrailer(pdu []byte, minSize int) (secTrailer, error) {
	if len(pdu) < minSize {
		return secTrailer{}, errShort
	}
	if h.authLen == 0 {
		return secTrailer{off: len(pdu)}, nil
	}
	off := len(pdu) - h.authLen - trailerSize
	if off < minSize {
		return secTrailer{}, fmt.Errorf("%w for auth_length %d", errShort, h.authLen)
	}
	return secTrailer{
		present: true, typ: pdu[off], level: auth.Level(pdu[off+1]), pad: int(pdu[off+2]),
		ctxID: h.order.u32(pdu[off+4:]), off: off, token: pdu[off+trailerSize:],
	}, nil
}

// requestPDU is the fixed body of a request.
type requestPDU struct {
	allocHint uint32
	ctxID     uint16
	opnum     uint16
	object    uuid.UUID
	stubOff   int
}

func (h *header) parseRequest(pdu []byte) (requestPDU, error) {
	if len(pdu) < requestSize {
		return requestPDU{}, errShort
	}
	r := requestPDU{
		allocHint: h.order.u32(pdu[16:]), ctxID: h.order.u16(pdu[20:]), opnum: h.order.u16(pdu[22:]),
		stubOff: requestSize,
	}
	if h.has(flagObjectUUID) {
		if len(pdu) < requestSize+16 {
			return requestPDU{}, errShort
		}
		r.object = h.order.uuid(pdu[requestSize:])
		r.stubOff += 16
	}
	return r, nil
}

// SyntaxID is a p_syntax_id_t: an interface or a transfer syntax.
type SyntaxID struct {
	ID           uuid.UUID
	Major, Minor uint16
}

// The transfer syntaxes ([C706] appendix I, [MS-RPCE] 2.2.5.1).
var (
	SyntaxNDR   = SyntaxID{ID: *uuid.MustParse("8a885d04-1ceb-11c9-9fe8-08002b104860"), Major: 2}
	SyntaxNDR64 = SyntaxID{ID: *uuid.MustParse("71710533-beba-4937-8319-b5dbef9ccc36"), Major: 1}
)

// bindFeatures returns the bitmask of a syntax that stands for bind-time feature negotiation:
// 6cb71c2c-9812-4540-XXXX..., version 1.0 ([MS-RPCE] 3.3.1.5.3).
func (s *SyntaxID) bindFeatures() (uint8, bool) {
	ok := s.ID.TimeLow == 0x6cb71c2c && s.ID.TimeMid == 0x9812 && s.ID.TimeHiAndVersion == 0x4540 &&
		s.Major == 1 && s.Minor == 0
	return s.ID.ClockSeqHiAndReserved, ok
}

// bindPDU is the body of a bind or alter_context. Its contexts are read with next.
type bindPDU struct {
	maxXmit, maxRecv uint16
	group            uint32
	count            int    // contexts
	rest             []byte // contexts not yet read
}

// proposal is a presentation context that a client proposes.
type proposal struct {
	id       uint16
	abstract SyntaxID
	count    int    // transfer syntaxes
	transfer []byte // count times syntaxSize bytes, aliases the PDU
	ndr64    bool   // NDR64 is among them
}

// bindFixed is the size of a bind without presentation contexts; padding follows.
const bindFixed = headerSize + 9

func (h *header) parseBind(pdu []byte) (bindPDU, error) {
	if len(pdu) < bindFixed {
		return bindPDU{}, errShort
	}
	return bindPDU{
		maxXmit: h.order.u16(pdu[16:]), maxRecv: h.order.u16(pdu[18:]), group: h.order.u32(pdu[20:]),
		count: int(pdu[24]), rest: pdu[min(bindFixed+3, len(pdu)):],
	}, nil
}

// next reads one presentation context.
func (b *bindPDU) next(o order) (proposal, error) {
	if len(b.rest) < 4+syntaxSize {
		return proposal{}, errShort
	}
	p := proposal{id: o.u16(b.rest), count: int(b.rest[2]), abstract: o.syntax(b.rest[4:])}
	size := p.count * syntaxSize
	if len(b.rest) < 4+syntaxSize+size {
		return proposal{}, errShort
	}
	p.transfer = b.rest[4+syntaxSize:][:size]
	b.rest = b.rest[4+syntaxSize+size:]
	return p, nil
}

// appendHeader begins a little-endian PDU at the end of dst; finishPDU sets its lengths.
func appendHeader(dst []byte, t pduType, flags uint8, callID uint32) []byte {
	dst = append(dst, 5, 0, byte(t), flags, 0x10, 0, 0, 0, 0, 0, 0, 0)
	return binary.LittleEndian.AppendUint32(dst, callID)
}

func finishPDU(pdu []byte, authLen int) {
	binary.LittleEndian.PutUint16(pdu[8:], uint16(len(pdu)))
	binary.LittleEndian.PutUint16(pdu[10:], uint16(authLen))
}

// appendTrailer pads dst, whose PDU begins at start, to align and appends a sec_trailer.
func appendTrailer(dst []byte, start, body, align int, s *secContext) []byte {
	pad := -(len(dst) - start - body) & (align - 1)
	for range pad {
		dst = append(dst, 0)
	}
	dst = append(dst, s.typ, byte(s.level), byte(pad), 0)
	return binary.LittleEndian.AppendUint32(dst, s.id)
}

func appendUUID(dst []byte, id *uuid.UUID) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, id.TimeLow)
	dst = binary.LittleEndian.AppendUint16(dst, id.TimeMid)
	dst = binary.LittleEndian.AppendUint16(dst, id.TimeHiAndVersion)
	dst = append(dst, id.ClockSeqHiAndReserved, id.ClockSeqLow)
	return append(dst, id.Node[:]...)
}

func appendSyntax(dst []byte, s *SyntaxID) []byte {
	dst = appendUUID(dst, &s.ID)
	return binary.LittleEndian.AppendUint32(dst, uint32(s.Major)|uint32(s.Minor)<<16)
}

// appendFault appends a fault PDU. It never carries an auth verifier, because rpcclient and
// smbtorture would read the ciphertext of a protected fault as its status.
func appendFault(dst []byte, callID uint32, ctxID uint16, f Fault, executed bool) []byte {
	flags := uint8(flagFirst | flagLast)
	if !executed {
		flags |= flagDidNotExecute
	}
	start := len(dst)
	dst = appendHeader(dst, ptFault, flags, callID)
	dst = binary.LittleEndian.AppendUint32(dst, faultSize) // alloc_hint
	dst = binary.LittleEndian.AppendUint16(dst, ctxID)
	dst = append(dst, 0, 0) // cancel_count, reserved
	dst = binary.LittleEndian.AppendUint32(dst, uint32(f))
	dst = append(dst, 0, 0, 0, 0)
	finishPDU(dst[start:], 0)
	return dst
}

// appendBindNak appends a bind_nak that lists 5.0, the only supported protocol version.
func appendBindNak(dst []byte, callID uint32, reason uint16) []byte {
	start := len(dst)
	dst = appendHeader(dst, ptBindNak, flagFirst|flagLast, callID)
	dst = binary.LittleEndian.AppendUint16(dst, reason)
	dst = append(dst, 1, 5, 0, 0, 0, 0) // one version, padding
	finishPDU(dst[start:], 0)
	return dst
}
