package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// packetType is the ptype of a connectionless PDU ([C706] 12.5.3).
type packetType uint8

const (
	pkRequest packetType = iota
	pkPing
	pkResponse
	pkFault
	pkWorking
	pkNocall
	pkReject
	pkAck
	pkQuit
	pkFack
	pkQuack
)

// The first set of header flags ([C706] 12.5.2.3).
const (
	pfLastFrag   = 0x02
	pfFrag       = 0x04
	pfNoFack     = 0x08
	pfMaybe      = 0x10
	pfIdempotent = 0x20
	pfBroadcast  = 0x40
)

// Sizes in bytes.
const (
	packetHeaderSize = 80
	minPacketSize    = 1024 // every peer accepts this ([MS-RPCE] 3.2.1.1.2)
	maxSentPacket    = 1472 // fits into an Ethernet frame
	maxPacketSize    = 4096 // largest packet accepted, as on Windows
	packetOverhead   = 128  // header, padding and verifier
)

// The statuses that only connectionless RPC uses ([C706] appendix E).
const (
	faultBadActivity Fault = 0x1c00000a // nca_s_bad_actid
	faultWhoAreYou   Fault = 0x1c00000b // nca_s_who_are_you_failed
	faultWrongBoot   Fault = 0x1c010006 // nca_s_wrong_boot_time
	faultYouCrashed  Fault = 0x1c010009 // nca_s_you_crashed
	faultUnknownAuth Fault = statusUnknownService
)

// packetHeader is the header of a connectionless PDU ([C706] 12.5.2), without the body's length and
// the hints.
type packetHeader struct {
	ptype    packetType
	flags    uint8
	order    order
	authType uint8
	serial   uint16 // counts the transmissions of a call
	opnum    uint16
	frag     uint16
	boot     uint32 // when the server started; 0 if the client does not know yet
	seq      uint32 // number of the call in its activity
	activity uuid.UUID
	object   uuid.UUID
	iface    SyntaxID
}

// packet is a received PDU.
type packet struct {
	packetHeader
	raw  []byte // the whole datagram
	body []byte // aliases raw
}

// parsePacket reads a datagram. It does not look at the bytes after the body.
func parsePacket(b []byte) (packet, error) {
	if len(b) < packetHeaderSize {
		return packet{}, errShort
	}
	if b[0] != 4 {
		return packet{}, fmt.Errorf("%w %d", errVersion, b[0])
	}
	o := order(b[4]&0xf0 == 0)
	end := packetHeaderSize + int(o.u16(b[74:]))
	if end > len(b) {
		return packet{}, errShort
	}
	version := o.u32(b[60:])
	p := packet{raw: b, body: b[packetHeaderSize:end:end], packetHeader: packetHeader{
		ptype: packetType(b[1] & 0x1f), flags: b[2], order: o, serial: uint16(b[7])<<8 | uint16(b[79]),
		object: o.uuid(b[8:]), activity: o.uuid(b[40:]), boot: o.u32(b[56:]), seq: o.u32(b[64:]),
		iface: SyntaxID{ID: o.uuid(b[24:]), Major: uint16(version), Minor: uint16(version >> 16)},
		opnum: o.u16(b[68:]), frag: o.u16(b[76:]), authType: b[78],
	}}
	if (p.ptype == pkRequest || p.ptype == pkResponse) && !p.has(pfFrag) && p.frag != 0 {
		return packet{}, errors.New("fragment number in a PDU that is not a fragment")
	}
	return p, nil
}

func (h *packetHeader) has(flag uint8) bool { return h.flags&flag != 0 }

// isLast reports whether a request or response ends with this packet.
func (h *packetHeader) isLast() bool { return !h.has(pfFrag) || h.has(pfLastFrag) }

// wantsFack reports whether the sender of a request or response waits for a FACK.
func (h *packetHeader) wantsFack() bool { return h.has(pfFrag) && !h.has(pfNoFack) }

// as returns the header of another packet of the same call, without flags and verifier.
func (h *packetHeader) as(t packetType) packetHeader {
	return packetHeader{ptype: t, opnum: h.opnum, boot: h.boot, seq: h.seq, activity: h.activity, object: h.object, iface: h.iface}
}

// append appends a little-endian packet with this header to dst.
func (h *packetHeader) append(dst, body []byte) []byte {
	le := binary.LittleEndian
	dst = append(dst, 4, byte(h.ptype), h.flags, 0, 0x10, 0, 0, byte(h.serial>>8))
	dst = appendUUID(appendUUID(appendUUID(dst, &h.object), &h.iface.ID), &h.activity)
	dst = le.AppendUint32(dst, h.boot)
	dst = le.AppendUint32(dst, uint32(h.iface.Major)|uint32(h.iface.Minor)<<16)
	dst = le.AppendUint32(dst, h.seq)
	dst = le.AppendUint16(dst, h.opnum)
	dst = append(dst, 0xff, 0xff, 0xff, 0xff) // no hints
	dst = le.AppendUint16(dst, uint16(len(body)))
	dst = le.AppendUint16(dst, h.frag)
	dst = append(dst, h.authType, byte(h.serial))
	return append(dst, body...)
}

// status returns the status of a FAULT or REJECT.
func (p *packet) status() Fault {
	if len(p.body) < 4 {
		return FaultProto
	}
	return Fault(p.order.u32(p.body))
}

// statusBody returns the body of a FAULT or REJECT.
func statusBody(f Fault) []byte { return binary.LittleEndian.AppendUint32(nil, uint32(f)) }

// fack is the content of a FACK ([C706] 12.5.3.4).
type fack struct {
	next    int    // all fragments below this number have arrived
	later   uint32 // bit i is set if fragment next+i has arrived
	hasBody bool   // the following fields are valid
	window  int    // in fragments
	maxSize int    // of a packet
	serial  uint16 // of the packet that caused the FACK
}

func (p *packet) fack() fack {
	const fixed = 16
	f := fack{next: int(p.frag + 1)} // 0xffff means none
	if b := p.body; len(b) >= fixed && b[0] <= 1 {
		f.hasBody, f.window, f.serial = true, int(p.order.u16(b[2:])), p.order.u16(b[12:])
		f.maxSize = int(min(p.order.u32(b[4:]), maxPacketSize))
		if p.order.u16(b[14:]) > 0 && len(b) >= fixed+4 {
			f.later = p.order.u32(b[fixed:])
		}
	}
	return f
}

// encode returns the header and body of the FACK for the call of h.
func (f *fack) encode(h *packetHeader) (packetHeader, []byte) {
	le := binary.LittleEndian
	head := h.as(pkFack)
	head.frag = uint16(f.next - 1)
	b := le.AppendUint16(append(make([]byte, 0, 20), 1, 0), uint16(f.window)) // version 1, as on Windows
	b = le.AppendUint32(b, maxPacketSize)
	b = le.AppendUint32(b, maxSentPacket)
	b = le.AppendUint16(b, f.serial)
	if f.later == 0 {
		return head, le.AppendUint16(b, 0)
	}
	return head, le.AppendUint32(le.AppendUint16(b, 1), f.later)
}
