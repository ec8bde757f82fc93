package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

// The protocol identifiers of tower floors ([C706] appendix I).
const (
	floorTCP      = 0x07
	floorUDP      = 0x08
	floorIP       = 0x09
	floorDatagram = 0x0a // connectionless RPC
	floorRPC      = 0x0b // connection-oriented RPC
	floorUUID     = 0x0d
)

const (
	maxTower  = 2000 // bytes, [MS-RPCE] 2.2.1.2.2
	maxFloors = 6    // [MS-RPCE] 3.1.3.5.3
)

// floor is one floor of a protocol tower: a protocol identifier (lhs) and its parameters (rhs).
// Both alias the tower.
type floor struct {
	lhs, rhs []byte
}

var errTower = errors.New("malformed tower")

// parseTower splits a tower into its floors, of which there are at most maxFloors.
func parseTower(b []byte) ([]floor, error) {
	if len(b) < 2 || len(b) > maxTower {
		return nil, fmt.Errorf("%w of %d bytes", errTower, len(b))
	}
	count := int(binary.LittleEndian.Uint16(b))
	if count > maxFloors {
		return nil, fmt.Errorf("%w of %d floors", errTower, count)
	}
	b = b[2:]
	floors := make([]floor, count)
	for i := range floors {
		for _, side := range []*[]byte{&floors[i].lhs, &floors[i].rhs} {
			if len(b) < 2 {
				return nil, fmt.Errorf("%w: floor %d is truncated", errTower, i+1)
			}
			n := int(binary.LittleEndian.Uint16(b))
			if len(b) < 2+n {
				return nil, fmt.Errorf("%w: floor %d is truncated", errTower, i+1)
			}
			*side, b = b[2:2+n], b[2+n:]
		}
		if len(floors[i].lhs) == 0 {
			return nil, fmt.Errorf("%w: floor %d has no protocol", errTower, i+1)
		}
	}
	return floors, nil
}

// syntax reads a floor that holds an interface or a transfer syntax.
func (f *floor) syntax() (SyntaxID, bool) {
	if len(f.lhs) != 19 || f.lhs[0] != floorUUID || len(f.rhs) != 2 {
		return SyntaxID{}, false
	}
	const little = order(false)
	return SyntaxID{ID: little.uuid(f.lhs[1:]), Major: little.u16(f.lhs[17:]), Minor: little.u16(f.rhs)}, true
}

func (f *floor) is(protocol byte) bool { return f.lhs[0] == protocol }

// ipTower is a tower of an interface over TCP or UDP, and IPv4.
type ipTower struct {
	iface, transfer SyntaxID
	udp             bool
	port            uint16
	addr            netip.Addr // not IPv4: sent as 0.0.0.0
}

// parseIPTower parses a tower for TCP or UDP. The port and address may be missing or zero, as they
// are in a client's query.
func parseIPTower(b []byte) (ipTower, error) {
	floors, err := parseTower(b)
	if err != nil {
		return ipTower{}, err
	}
	if len(floors) < 4 {
		return ipTower{}, fmt.Errorf("%w of %d floors", errTower, len(floors))
	}
	var t ipTower
	var ok, ok2 bool
	if t.iface, ok = floors[0].syntax(); !ok {
		return ipTower{}, fmt.Errorf("%w: floor 1 is not an interface", errTower)
	}
	if t.transfer, ok2 = floors[1].syntax(); !ok2 {
		return ipTower{}, fmt.Errorf("%w: floor 2 is not a transfer syntax", errTower)
	}
	t.udp = floors[2].is(floorDatagram) && floors[3].is(floorUDP)
	if !t.udp && (!floors[2].is(floorRPC) || !floors[3].is(floorTCP)) {
		return ipTower{}, errors.New("tower is not for RPC over TCP or UDP")
	}
	if len(floors[3].rhs) == 2 {
		t.port = binary.BigEndian.Uint16(floors[3].rhs)
	}
	if len(floors) > 4 && floors[4].is(floorIP) && len(floors[4].rhs) == 4 {
		t.addr = netip.AddrFrom4([4]byte(floors[4].rhs))
	}
	return t, nil
}

// marshal encodes the tower.
func (t *ipTower) marshal() []byte {
	le := binary.LittleEndian
	dst := le.AppendUint16(nil, 5)
	for _, s := range []*SyntaxID{&t.iface, &t.transfer} {
		dst = append(dst, 19, 0, floorUUID)
		dst = appendUUID(dst, &s.ID)
		dst = le.AppendUint16(dst, s.Major)
		dst = append(dst, 2, 0)
		dst = le.AppendUint16(dst, s.Minor)
	}
	protocol, transport := byte(floorRPC), byte(floorTCP)
	if t.udp {
		protocol, transport = floorDatagram, floorUDP
	}
	dst = append(dst, 1, 0, protocol, 2, 0, 0, 0)
	dst = append(dst, 1, 0, transport, 2, 0)
	dst = binary.BigEndian.AppendUint16(dst, t.port)
	dst = append(dst, 1, 0, floorIP, 4, 0)
	ip := [4]byte{}
	if t.addr.Is4() {
		ip = t.addr.As4()
	}
	return append(dst, ip[:]...)
}
