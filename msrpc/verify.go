package msrpc

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// The verification trailer of a request ([MS-RPCE] 2.2.2.13).
const (
	vtMagicLow  = 0x7113e38a
	vtMagicHigh = 0x7136f402
	vtSearch    = 512 // the trailer must start within this many bytes of the stub's end

	vtBitmask   = 1
	vtPContext  = 2
	vtHeader2   = 3
	vtType      = 0x3fff
	vtEnd       = 0x4000
	vtMust      = 0x8000
	vtHeaderSig = 1 // bitmask: the client supports header signing
)

// checkVerification returns the stub of cl without its verification trailer. It returns an error if
// the trailer shows that the request was modified in transit.
func (c *conn) checkVerification(cl *call) ([]byte, error) {
	stub := cl.Stub
	// The trailer is aligned to 4 in the PDU, and so in the stub of the last fragment.
	tail := stub[cl.last:]
	from := max(len(tail)-vtSearch, 0) &^ 3
	for i := from; i+8 <= len(tail); i += 4 {
		if binary.LittleEndian.Uint32(tail[i:]) == vtMagicLow && binary.LittleEndian.Uint32(tail[i+4:]) == vtMagicHigh {
			found, err := c.verify(cl, tail[i+8:])
			switch {
			case found:
				return stub[:cl.last+i], err
			case cl.sec.protects() && !cl.sec.headers: // an attacker may have changed the stub's length to hide it
				return nil, errors.New("verification trailer does not end the stub")
			}
		}
	}
	return stub, nil
}

// verify checks the commands of a verification trailer, which are always little endian. found is
// false if b is stub data that only resembles a trailer: the last command of a real trailer ends
// the stub.
func (c *conn) verify(cl *call, b []byte) (found bool, err error) {
	for len(b) >= 4 {
		cmd, size := binary.LittleEndian.Uint16(b), int(binary.LittleEndian.Uint16(b[2:]))
		b = b[4:]
		if size > len(b) || size%4 != 0 {
			break
		}
		if err == nil {
			err = c.verifyCommand(cl, cmd, b[:size])
		}
		b = b[size:]
		if cmd&vtEnd != 0 {
			return len(b) == 0, err
		}
	}
	return false, nil
}

func (c *conn) verifyCommand(cl *call, cmd uint16, b []byte) error {
	sizes := [...]int{vtBitmask: 4, vtPContext: 2 * syntaxSize, vtHeader2: 16}
	kind := int(cmd & vtType)
	if kind == 0 || kind >= len(sizes) {
		if cmd&vtMust != 0 {
			return fmt.Errorf("verification trailer: unknown command %d", kind)
		}
		return nil
	}
	if len(b) != sizes[kind] {
		return fmt.Errorf("verification trailer: command %d of %d bytes", kind, len(b))
	}
	const little = order(false)
	ok := true
	switch kind {
	case vtBitmask:
		ok = little.u32(b)&vtHeaderSig == 0 || c.headerSign
	case vtPContext:
		ok = little.syntax(b) == cl.pres.abstract() && little.syntax(b[syntaxSize:]) == cl.pres.transfer()
	case vtHeader2:
		ok = pduType(b[0]) == ptRequest && [4]byte(b[4:8]) == cl.drep && little.u32(b[8:]) == cl.ID &&
			little.u16(b[12:]) == cl.pres.id && little.u16(b[14:]) == cl.Opnum
	}
	if !ok {
		return fmt.Errorf("verification trailer: command %d does not match the request", kind)
	}
	return nil
}
