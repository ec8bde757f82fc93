package sd

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"
)

// SID is a security identifier in its packet form ([MS-DTYP] 2.4.2.2). It is a string so that it is
// immutable, comparable and usable as a map key. The empty SID means "none". ParseSID and Parse
// return valid SIDs, and String returns the S-1-... form.
type SID string

const maxSubAuthorities = 15

// Well-known identifiers ([MS-DTYP] 2.4.2.4).
const (
	Everyone           SID = "\x01\x01\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00"                 // S-1-1-0
	CreatorOwner       SID = "\x01\x01\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00"                 // S-1-3-0
	CreatorGroup       SID = "\x01\x01\x00\x00\x00\x00\x00\x03\x01\x00\x00\x00"                 // S-1-3-1
	OwnerRights        SID = "\x01\x01\x00\x00\x00\x00\x00\x03\x04\x00\x00\x00"                 // S-1-3-4
	Network            SID = "\x01\x01\x00\x00\x00\x00\x00\x05\x02\x00\x00\x00"                 // S-1-5-2
	Anonymous          SID = "\x01\x01\x00\x00\x00\x00\x00\x05\x07\x00\x00\x00"                 // S-1-5-7
	AuthenticatedUsers SID = "\x01\x01\x00\x00\x00\x00\x00\x05\x0b\x00\x00\x00"                 // S-1-5-11
	System             SID = "\x01\x01\x00\x00\x00\x00\x00\x05\x12\x00\x00\x00"                 // S-1-5-18
	Administrators     SID = "\x01\x02\x00\x00\x00\x00\x00\x05\x20\x00\x00\x00\x20\x02\x00\x00" // S-1-5-32-544
	BackupOperators    SID = "\x01\x02\x00\x00\x00\x00\x00\x05\x20\x00\x00\x00\x27\x02\x00\x00" // S-1-5-32-551
)

// ParseSID reads the S-1-... form ([MS-DTYP] 2.4.2.1). It rejects leading zeros, and requires 1 to
// 15 sub-authorities.
func ParseSID(s string) (SID, error) {
	rest, ok := strings.CutPrefix(s, "S-1-")
	if !ok {
		return "", fmt.Errorf("%w: SID %.80q does not begin with S-1-", ErrInvalid, s)
	}
	parts := strings.SplitN(rest, "-", maxSubAuthorities+2)
	if len(parts) < 2 || len(parts) > maxSubAuthorities+1 {
		return "", fmt.Errorf("%w: SID %.80q has no sub-authority or more than %d", ErrInvalid, s, maxSubAuthorities)
	}
	auth, err := parseAuthority(parts[0])
	if err != nil {
		return "", fmt.Errorf("%w: SID %.80q: authority %.20q", ErrInvalid, s, parts[0])
	}
	b := make([]byte, 8, 8+4*maxSubAuthorities)
	binary.BigEndian.PutUint64(b, auth)
	b[0], b[1] = 1, byte(len(parts)-1)
	for _, p := range parts[1:] {
		n, err := parseDecimal(p)
		if err != nil {
			return "", fmt.Errorf("%w: SID %.80q: sub-authority %.20q", ErrInvalid, s, p)
		}
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	return SID(b), nil
}

func parseAuthority(s string) (uint64, error) {
	hex, ok := strings.CutPrefix(s, "0x")
	if !ok {
		n, err := parseDecimal(s)
		return uint64(n), err
	}
	if len(hex) != 12 {
		return 0, ErrInvalid
	}
	n, err := strconv.ParseUint(hex, 16, 48)
	if err == nil && n < 1<<32 {
		return 0, ErrInvalid // must be written in decimal, so that each SID has one text form
	}
	return n, err
}

func parseDecimal(s string) (uint32, error) {
	if s == "" || len(s) > 1 && s[0] == '0' || s[0] < '0' || s[0] > '9' {
		return 0, ErrInvalid
	}
	n, err := strconv.ParseUint(s, 10, 32)
	return uint32(n), err
}

// cutSID splits the SID at the front of s from what follows it.
func cutSID(s string) (sid SID, rest string, ok bool) {
	if len(s) < 8 || s[0] != 1 || s[1] > maxSubAuthorities || len(s) < 8+4*int(s[1]) {
		return "", "", false
	}
	n := 8 + 4*int(s[1])
	return SID(s[:n]), s[n:], true
}

// valid reports whether s is exactly one SID in packet form.
func (s SID) valid() bool {
	_, rest, ok := cutSID(string(s))
	return ok && rest == ""
}

// String returns the S-1-... form, or "" for no SID.
func (s SID) String() string {
	if !s.valid() {
		return ""
	}
	auth := uint64(s[2])<<40 | uint64(s[3])<<32 | uint64(s[4])<<24 | uint64(s[5])<<16 | uint64(s[6])<<8 | uint64(s[7])
	b := append(make([]byte, 0, 48), "S-1-"...)
	if auth < 1<<32 {
		b = strconv.AppendUint(b, auth, 10)
	} else {
		b = fmt.Appendf(b, "0x%012x", auth)
	}
	for i := 8; i < len(s); i += 4 {
		b = append(b, '-')
		b = strconv.AppendUint(b, uint64(binary.LittleEndian.Uint32([]byte(s[i:i+4]))), 10)
	}
	return string(b)
}
