package sd

import (
	"fmt"
	"slices"
)

// Rights of every object ([MS-DTYP] 2.4.3).
const (
	Delete               Mask = 0x00010000
	ReadControl          Mask = 0x00020000
	WriteDAC             Mask = 0x00040000
	WriteOwner           Mask = 0x00080000
	synchronize          Mask = 0x00100000 // no object of a cluster can be waited for, so it grants nothing
	AccessSystemSecurity Mask = 0x01000000
	MaximumAllowed       Mask = 0x02000000
	GenericAll           Mask = 0x10000000
	GenericExecute       Mask = 0x20000000
	GenericWrite         Mask = 0x40000000
	GenericRead          Mask = 0x80000000
)

// Rights of a registry key ([MS-RRP] 2.2.3) and of the cluster ([MS-CMRP] 3.1.4.2.117,
// 3.1.4.3.7.21).
const (
	KeyQueryValue   Mask = 0x0001
	KeySetValue     Mask = 0x0002
	KeyCreateSubKey Mask = 0x0004
	KeyEnumerate    Mask = 0x0008
	KeyNotify       Mask = 0x0010
	KeyCreateLink   Mask = 0x0020
	KeyWow64        Mask = 0x0300 // both view selectors; they carry no right

	KeyRead      Mask = 0x00020019
	KeyWrite     Mask = 0x00020006
	KeyAllAccess Mask = 0x000F003F

	ClusterRead     Mask = 0x1
	ClusterChange   Mask = 0x2
	ClusterAll      Mask = 0x3
	ClusterNoAccess Mask = 0x4
)

// Mapping defines the generic rights for one kind of object, and the request bits to ignore.
type Mapping struct {
	Read, Write, Execute, All Mask
	Ignore                    Mask
}

// KeyMapping returns the mapping for registry keys.
func KeyMapping() Mapping {
	return Mapping{Read: KeyRead, Write: KeyWrite, Execute: KeyRead, All: KeyAllAccess, Ignore: KeyWow64 | synchronize}
}

// ClusterMapping returns the mapping for the cluster itself ([MS-CMRP] 3.1.4.2.117). Every generic
// right except GENERIC_READ maps to Read and Change.
func ClusterMapping() Mapping {
	return Mapping{Read: ClusterRead, Write: ClusterAll, Execute: ClusterAll, All: ClusterAll, Ignore: synchronize}
}

// mapped replaces the generic bits of m with the specific rights that they stand for.
func (g Mapping) mapped(m Mask) Mask {
	for _, p := range [4]struct{ generic, rights Mask }{
		{GenericRead, g.Read},
		{GenericWrite, g.Write},
		{GenericExecute, g.Execute},
		{GenericAll, g.All},
	} {
		if m&p.generic != 0 {
			m = m&^p.generic | p.rights
		}
	}
	return m
}

// Privileges are rights that an identity holds independently of any descriptor.
type Privileges uint8

// The privileges that this package uses, named as in [MS-LSAD] 3.1.1.2.1.
const (
	SecurityPrivilege      Privileges = 1 << iota // SeSecurityPrivilege: read and write SACLs
	TakeOwnershipPrivilege                        // SeTakeOwnershipPrivilege
	BackupPrivilege                               // SeBackupPrivilege: "Read with Backup Privilege" of [MS-CMRP] 3.1.4
	RestorePrivilege                              // SeRestorePrivilege: set any owner
)

// Token is an authorization context ([MS-DTYP] 2.5.2). It is created once per identity and is then
// read-only, so it is safe for concurrent use.
type Token struct {
	User       SID
	Owner      SID // owner of new objects: Administrators for its members, otherwise User
	Group      SID // primary group of the objects it creates
	Privileges Privileges
	Cluster    Mask // rights on the cluster; they also apply to keys without explicit permissions

	// The limits of an API token. They apply to the cluster, so AccessCheck ignores them.
	Delegated bool // the caller may not issue credentials or change access
	ReadOnly  bool // the caller has at most read access

	sids map[SID]struct{}
}

// NewToken returns a caller's token, given the SIDs of its account and groups as strings. An empty
// or anonymous user yields the anonymous token, and the groups are ignored. Every token includes
// Network; all except the anonymous one include Everyone and Authenticated Users. As on a default
// Windows server, Administrators and SYSTEM hold all privileges, and Backup Operators hold backup
// and restore.
func NewToken(user string, groups ...string) (*Token, error) {
	t := &Token{User: Anonymous, Owner: Anonymous, Group: Anonymous, sids: make(map[SID]struct{}, len(groups)+4)}
	t.add(Network)
	if user != "" {
		var err error
		if t.User, err = ParseSID(user); err != nil {
			return nil, fmt.Errorf("user: %w", err)
		}
	}
	t.add(t.User)
	if t.User == Anonymous {
		return t, nil
	}
	t.add(Everyone)
	t.add(AuthenticatedUsers)
	for _, g := range groups {
		sid, err := ParseSID(g)
		if err != nil {
			return nil, fmt.Errorf("group: %w", err)
		}
		t.add(sid)
	}
	t.Owner, t.Group = t.User, primaryGroup(t.User)
	switch {
	case t.Has(Administrators):
		t.Owner = Administrators
		t.Privileges = SecurityPrivilege | TakeOwnershipPrivilege | BackupPrivilege | RestorePrivilege
	case t.Has(System):
		t.Privileges = SecurityPrivilege | TakeOwnershipPrivilege | BackupPrivilege | RestorePrivilege
	case t.Has(BackupOperators):
		t.Privileges = BackupPrivilege | RestorePrivilege
	}
	return t, nil
}

func (t *Token) add(sid SID) { t.sids[sid] = struct{}{} }

// Has reports whether the token holds sid.
func (t *Token) Has(sid SID) bool {
	_, ok := t.sids[sid]
	return ok
}

// primaryGroup returns an account's default group. For S-1-5-21-a-b-c-RID that is RID 513 of the
// same domain ("Domain Users" or "None"). For any other account it is the account itself.
func primaryGroup(user SID) SID {
	const head = "\x01\x05\x00\x00\x00\x00\x00\x05\x15\x00\x00\x00"
	if len(user) != 28 || user[:len(head)] != head {
		return user
	}
	return user[:24] + "\x01\x02\x00\x00"
}

// AccessCheck checks whether d grants the desired rights to t ([MS-DTYP] 2.5.3.2). It returns the
// desired rights with generic rights mapped or, with MAXIMUM_ALLOWED, all rights that can be
// granted. It returns ErrDenied if a desired right is missing or MAXIMUM_ALLOWED finds none.
//
// A nil d, or one without a DACL, grants everything. Entries are evaluated in stored order, even
// for MAXIMUM_ALLOWED, which therefore grants exactly the rights that would be granted
// individually. (Section 2.5.3.2 lets any deny entry win in that mode. The results differ only for
// lists that are not in canonical order.) Generic bits that remain in an entry are mapped.
// Conditions are not evaluated; see ACEType.
func AccessCheck(d *Descriptor, t *Token, desired Mask, g Mapping) (Mask, error) {
	want := g.mapped(desired &^ g.Ignore)
	maximum := want&MaximumAllowed != 0
	want &^= MaximumAllowed
	granted := t.implied(d, want, maximum) | t.byCluster(d)
	if d == nil || d.DACL == nil {
		granted |= want &^ AccessSystemSecurity
		if maximum {
			granted |= g.mapped(GenericAll)
		}
	} else {
		granted |= d.DACL.grants(d.Owner, t, granted, g)
	}
	if missing := want &^ granted; missing != 0 {
		return 0, fmt.Errorf("%w: %#x of %#x", ErrDenied, uint32(missing), uint32(desired))
	}
	if maximum && granted == 0 {
		return 0, fmt.Errorf("%w: nothing allowed", ErrDenied)
	}
	if !maximum {
		granted &= want
	}
	return granted, nil
}

// byCluster returns the rights on a key that follow from t's access to the cluster. They apply only
// while no permissions have been set explicitly for the key.
func (t *Token) byCluster(d *Descriptor) Mask {
	switch {
	case t.Cluster == 0 || d == nil || !d.Untouched:
		return 0
	case t.Cluster&ClusterAll == ClusterAll:
		return KeyAllAccess
	}
	return KeyRead
}

// implied returns the rights that privileges and ownership grant before any entry is evaluated.
func (t *Token) implied(d *Descriptor, want Mask, maximum bool) Mask {
	var granted Mask
	if t.Privileges&SecurityPrivilege != 0 {
		granted |= want & AccessSystemSecurity
	}
	if t.Privileges&TakeOwnershipPrivilege != 0 && (maximum || want&WriteOwner != 0) {
		granted |= WriteOwner
	}
	if d != nil && d.Owner != "" && t.Has(d.Owner) && !d.DACL.limitsOwner() {
		granted |= ReadControl | WriteDAC
	}
	return granted
}

// limitsOwner reports whether an effective OWNER RIGHTS entry replaces the owner's implied rights
// ([MS-DTYP] 2.4.2.4).
func (l *ACL) limitsOwner() bool {
	return l != nil && slices.ContainsFunc(l.ACEs, func(a ACE) bool { return a.Flags&InheritOnly == 0 && a.SID == OwnerRights })
}

// grants returns the rights that the list grants to t. The first matching entry that names a right
// decides it. Rights in settled are already decided.
func (l *ACL) grants(owner SID, t *Token, settled Mask, g Mapping) Mask {
	var granted Mask
	for i := range l.ACEs {
		a := &l.ACEs[i]
		allow, deny := a.Type == Allow, a.Type == Deny || a.Type == DenyCallback
		if !allow && !deny || a.Flags&InheritOnly != 0 {
			continue
		}
		if !t.Has(a.SID) && (a.SID != OwnerRights || owner == "" || !t.Has(owner)) {
			continue
		}
		m := g.mapped(a.Mask) &^ (settled | AccessSystemSecurity | MaximumAllowed)
		settled |= m
		if allow {
			granted |= m
		}
	}
	return granted
}
