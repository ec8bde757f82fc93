package auth

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"time"
	"unicode/utf16"
)

// Flags of [MS-NLMP] 2.2.2.5.
const (
	flagUnicode      uint32 = 1 << 0
	flagTarget       uint32 = 1 << 2
	flagSign         uint32 = 1 << 4
	flagSeal         uint32 = 1 << 5
	flagNTLM         uint32 = 1 << 9
	flagAlwaysSign   uint32 = 1 << 15
	flagTargetServer uint32 = 1 << 17
	flagExtended     uint32 = 1 << 19
	flagTargetInfo   uint32 = 1 << 23
	flagVersion      uint32 = 1 << 25
	flag128          uint32 = 1 << 29
	flagKeyExchange  uint32 = 1 << 30
	flag56           uint32 = 1 << 31
)

// AV_PAIR ids of [MS-NLMP] 2.2.2.1.
const (
	avEnd         uint16 = 0
	avNetBIOSName uint16 = 1
	avNetBIOSDom  uint16 = 2
	avDNSName     uint16 = 3
	avDNSDomain   uint16 = 4
	avFlags       uint16 = 6
	avTimestamp   uint16 = 7
	avChannel     uint16 = 10

	avFlagMIC uint32 = 2
)

const (
	ntlmSignature = "NTLMSSP\x00"

	typeNegotiate    uint32 = 1
	typeChallenge    uint32 = 2
	typeAuthenticate uint32 = 3

	// Limits the negotiate message, which is kept until the handshake ends. Real clients send less.
	maxNegotiate = 2048
	// Limits names, in UTF-16 units. Windows names are far shorter.
	maxName = 256

	challengeHeader    = 56
	authenticateMin    = 64 // without Version and MIC, as impacket sends it
	micOffset          = 72
	authenticateHeader = 88
	// NTProofStr, the fixed part of NTLMv2_CLIENT_CHALLENGE, and an AV pair that ends the list.
	ntResponseMin = 16 + clientChallengeHeader + 4

	clientChallengeHeader = 28
)

// ntlmVersion is the VERSION structure: 10.0, NTLMSSP_REVISION_W2K3. It is for debugging only.
var ntlmVersion = [8]byte{10, 0, 0, 0, 0, 0, 0, 15}

func ntlmHeader(msg []byte, kind uint32, size int) error {
	if len(msg) < size || string(msg[:8]) != ntlmSignature {
		return fmt.Errorf("%w: not an NTLM message of type %d", ErrToken, kind)
	}
	if t := binary.LittleEndian.Uint32(msg[8:]); t != kind {
		return fmt.Errorf("%w: NTLM message of type %d, expected %d", ErrToken, t, kind)
	}
	return nil
}

// parseNegotiate returns the flags of a NEGOTIATE_MESSAGE, [MS-NLMP] 2.2.1.1. It ignores the names,
// which are unauthenticated and in a character set that has not been negotiated yet.
func parseNegotiate(msg []byte) (flags uint32, err error) {
	if err = ntlmHeader(msg, typeNegotiate, 16); err != nil {
		return 0, err
	}
	if len(msg) > maxNegotiate {
		return 0, fmt.Errorf("%w: NTLM negotiate message of %d bytes", ErrToken, len(msg))
	}
	return binary.LittleEndian.Uint32(msg[12:]), nil
}

// ntlmField reads the payload that the length and offset at pos of msg point to.
func ntlmField(msg []byte, pos, header int) ([]byte, error) {
	n := int(binary.LittleEndian.Uint16(msg[pos:]))
	off := uint64(binary.LittleEndian.Uint32(msg[pos+4:]))
	if n == 0 {
		return nil, nil
	}
	if off < uint64(header) || off+uint64(n) > uint64(len(msg)) {
		return nil, fmt.Errorf("%w: NTLM field at %d points outside the message", ErrToken, pos)
	}
	return msg[off : off+uint64(n)], nil
}

// authenticate is an AUTHENTICATE_MESSAGE, [MS-NLMP] 2.2.1.3. Its fields alias the message.
type authenticate struct {
	lm, nt                    []byte
	domain, user, workstation []byte // UTF-16
	key                       []byte
	flags                     uint32
}

func parseAuthenticate(msg []byte) (*authenticate, error) {
	if err := ntlmHeader(msg, typeAuthenticate, authenticateMin); err != nil {
		return nil, err
	}
	var a authenticate
	for i, f := range []*[]byte{&a.lm, &a.nt, &a.domain, &a.user, &a.workstation, &a.key} {
		var err error
		if *f, err = ntlmField(msg, 12+8*i, authenticateMin); err != nil {
			return nil, err
		}
	}
	a.flags = binary.LittleEndian.Uint32(msg[60:])
	if a.flags&flagUnicode == 0 {
		return nil, fmt.Errorf("%w: NTLM names not in Unicode", ErrToken)
	}
	for _, name := range [][]byte{a.domain, a.user, a.workstation} {
		if len(name)%2 != 0 || len(name) > 2*maxName {
			return nil, fmt.Errorf("%w: NTLM name of %d bytes", ErrToken, len(name))
		}
	}
	return &a, nil
}

// anonymous reports whether the message requests a null session, [MS-NLMP] 3.2.5.1.2.
func (a *authenticate) anonymous() bool {
	return len(a.user) == 0 && len(a.nt) == 0 && (len(a.lm) == 0 || bytes.Equal(a.lm, []byte{0}))
}

// avPair returns the value of an AV pair. It fails if the list is not terminated within b.
func avPair(b []byte, id uint16) (value []byte, err error) {
	for len(b) >= 4 {
		key, n := binary.LittleEndian.Uint16(b), int(binary.LittleEndian.Uint16(b[2:]))
		if key == avEnd {
			return value, nil
		}
		if n > len(b)-4 {
			break
		}
		if key == id {
			value = b[4 : 4+n]
		}
		b = b[4+n:]
	}
	return nil, fmt.Errorf("%w: NTLM target information is not terminated", ErrToken)
}

func appendAV(dst []byte, id uint16, value []byte) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, id)
	dst = binary.LittleEndian.AppendUint16(dst, uint16(len(value)))
	return append(dst, value...)
}

// avFlagBits returns the MsvAvFlags of a list, 0 when there are none.
func avFlagBits(list []byte) (uint32, error) {
	v, err := avPair(list, avFlags)
	if err != nil || len(v) != 4 {
		return 0, err
	}
	return binary.LittleEndian.Uint32(v), nil
}

// appendChallenge appends a CHALLENGE_MESSAGE, [MS-NLMP] 2.2.1.2. name is in UTF-16, info a list of
// AV pairs.
func appendChallenge(dst []byte, flags uint32, challenge [8]byte, name, info []byte) []byte {
	dst = append(dst, ntlmSignature...)
	dst = binary.LittleEndian.AppendUint32(dst, typeChallenge)
	dst = appendNTLMField(dst, len(name), challengeHeader)
	dst = binary.LittleEndian.AppendUint32(dst, flags)
	dst = append(dst, challenge[:]...)
	dst = append(dst, make([]byte, 8)...)
	dst = appendNTLMField(dst, len(info), challengeHeader+len(name))
	dst = appendVersion(dst, flags)
	dst = append(dst, name...)
	return append(dst, info...)
}

func appendNTLMField(dst []byte, n, off int) []byte {
	dst = binary.LittleEndian.AppendUint16(dst, uint16(n))
	dst = binary.LittleEndian.AppendUint16(dst, uint16(n))
	return binary.LittleEndian.AppendUint32(dst, uint32(off))
}

func appendVersion(dst []byte, flags uint32) []byte {
	if flags&flagVersion == 0 {
		return append(dst, make([]byte, 8)...)
	}
	return append(dst, ntlmVersion[:]...)
}

// challengeMessage holds the fields of a CHALLENGE_MESSAGE that a client needs. info aliases the
// message.
type challengeMessage struct {
	flags     uint32
	challenge [8]byte
	info      []byte
}

func parseChallenge(msg []byte) (*challengeMessage, error) {
	if err := ntlmHeader(msg, typeChallenge, 48); err != nil {
		return nil, err
	}
	c := &challengeMessage{flags: binary.LittleEndian.Uint32(msg[20:]), challenge: [8]byte(msg[24:32])}
	var err error
	c.info, err = ntlmField(msg, 40, 48)
	return c, err
}

// marshal encodes the message, leaving space for the MIC.
func (a *authenticate) marshal() []byte {
	dst := binary.LittleEndian.AppendUint32([]byte(ntlmSignature), typeAuthenticate)
	// Names first: their offsets must be even.
	off := authenticateHeader
	var at [6]int
	fields := [6][]byte{a.lm, a.nt, a.domain, a.user, a.workstation, a.key}
	order := [6]int{2, 3, 4, 0, 1, 5}
	for _, i := range order {
		at[i] = off
		off += len(fields[i])
	}
	for i, f := range fields {
		dst = appendNTLMField(dst, len(f), at[i])
	}
	dst = binary.LittleEndian.AppendUint32(dst, a.flags)
	dst = appendVersion(dst, a.flags)
	dst = append(dst, make([]byte, authenticateHeader-len(dst))...)
	for _, i := range order {
		dst = append(dst, fields[i]...)
	}
	return dst
}

// filetime returns a FILETIME, [MS-DTYP] 2.3.3: 100 ns since 1601.
func filetime(t time.Time) uint64 {
	return uint64(t.Unix()+11644473600)*1e7 + uint64(t.Nanosecond()/100)
}

func utf16le(s string) []byte {
	units := utf16.Encode([]rune(s))
	b := make([]byte, 0, 2*len(units))
	for _, u := range units {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	return b
}

// utf16String decodes UTF-16; unpaired surrogates become U+FFFD.
func utf16String(b []byte) string {
	units := make([]uint16, len(b)/2)
	for i := range units {
		units[i] = binary.LittleEndian.Uint16(b[2*i:])
	}
	return string(utf16.Decode(units))
}

// clientVersion returns the VERSION of an AUTHENTICATE_MESSAGE as text, or "" if it has none
// ([MS-NLMP] 2.2.2.10).
func clientVersion(msg []byte, flags uint32) string {
	if flags&flagVersion == 0 || len(msg) < authenticateMin+8 {
		return ""
	}
	v := msg[authenticateMin:]
	return fmt.Sprintf("Windows %d.%d.%d", v[0], v[1], binary.LittleEndian.Uint16(v[2:]))
}
