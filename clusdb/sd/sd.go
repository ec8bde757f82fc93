// Package sd reads, writes and evaluates Windows security descriptors in self-relative form
// ([MS-DTYP] 2.4.6). clusd uses them for the cluster itself and for its registry keys.
//
// Descriptors are treated as immutable: no function modifies its arguments, and results may share
// memory with them. They are safe for concurrent use as long as callers do not modify a shared
// descriptor. The package has no state and does no I/O. It must stay independent of descriptor
// storage and of its callers.
package sd

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Errors of this package; compare with errors.Is.
var (
	ErrInvalid      = errors.New("invalid security descriptor")   // malformed data or text: ERROR_INVALID_SECURITY_DESCR, or 57 if the method specifies that
	ErrUnsupported  = errors.New("unsupported security entry")    // well formed, but a kind that registry keys do not carry
	ErrTooLarge     = errors.New("security descriptor too large") // an ACL beyond 65,532 bytes
	ErrDenied       = errors.New("access denied")                 // ERROR_ACCESS_DENIED
	ErrInvalidOwner = errors.New("SID may not be the owner")      // ERROR_INVALID_OWNER
)

// MaxSize is the largest input that Parse accepts, in bytes: a header, two full ACLs and two SIDs.
const MaxSize = headerSize + 2*maxACL + 2*(8+4*maxSubAuthorities)

const (
	headerSize    = 20
	aclHeaderSize = 8
	maxACL        = 0xFFFC // AclSize is 16 bits and a multiple of 4
)

// Control holds the SECURITY_DESCRIPTOR control bits.
type Control uint16

// Control bits ([MS-DTYP] 2.4.6).
const (
	OwnerDefaulted    Control = 0x0001
	GroupDefaulted    Control = 0x0002
	DACLPresent       Control = 0x0004
	DACLDefaulted     Control = 0x0008
	SACLPresent       Control = 0x0010
	SACLDefaulted     Control = 0x0020
	DACLInheritReq    Control = 0x0100
	SACLInheritReq    Control = 0x0200
	DACLAutoInherited Control = 0x0400
	SACLAutoInherited Control = 0x0800
	DACLProtected     Control = 0x1000
	SACLProtected     Control = 0x2000
	RMControlValid    Control = 0x4000
	SelfRelative      Control = 0x8000
)

// ACEType is the type byte of an ACE.
type ACEType uint8

// The supported ACE types. Object types (5 to 8, 0xB, 0xC, 0xF, 0x10) belong to directory services
// and yield ErrUnsupported, as does the reserved compound type 4. Callback types keep their
// condition unevaluated in Data: an allow callback grants nothing, and a deny callback always
// denies. For types above 0x13, the whole body is kept in Data.
const (
	Allow         ACEType = 0x00
	Deny          ACEType = 0x01
	Audit         ACEType = 0x02
	Alarm         ACEType = 0x03
	AllowCallback ACEType = 0x09
	DenyCallback  ACEType = 0x0A
	AuditCallback ACEType = 0x0D
	AlarmCallback ACEType = 0x0E
	Label         ACEType = 0x11 // mandatory integrity label
	Attribute     ACEType = 0x12
	ScopedPolicy  ACEType = 0x13
)

// ACEFlags is the flags byte of an ACE.
type ACEFlags uint8

// ACE flags ([MS-DTYP] 2.4.4.1).
const (
	ObjectInherit    ACEFlags = 0x01
	ContainerInherit ACEFlags = 0x02
	NoPropagate      ACEFlags = 0x04
	InheritOnly      ACEFlags = 0x08
	Inherited        ACEFlags = 0x10
	AuditSuccess     ACEFlags = 0x40
	AuditFailure     ACEFlags = 0x80
)

// Mask is an ACCESS_MASK ([MS-DTYP] 2.4.3).
type Mask uint32

// ACE is one access control entry.
type ACE struct {
	Type  ACEType
	Flags ACEFlags
	Mask  Mask
	SID   SID
	Data  string // bytes after the SID (conditions, attributes, slack), or after the header for types above 0x13
}

// opaque reports whether the whole body of an ACE of this type is kept in Data.
func (t ACEType) opaque() bool { return t > ScopedPolicy }

// supported reports whether the type is allowed in the descriptor of a key.
func (t ACEType) supported() bool {
	switch t {
	case Allow, Deny, Audit, Alarm, AllowCallback, DenyCallback, AuditCallback, AlarmCallback, Label, Attribute, ScopedPolicy:
		return true
	}
	return t.opaque()
}

// ACL is an ordered list of entries. A nil *ACL whose Present bit is set in Control is a NULL ACL.
// A NULL DACL grants all access, whereas an empty DACL grants none.
type ACL struct {
	Revision uint8 // 2, or 4 as read; 0 is written as 2
	ACEs     []ACE
}

// Descriptor is a security descriptor. When it is written, the SelfRelative bit is always set, and
// a Present bit is set for each non-nil list. A nil list whose Present bit is set stays a NULL ACL.
type Descriptor struct {
	Control      Control
	RM           uint8 // resource manager control, when RMControlValid
	Owner, Group SID
	SACL, DACL   *ACL

	Untouched bool // the key has no explicit permissions, so Token.Cluster applies; not stored
}

// Parse reads a self-relative descriptor. The parts may appear in any order, and trailing data is
// ignored. Parse copies b once and does not alias it; memory use is a small multiple of len(b). It
// returns ErrInvalid for malformed data and ErrUnsupported for object ACEs.
func Parse(b []byte) (*Descriptor, error) {
	if len(b) < headerSize {
		return nil, fmt.Errorf("%w: %d bytes", ErrInvalid, len(b))
	}
	if len(b) > MaxSize {
		return nil, fmt.Errorf("%w: %d bytes", ErrTooLarge, len(b))
	}
	s := string(b)
	d := &Descriptor{Control: Control(le16(s, 2))}
	if s[0] != 1 || d.Control&SelfRelative == 0 {
		return nil, fmt.Errorf("%w: revision %d, control %#04x: not self-relative", ErrInvalid, s[0], uint16(d.Control))
	}
	if d.Control&RMControlValid != 0 {
		d.RM = s[1]
	}
	var err error
	if d.Owner, err = sidAt(s, 4); err != nil {
		return nil, fmt.Errorf("owner: %w", err)
	}
	if d.Group, err = sidAt(s, 8); err != nil {
		return nil, fmt.Errorf("group: %w", err)
	}
	if d.SACL, err = aclAt(s, 12, d.Control&SACLPresent != 0); err != nil {
		return nil, fmt.Errorf("SACL: %w", err)
	}
	if d.DACL, err = aclAt(s, 16, d.Control&DACLPresent != 0); err != nil {
		return nil, fmt.Errorf("DACL: %w", err)
	}
	return d, nil
}

func le16(s string, i int) int    { return int(s[i]) | int(s[i+1])<<8 }
func le32(s string, i int) uint32 { return uint32(le16(s, i)) | uint32(le16(s, i+2))<<16 }

// part returns the data from the offset that is stored at field, or "" if that offset is zero.
func part(s string, field int) (string, error) {
	off := le32(s, field)
	if off == 0 {
		return "", nil
	}
	if off < headerSize || off%4 != 0 || off >= uint32(len(s)) {
		return "", fmt.Errorf("%w: offset %d of %d", ErrInvalid, off, len(s))
	}
	return s[off:], nil
}

func sidAt(s string, field int) (SID, error) {
	p, err := part(s, field)
	if err != nil || p == "" {
		return "", err
	}
	sid, _, ok := cutSID(p)
	if !ok {
		return "", fmt.Errorf("%w: no SID at offset %d", ErrInvalid, le32(s, field))
	}
	return sid, nil
}

// aclAt reads the ACL whose offset is at field. An offset without the present bit is ignored, as
// Windows does.
func aclAt(s string, field int, present bool) (*ACL, error) {
	if !present {
		return nil, nil
	}
	p, err := part(s, field)
	if err != nil || p == "" {
		return nil, err
	}
	if len(p) < aclHeaderSize {
		return nil, fmt.Errorf("%w: truncated", ErrInvalid)
	}
	size, count := le16(p, 2), le16(p, 4)
	if rev := p[0]; rev != 2 && rev != 4 {
		return nil, fmt.Errorf("%w: revision %d", ErrInvalid, rev)
	}
	if size < aclHeaderSize || size%4 != 0 || size > len(p) || count*4 > size-aclHeaderSize {
		return nil, fmt.Errorf("%w: size %d of %d, %d entries", ErrInvalid, size, len(p), count)
	}
	acl := &ACL{Revision: p[0], ACEs: make([]ACE, count)}
	rest := p[aclHeaderSize:size]
	for i := range acl.ACEs {
		if rest, err = cutACE(rest, &acl.ACEs[i]); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i, err)
		}
	}
	return acl, nil
}

func cutACE(s string, a *ACE) (rest string, err error) {
	if len(s) < 4 {
		return "", fmt.Errorf("%w: truncated", ErrInvalid)
	}
	size := le16(s, 2)
	if size < 4 || size%4 != 0 || size > len(s) {
		return "", fmt.Errorf("%w: size %d of %d", ErrInvalid, size, len(s))
	}
	body, rest := s[4:size], s[size:]
	a.Type, a.Flags = ACEType(s[0]), ACEFlags(s[1])
	if !a.Type.supported() {
		return "", fmt.Errorf("%w: type %#02x", ErrUnsupported, s[0])
	}
	if a.Type.opaque() {
		a.Data = body
		return rest, nil
	}
	if len(body) < 4 {
		return "", fmt.Errorf("%w: no mask", ErrInvalid)
	}
	a.Mask = Mask(le32(body, 0))
	var ok bool
	if a.SID, a.Data, ok = cutSID(body[4:]); !ok {
		return "", fmt.Errorf("%w: no SID", ErrInvalid)
	}
	return rest, nil
}

// Append appends the self-relative form of d to dst: header, SACL, DACL, owner, group. It fails on
// SIDs or entries that Parse would reject (ErrInvalid, ErrUnsupported), and on an ACL whose size
// does not fit in 16 bits (ErrTooLarge).
func (d *Descriptor) Append(dst []byte) ([]byte, error) {
	start := len(dst)
	control := d.Control | SelfRelative
	if d.SACL != nil {
		control |= SACLPresent
	}
	if d.DACL != nil {
		control |= DACLPresent
	}
	dst = append(dst, 1, 0, byte(control), byte(control>>8))
	if control&RMControlValid != 0 {
		dst[start+1] = d.RM
	}
	dst = append(dst, make([]byte, 16)...)
	mark := func(field int) { binary.LittleEndian.PutUint32(dst[start+field:], uint32(len(dst)-start)) }
	var err error
	if d.SACL != nil {
		mark(12)
		if dst, err = d.SACL.append(dst); err != nil {
			return nil, fmt.Errorf("SACL: %w", err)
		}
	}
	if d.DACL != nil {
		mark(16)
		if dst, err = d.DACL.append(dst); err != nil {
			return nil, fmt.Errorf("DACL: %w", err)
		}
	}
	for field, sid := range [2]SID{d.Owner, d.Group} {
		if sid == "" {
			continue
		}
		if !sid.valid() {
			return nil, fmt.Errorf("%w: owner or group is not a valid SID", ErrInvalid)
		}
		mark(4 + 4*field)
		dst = append(dst, sid...)
	}
	return dst, nil
}

// Marshal returns the self-relative form of d; errors as for Append.
func (d *Descriptor) Marshal() ([]byte, error) { return d.Append(nil) }

func (l *ACL) append(dst []byte) ([]byte, error) {
	start, rev := len(dst), max(l.Revision, 2)
	if rev != 2 && rev != 4 {
		return nil, fmt.Errorf("%w: revision %d", ErrInvalid, rev)
	}
	dst = append(dst, rev, 0, 0, 0, 0, 0, 0, 0)
	for i := range l.ACEs {
		var err error
		if dst, err = l.ACEs[i].append(dst); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i, err)
		}
		if len(dst)-start > maxACL {
			return nil, fmt.Errorf("%w: %d entries", ErrTooLarge, len(l.ACEs))
		}
	}
	binary.LittleEndian.PutUint16(dst[start+2:], uint16(len(dst)-start))
	binary.LittleEndian.PutUint16(dst[start+4:], uint16(len(l.ACEs)))
	return dst, nil
}

func (a *ACE) append(dst []byte) ([]byte, error) {
	if !a.Type.supported() {
		return nil, fmt.Errorf("%w: type %#02x", ErrUnsupported, byte(a.Type))
	}
	size := 4 + len(a.Data)
	if !a.Type.opaque() {
		size += 4 + len(a.SID)
		if !a.SID.valid() {
			return nil, fmt.Errorf("%w: no SID", ErrInvalid)
		}
	}
	if len(a.Data)%4 != 0 {
		return nil, fmt.Errorf("%w: data not a multiple of 4", ErrInvalid)
	}
	if size > maxACL {
		return nil, fmt.Errorf("%w: entry of %d bytes", ErrTooLarge, size)
	}
	dst = append(dst, byte(a.Type), byte(a.Flags), byte(size), byte(size>>8))
	if !a.Type.opaque() {
		dst = binary.LittleEndian.AppendUint32(dst, uint32(a.Mask))
		dst = append(dst, a.SID...)
	}
	return append(dst, a.Data...), nil
}
