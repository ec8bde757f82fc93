package sd

import (
	"fmt"
	"strconv"
	"strings"
)

// sidAliases are the SDDL names of SIDs that need no domain ([MS-DTYP] 2.5.1.1).
var sidAliases = map[string]string{
	"WD": "S-1-1-0", "CO": "S-1-3-0", "CG": "S-1-3-1", "OW": "S-1-3-4", "NU": "S-1-5-2", "IU": "S-1-5-4", "SU": "S-1-5-6",
	"AN": "S-1-5-7", "ED": "S-1-5-9", "PS": "S-1-5-10", "AU": "S-1-5-11", "RC": "S-1-5-12", "SY": "S-1-5-18", "LS": "S-1-5-19",
	"NS": "S-1-5-20", "WR": "S-1-5-33", "BA": "S-1-5-32-544", "BU": "S-1-5-32-545", "BG": "S-1-5-32-546", "PU": "S-1-5-32-547",
	"AO": "S-1-5-32-548", "SO": "S-1-5-32-549", "PO": "S-1-5-32-550", "BO": "S-1-5-32-551", "RE": "S-1-5-32-552",
	"RU": "S-1-5-32-554", "RD": "S-1-5-32-555", "NO": "S-1-5-32-556", "MU": "S-1-5-32-558", "LU": "S-1-5-32-559",
	"IS": "S-1-5-32-568", "CY": "S-1-5-32-569", "ER": "S-1-5-32-573", "CD": "S-1-5-32-574", "RA": "S-1-5-32-575",
	"ES": "S-1-5-32-576", "MS": "S-1-5-32-577", "HA": "S-1-5-32-578", "AA": "S-1-5-32-579", "RM": "S-1-5-32-580",
	"UD": "S-1-5-84-0-0-0-0-0", "AC": "S-1-15-2-1", "LW": "S-1-16-4096", "ME": "S-1-16-8192", "MP": "S-1-16-8448",
	"HI": "S-1-16-12288", "SI": "S-1-16-16384",
}

type bit struct {
	name string
	bit  uint32
}

// Bits in the order in which they are written.
var (
	rightBits = []bit{
		{"CC", 1},
		{"DC", 2},
		{"LC", 4},
		{"SW", 8},
		{"RP", 0x10},
		{"WP", 0x20},
		{"DT", 0x40},
		{"LO", 0x80},
		{"CR", 0x100},
		{"SD", 0x10000},
		{"RC", 0x20000},
		{"WD", 0x40000},
		{"WO", 0x80000},
		{"GA", 0x10000000},
		{"GX", 0x20000000},
		{"GW", 0x40000000},
		{"GR", 0x80000000},
	}
	labelBits = []bit{{"NW", 1}, {"NR", 2}, {"NX", 4}}
	wholeSets = []bit{ // names of exact masks; output uses the first match
		{"KA", 0xF003F},
		{"KR", 0x20019},
		{"KW", 0x20006},
		{"KX", 0x20019},
		{"FA", 0x1F01FF},
		{"FR", 0x120089},
		{"FW", 0x120116},
		{"FX", 0x1200A0},
	}
	flagBits = []bit{{"OI", 1}, {"CI", 2}, {"NP", 4}, {"IO", 8}, {"ID", 0x10}, {"SA", 0x40}, {"FA", 0x80}}
	aclBits  = []bit{{"P", uint32(DACLProtected)}, {"AR", uint32(DACLInheritReq)}, {"AI", uint32(DACLAutoInherited)}}
	aceNames = []bit{
		{"A", uint32(Allow)},
		{"D", uint32(Deny)},
		{"AU", uint32(Audit)},
		{"AL", uint32(Alarm)},
		{"ML", uint32(Label)},
		{"SP", uint32(ScopedPolicy)},
	}
)

const nullACL = "NO_ACCESS_CONTROL"

// SDDL returns d in the Security Descriptor Definition Language ([MS-DTYP] 2.5.1), formatted as
// Windows does. Entries with conditions, attributes or other data yield ErrUnsupported. Bits that
// SDDL cannot express (defaulted, resource manager) are lost.
func (d *Descriptor) SDDL() (string, error) {
	var b strings.Builder
	for _, p := range [2]struct {
		tag string
		sid SID
	}{{"O:", d.Owner}, {"G:", d.Group}} {
		if p.sid != "" {
			b.WriteString(p.tag + p.sid.sddl())
		}
	}
	for _, p := range [2]struct {
		tag string
		acl *ACL
		c   Control
	}{{"D:", d.DACL, d.Control}, {"S:", d.SACL, d.Control.asDACL()}} {
		if p.acl == nil && p.c&DACLPresent == 0 {
			continue
		}
		b.WriteString(p.tag)
		writeBits(&b, aclBits, uint32(p.c))
		if p.acl == nil {
			b.WriteString(nullACL)
			continue
		}
		for i := range p.acl.ACEs {
			if err := p.acl.ACEs[i].sddl(&b); err != nil {
				return "", fmt.Errorf("%s entry %d: %w", p.tag, i, err)
			}
		}
	}
	return b.String(), nil
}

// sddl returns the alias of s if it has one.
func (s SID) sddl() string {
	long := s.String()
	for alias, sid := range sidAliases {
		if sid == long {
			return alias
		}
	}
	return long
}

// writeBits writes the names of the bits in v and returns the bits that have no name.
func writeBits(b *strings.Builder, names []bit, v uint32) (rest uint32) {
	for _, n := range names {
		if v&n.bit != 0 {
			b.WriteString(n.name)
			v &^= n.bit
		}
	}
	return v
}

func (a *ACE) sddl(b *strings.Builder) error {
	name := ""
	for _, n := range aceNames {
		if n.bit == uint32(a.Type) {
			name = n.name
		}
	}
	if name == "" || a.Data != "" {
		return fmt.Errorf("%w: type %#02x with %d bytes of data has no simple text form", ErrUnsupported, byte(a.Type), len(a.Data))
	}
	b.WriteString("(" + name + ";")
	if rest := writeBits(b, flagBits, uint32(a.Flags)); rest != 0 {
		return fmt.Errorf("%w: flags %#x", ErrUnsupported, uint8(a.Flags))
	}
	b.WriteString(";" + a.rights() + ";;;" + a.SID.sddl() + ")")
	return nil
}

func (a *ACE) rights() string {
	names := rightBits
	if a.Type == Label {
		names = labelBits
	} else {
		for _, w := range wholeSets {
			if w.bit == uint32(a.Mask) {
				return w.name
			}
		}
	}
	var b strings.Builder
	if writeBits(&b, names, uint32(a.Mask)) != 0 {
		return fmt.Sprintf("%#x", uint32(a.Mask))
	}
	return b.String()
}

// ParseSDDL reads a descriptor in the Security Descriptor Definition Language ([MS-DTYP] 2.5.1).
// Aliases that need a domain, object entries, conditions and resource attributes yield
// ErrUnsupported. Other errors are ErrInvalid.
func ParseSDDL(s string) (*Descriptor, error) {
	if len(s) > MaxSize {
		return nil, fmt.Errorf("%w: text of %d bytes", ErrTooLarge, len(s))
	}
	d, rest := &Descriptor{}, s
	for _, tag := range [4]string{"O:", "G:", "D:", "S:"} {
		body, ok := strings.CutPrefix(rest, tag)
		if !ok {
			continue
		}
		var err error
		switch tag {
		case "O:":
			d.Owner, rest, err = sddlSID(body)
		case "G:":
			d.Group, rest, err = sddlSID(body)
		case "D:":
			var c Control
			d.DACL, c, rest, err = sddlACL(body)
			d.Control |= c
		default:
			var c Control
			d.SACL, c, rest, err = sddlACL(body)
			d.Control |= c.asSACL()
		}
		if err != nil {
			return nil, fmt.Errorf("%s %w", tag, err)
		}
	}
	if rest != "" {
		return nil, fmt.Errorf("%w: unexpected trailing text %.40q", ErrInvalid, rest)
	}
	if _, err := d.Marshal(); err != nil {
		return nil, err
	}
	return d, nil
}

// sddlSID reads the SID at the start of s, either an alias or S-1-..., and returns the rest of s.
func sddlSID(s string) (SID, string, error) {
	if strings.HasPrefix(s, "S-1-") {
		n := len("S-1-")
		for n < len(s) && strings.IndexByte("0123456789abcdefABCDEFx-", s[n]) >= 0 {
			n++
		}
		if n < len(s) && s[n] == ':' { // the D of a following D: is a hexadecimal digit too
			n--
		}
		sid, err := ParseSID(s[:n])
		return sid, s[n:], err
	}
	if len(s) < 2 {
		return "", "", fmt.Errorf("%w: no SID at %.40q", ErrInvalid, s)
	}
	long, ok := sidAliases[s[:2]]
	if !ok {
		return "", "", fmt.Errorf("%w: SID alias %q", ErrUnsupported, s[:2])
	}
	sid, err := ParseSID(long)
	return sid, s[2:], err
}

// sddlACL reads the flags and entries of an ACL. The control bits use the DACL positions.
func sddlACL(s string) (*ACL, Control, string, error) {
	c := DACLPresent
	for again := true; again; {
		again = false
		for _, f := range aclBits {
			if rest, ok := strings.CutPrefix(s, f.name); ok {
				s, again = rest, true
				c |= Control(f.bit)
			}
		}
	}
	if rest, ok := strings.CutPrefix(s, nullACL); ok {
		return nil, c, rest, nil
	}
	l := &ACL{Revision: 2}
	for strings.HasPrefix(s, "(") {
		body, rest, ok := strings.Cut(s[1:], ")")
		if !ok {
			return nil, 0, "", fmt.Errorf("%w: missing closing parenthesis in %.40q", ErrInvalid, s)
		}
		a, err := sddlACE(body)
		if err != nil {
			return nil, 0, "", fmt.Errorf("entry %d %.80q: %w", len(l.ACEs), body, err)
		}
		l.ACEs, s = append(l.ACEs, a), rest
	}
	return l, c, s, nil
}

func sddlACE(s string) (ACE, error) {
	f := strings.SplitN(s, ";", 7)
	if len(f) < 6 {
		return ACE{}, fmt.Errorf("%w: %d fields", ErrInvalid, len(f))
	}
	if len(f) > 6 || f[3] != "" || f[4] != "" {
		return ACE{}, fmt.Errorf("%w: object, condition or attribute", ErrUnsupported)
	}
	var a ACE
	t, ok := bitNamed(aceNames, f[0])
	if !ok {
		return ACE{}, fmt.Errorf("%w: type %q", ErrUnsupported, f[0])
	}
	a.Type = ACEType(t)
	flags, err := readBits(f[1], flagBits)
	if err != nil {
		return ACE{}, fmt.Errorf("flags: %w", err)
	}
	a.Flags = ACEFlags(flags)
	if a.Mask, err = sddlRights(f[2], a.Type); err != nil {
		return ACE{}, fmt.Errorf("rights: %w", err)
	}
	var rest string
	if a.SID, rest, err = sddlSID(f[5]); err == nil && rest != "" {
		err = fmt.Errorf("%w: %q after the SID", ErrInvalid, rest)
	}
	return a, err
}

func sddlRights(s string, t ACEType) (Mask, error) {
	if s != "" && s[0] >= '0' && s[0] <= '9' {
		n, err := strconv.ParseUint(s, 0, 32) // 0x hexadecimal, 0 octal, else decimal
		if err != nil || strings.Contains(s, "_") || len(s) > 1 && strings.IndexByte("bBoO", s[1]) >= 0 {
			return 0, fmt.Errorf("%w: number %.20q", ErrInvalid, s)
		}
		return Mask(n), nil
	}
	if t == Label {
		n, err := readBits(s, labelBits)
		return Mask(n), err
	}
	n, err := readBits(s, append(wholeSets[:len(wholeSets):len(wholeSets)], rightBits...))
	return Mask(n), err
}

// readBits reads a run of two-letter names.
func readBits(s string, names []bit) (uint32, error) {
	var v uint32
	for s != "" {
		n, ok := uint32(0), false
		if len(s) >= 2 {
			n, ok = bitNamed(names, s[:2])
		}
		if !ok {
			return 0, fmt.Errorf("%w: %.20q", ErrInvalid, s)
		}
		v |= n
		s = s[2:]
	}
	return v, nil
}

func bitNamed(names []bit, name string) (uint32, bool) {
	for _, n := range names {
		if n.name == name {
			return n.bit, true
		}
	}
	return 0, false
}
