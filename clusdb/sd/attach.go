package sd

import (
	"fmt"
	"slices"
)

// Information is a SECURITY_INFORMATION ([MS-DTYP] 2.4.7). It selects parts of a descriptor.
type Information uint32

// Parts of a descriptor, and flags that enable or disable inheritance.
const (
	OwnerInformation     Information = 0x01
	GroupInformation     Information = 0x02
	DACLInformation      Information = 0x04
	SACLInformation      Information = 0x08 // audit entries
	LabelInformation     Information = 0x10
	AttributeInformation Information = 0x20
	ScopeInformation     Information = 0x40
	UnprotectedSACL      Information = 0x10000000
	UnprotectedDACL      Information = 0x20000000
	ProtectedSACL        Information = 0x40000000
	ProtectedDACL        Information = 0x80000000
)

const saclParts = SACLInformation | LabelInformation | AttributeInformation | ScopeInformation

// ToRead returns the rights that a caller needs on an object to read these parts.
func (i Information) ToRead() Mask {
	var m Mask
	if i&^SACLInformation != 0 {
		m |= ReadControl
	}
	if i&SACLInformation != 0 {
		m |= AccessSystemSecurity
	}
	return m
}

// ToWrite returns the rights that a caller needs on an object to set these parts.
func (i Information) ToWrite() Mask {
	var m Mask
	if i&(OwnerInformation|GroupInformation|LabelInformation) != 0 {
		m |= WriteOwner
	}
	if i&(DACLInformation|AttributeInformation|ProtectedDACL|UnprotectedDACL) != 0 {
		m |= WriteDAC
	}
	if i&(SACLInformation|ScopeInformation|ProtectedSACL|UnprotectedSACL) != 0 {
		m |= AccessSystemSecurity
	}
	return m
}

// kind returns the part of a descriptor that an entry of a SACL belongs to.
func (t ACEType) kind() Information {
	switch t {
	case Label:
		return LabelInformation
	case Attribute:
		return AttributeInformation
	case ScopedPolicy:
		return ScopeInformation
	case Allow, Deny, Audit, Alarm, AllowCallback, DenyCallback, AuditCallback, AlarmCallback:
	}
	return SACLInformation
}

const (
	daclBits = DACLPresent | DACLDefaulted | DACLAutoInherited | DACLProtected
	saclBits = SACLPresent | SACLDefaulted | SACLAutoInherited | SACLProtected
)

// Select returns the parts of d that info names, for ApiGetKeySecurity ([MS-CMRP] 3.1.4.2.41).
func Select(d *Descriptor, info Information) *Descriptor {
	r := &Descriptor{Control: d.Control & RMControlValid, RM: d.RM}
	if info&OwnerInformation != 0 {
		r.Owner = d.Owner
		r.Control |= d.Control & OwnerDefaulted
	}
	if info&GroupInformation != 0 {
		r.Group = d.Group
		r.Control |= d.Control & GroupDefaulted
	}
	if info&DACLInformation != 0 {
		r.DACL = d.DACL
		r.Control |= d.Control & daclBits
	}
	if info&saclParts != 0 && (d.SACL != nil || d.Control&SACLPresent != 0) {
		r.SACL = d.SACL.filter(func(t ACEType) bool { return t.kind()&info != 0 })
		r.Control |= d.Control & saclBits
	}
	return r
}

// filter returns a list of the entries whose type satisfies pass, or nil if l is nil.
func (l *ACL) filter(pass func(ACEType) bool) *ACL {
	if l == nil {
		return nil
	}
	r := &ACL{Revision: l.Revision}
	for _, a := range l.ACEs {
		if pass(a.Type) {
			r.ACEs = append(r.ACEs, a)
		}
	}
	return r
}

// Merge returns old with the parts that info selects replaced from change, for ApiSetKeySecurity
// ([MS-CMRP] 3.1.4.2.40). Generic rights are mapped by g. If change lacks a selected owner, group
// or DACL, Merge returns ErrInvalid. Selected SACL entries that change lacks are removed. If t is
// not nil, it is the client's token, and an owner that it may not assign yields ErrInvalidOwner.
// The caller must have checked the rights from ToWrite.
func Merge(old, change *Descriptor, info Information, t *Token, g Mapping) (*Descriptor, error) {
	r := *old
	if info&OwnerInformation != 0 {
		if change.Owner == "" {
			return nil, fmt.Errorf("%w: no owner", ErrInvalid)
		}
		if t != nil && !t.mayOwn(change.Owner) {
			return nil, fmt.Errorf("%w: %s", ErrInvalidOwner, change.Owner)
		}
		r.Owner = change.Owner
		r.Control = r.Control&^OwnerDefaulted | change.Control&OwnerDefaulted
	}
	if info&GroupInformation != 0 {
		if change.Group == "" {
			return nil, fmt.Errorf("%w: no group", ErrInvalid)
		}
		r.Group = change.Group
		r.Control = r.Control&^GroupDefaulted | change.Control&GroupDefaulted
	}
	if info&DACLInformation != 0 {
		if change.DACL == nil && change.Control&DACLPresent == 0 {
			return nil, fmt.Errorf("%w: no DACL", ErrInvalid) // do not create a NULL DACL by accident
		}
		r.DACL = change.DACL.attached(g)
		r.Control = r.Control&^daclBits | change.Control&daclBits | DACLPresent
	}
	if info&saclParts != 0 {
		r.mergeSACL(change, info, g)
	}
	r.protect(info)
	return &r, nil
}

// mergeSACL replaces the entries of the selected kinds with those from change. The SACL's control
// bits are replaced only together with its audit entries.
func (d *Descriptor) mergeSACL(change *Descriptor, info Information, g Mapping) {
	l := &ACL{Revision: 2}
	if info&SACLInformation != 0 {
		d.Control = d.Control&^saclBits | change.Control&saclBits
	}
	if d.SACL != nil {
		l = d.SACL.filter(func(t ACEType) bool { return t.kind()&info == 0 })
	}
	if add := change.SACL.attached(g).filter(func(t ACEType) bool { return t.kind()&info != 0 }); add != nil {
		l.ACEs = slices.Concat(l.ACEs, add.ACEs)
		l.Revision = max(l.Revision, add.Revision)
	}
	d.SACL = l
	d.Control |= SACLPresent
	if change.SACL == nil && len(l.ACEs) == 0 {
		d.SACL = nil // a NULL list, or none
		d.Control = d.Control&^SACLPresent | change.Control&SACLPresent
	}
}

// protect applies the inheritance flags in info.
func (d *Descriptor) protect(info Information) {
	for _, o := range [4]struct {
		order      Information
		clear, set Control
	}{
		{UnprotectedDACL, DACLProtected, 0},
		{UnprotectedSACL, SACLProtected, 0},
		{ProtectedDACL, 0, DACLProtected},
		{ProtectedSACL, 0, SACLProtected},
	} {
		if info&o.order != 0 {
			d.Control = d.Control&^o.clear | o.set
		}
	}
}

// mayOwn reports whether the token may make sid the owner of an object.
func (t *Token) mayOwn(sid SID) bool {
	return sid == t.User || sid == t.Owner || t.Privileges&RestorePrivilege != 0
}

// attached returns a copy of the list with generic rights mapped in the effective entries.
// Inherit-only entries keep their generic rights until a child maps them.
func (l *ACL) attached(g Mapping) *ACL {
	if l == nil {
		return nil
	}
	r := &ACL{Revision: l.Revision, ACEs: slices.Clone(l.ACEs)}
	for i := range r.ACEs {
		if r.ACEs[i].Flags&InheritOnly == 0 {
			r.ACEs[i].Mask = g.mapped(r.ACEs[i].Mask)
		}
	}
	return r
}

// Inherit returns the descriptor for a key that has none of its own. It consists of the parent's
// owner and group and the entries that containers inherit, or DefaultKey's DACL if there are none.
// If the result equals parent, Inherit returns parent itself; this is always the case after two
// generations.
func Inherit(parent *Descriptor, g Mapping) *Descriptor {
	r := &Descriptor{Owner: parent.Owner, Group: parent.Group}
	r.inherit(parent, &Descriptor{}, g)
	if r.equal(parent) {
		return parent
	}
	return r
}

// Create returns the descriptor of a new key ([MS-DTYP] 2.5.3.4). Parts that creator specifies take
// precedence; creator may be nil. Otherwise the owner and group come from the token, and the ACLs
// are inherited from the parent, with DefaultKey's DACL as the fallback. Inherited entries are
// added to explicit ones only if creator requests it (DACLInheritReq, SACLInheritReq) and is not
// protected. An owner that t may not assign yields ErrInvalidOwner.
func Create(parent, creator *Descriptor, t *Token, g Mapping) (*Descriptor, error) {
	if creator == nil {
		creator = &Descriptor{}
	}
	r := &Descriptor{Control: creator.Control & RMControlValid, RM: creator.RM, Owner: creator.Owner, Group: creator.Group}
	if r.Owner == "" {
		r.Owner = t.Owner
	} else if !t.mayOwn(r.Owner) {
		return nil, fmt.Errorf("%w: %s", ErrInvalidOwner, r.Owner)
	}
	if r.Group == "" {
		r.Group = t.Group
	}
	r.inherit(parent, creator, g)
	return r, nil
}

// inherit computes both lists of a new key whose owner and group are set.
func (d *Descriptor) inherit(parent, creator *Descriptor, g Mapping) {
	var dacl, sacl Control
	d.DACL, dacl = d.compute(parent.DACL, creator.DACL, creator.Control, g)
	if dacl&DACLPresent == 0 {
		d.DACL, dacl = DefaultKey().DACL, DACLPresent|DACLDefaulted
	}
	d.SACL, sacl = d.compute(parent.SACL, creator.SACL, creator.Control.asDACL(), g)
	d.Control |= dacl | sacl.asSACL()
}

// asDACL moves the SACL control bits to the positions of the DACL bits. asSACL does the reverse.
func (c Control) asDACL() Control {
	return c&(SACLPresent|SACLDefaulted)>>2 | c&(SACLInheritReq|SACLAutoInherited|SACLProtected)>>1
}

func (c Control) asSACL() Control {
	return c&(DACLPresent|DACLDefaulted)<<2 | c&(DACLInheritReq|DACLAutoInherited|DACLProtected)<<1
}

// compute implements ComputeACL of [MS-DTYP] 2.5.3.4.2 for a container. For either list, control
// uses the DACL bit positions.
func (d *Descriptor) compute(parent, creator *ACL, control Control, g Mapping) (*ACL, Control) {
	if creator == nil && control&DACLPresent != 0 {
		return nil, DACLPresent | control&(DACLDefaulted|DACLProtected)
	}
	if creator == nil {
		if l := d.append(nil, parent, g, inheritFlags); l != nil {
			return l, DACLPresent | DACLAutoInherited
		}
		return nil, 0
	}
	bits := DACLPresent | control&(DACLDefaulted|DACLProtected)
	protected := control&DACLProtected != 0
	l := d.append(&ACL{Revision: creator.Revision}, creator, g, func(f ACEFlags) (self, pass, mark ACEFlags, ok bool) {
		return f & InheritOnly, f & (ObjectInherit | ContainerInherit | NoPropagate), 0, protected || f&Inherited == 0
	})
	if !protected && control&DACLInheritReq != 0 {
		l = d.append(l, parent, g, inheritFlags)
		bits |= DACLAutoInherited
	}
	return l, bits
}

// inheritFlags returns how a container inherits a parent entry with flags f, following the table in
// [MS-DTYP] 2.5.3.4.4. self is InheritOnly if the entry does not apply to the container itself.
// pass holds the flags for the next generation, and mark the flags to set in either case.
func inheritFlags(f ACEFlags) (self, pass, mark ACEFlags, ok bool) {
	pass = f & (ObjectInherit | ContainerInherit)
	if f&NoPropagate != 0 {
		pass = 0
	}
	if f&ContainerInherit == 0 {
		self = InheritOnly
	}
	return self, pass, Inherited, f&ContainerInherit != 0 || pass != 0
}

// append adds the entries of from to l, with the flags that rule returns. An entry is split in two
// if its effective form differs from its inheritable form (generic rights, creator SIDs). If there
// is nothing to add, append returns l, which may be nil.
func (d *Descriptor) append(l, from *ACL, g Mapping, rule func(ACEFlags) (self, pass, mark ACEFlags, ok bool)) *ACL {
	if from == nil {
		return l
	}
	for _, a := range from.ACEs {
		self, pass, mark, ok := rule(a.Flags)
		if !ok {
			continue
		}
		if l == nil {
			l = &ACL{Revision: from.Revision}
		}
		own, mark := d.concrete(a, g), mark|a.Flags&(AuditSuccess|AuditFailure)
		split := pass&(ObjectInherit|ContainerInherit) != 0 && (own.Mask != a.Mask || own.SID != a.SID)
		switch {
		case self != 0: // applies only to descendants, so keep it unchanged
			a.Flags = mark | pass | InheritOnly
			l.ACEs = append(l.ACEs, a)
		case split:
			own.Flags, a.Flags = mark, mark|pass|InheritOnly
			l.ACEs = append(l.ACEs, own, a)
		default:
			own.Flags = mark | pass
			l.ACEs = append(l.ACEs, own)
		}
	}
	return l
}

// concrete maps generic rights and replaces the creator SIDs with the owner and group ([MS-DTYP]
// 2.5.3.4.7).
func (d *Descriptor) concrete(a ACE, g Mapping) ACE {
	a.Mask = g.mapped(a.Mask)
	switch {
	case a.SID == CreatorOwner && d.Owner != "":
		a.SID = d.Owner
	case a.SID == CreatorGroup && d.Group != "":
		a.SID = d.Group
	}
	return a
}

func (d *Descriptor) equal(e *Descriptor) bool {
	return d.Control|SelfRelative == e.Control|SelfRelative && d.RM == e.RM && d.Owner == e.Owner && d.Group == e.Group &&
		d.DACL.equal(e.DACL) && d.SACL.equal(e.SACL)
}

func (l *ACL) equal(m *ACL) bool {
	if l == nil || m == nil {
		return l == m
	}
	return l.Revision == m.Revision && slices.Equal(l.ACEs, m.ACEs)
}
