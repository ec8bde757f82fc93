package suite

import (
	"slices"

	"clusd/clusdb/sd"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// This file checks the security descriptors of keys.

// The parts of a descriptor (SECURITY_INFORMATION).
const (
	ownerPart = 1
	groupPart = 2
	daclPart  = 4
	saclPart  = 8
)

// Access lists of keys. The second denies only the right to create links, so that a later run can
// still remove the key. Its entry for guests must not count for the caller.
const (
	openToAll    = "D:P(A;;0xf003f;;;WD)"
	withoutLinks = "D:P(A;;0xf001f;;;WD)(A;;0xf003f;;;BG)"
)

const keyDenied = Status(win32.ErrAccessDenied)

func (t *T) encodeDescriptor(sddl string) wire.SecurityDescriptor {
	var b []byte
	d, err := sd.ParseSDDL(sddl)
	if err == nil {
		b, err = d.Marshal()
	}
	if err != nil {
		t.Fatalf("%s: %v", sddl, err)
	}
	return wire.SecurityDescriptor{Descriptor: b, InSize: uint32(len(b)), OutSize: uint32(len(b))}
}

// keyDescriptor returns parts of a key's descriptor, and their size.
func (t *T) keyDescriptor(key wire.HKey, parts uint32) (*sd.Descriptor, uint32) {
	out := ask[wire.GetKeySecurityOut](t, &wire.GetKeySecurityIn{Key: key, SecurityInformation: parts, Descriptor: room()})
	d, err := sd.Parse(out.Descriptor.Descriptor)
	if err != nil {
		t.Fatalf("the descriptor: %v", err)
	}
	return d, out.Descriptor.OutSize
}

func (t *T) wantKeyDACL(key wire.HKey, sddl string) {
	got, _ := t.keyDescriptor(key, daclPart)
	if want, err := sd.ParseSDDL(sddl); err != nil || got.DACL == nil || !slices.Equal(got.DACL.ACEs, want.DACL.ACEs) {
		t.Errorf("the access list is %v, want %s", got.DACL, sddl)
	}
}

// guardedKey creates or opens the subkey "guarded" with a descriptor.
func (t *T) guardedKey(parent wire.HKey, sddl string) wire.HKey {
	const allButLinks = 0xf001f
	attributes := &wire.SecurityAttributes{Length: 12, Descriptor: t.encodeDescriptor(sddl)}
	in := &wire.CreateKeyIn{Key: parent, SubKey: "guarded", DesiredAccess: allButLinks, SecurityAttributes: attributes}
	return ask[wire.CreateKeyOut](t, in).Key
}

func keySecurityCases() []Case {
	return []Case{
		in3(customCase("a reader only reads: 5", &wire.GetRootKeyIn{}, (*T).checkRegistryReader)),
		customCase("the default descriptor and given ones", &wire.CreateKeyIn{}, func(t *T) {
			parent := t.key()
			d, _ := t.keyDescriptor(parent, ownerPart|daclPart)
			t.equal("the default has an owner and an access list", d.Owner != "" && d.DACL != nil, true)
			t.wantKeyDACL(t.guardedKey(parent, openToAll), openToAll)
			t.wantKeyDACL(t.guardedKey(parent, withoutLinks), withoutLinks)
		}),
		customCase("more than the descriptor grants: 5", &wire.CreateKeyIn{}, func(t *T) {
			in := &wire.CreateKeyIn{Key: t.key(), SubKey: "guarded", DesiredAccess: keyRead}
			t.guardedKey(in.Key, withoutLinks)
			t.do(in)
			in.DesiredAccess = keyAll
			if out, ok := t.wants("", in, keyDenied).(*wire.CreateKeyOut); ok {
				t.equal("the handle", out.Key, wire.HKey{})
			}
		}),
		customCase("more than the descriptor grants: 5", &wire.OpenKeyIn{}, func(t *T) {
			parent := t.key()
			t.guardedKey(parent, withoutLinks)
			t.subKey(parent, "guarded")
			t.wants("", &wire.OpenKeyIn{Key: parent, SubKey: "guarded", DesiredAccess: keyAll}, keyDenied)
		}),
		customCase("only the selected parts", &wire.SetKeySecurityIn{}, (*T).checkSetKeyParts),
		customCase("the owner and the audit rules", &wire.SetKeySecurityIn{}, (*T).checkSetKeyAudit),
		refusal(Status(win32.ErrInvalidParameter), "not self-relative", func(t *T) *wire.SetKeySecurityIn {
			d := t.encodeDescriptor(openToAll)
			d.Descriptor[3] &^= 0x80
			return &wire.SetKeySecurityIn{Key: t.key(), SecurityInformation: daclPart, Descriptor: d}
		}),
		customCase("only the selected parts", &wire.GetKeySecurityIn{}, func(t *T) {
			key := t.guardedKey(t.key(), "G:BU"+openToAll)
			for _, parts := range []uint32{ownerPart, groupPart, daclPart, ownerPart | groupPart | daclPart} {
				d, _ := t.keyDescriptor(key, parts)
				t.equal("owner, group and access list are present", []bool{d.Owner != "", d.Group != "", d.DACL != nil},
					[]bool{parts&ownerPart != 0, parts&groupPart != 0, parts&daclPart != 0})
			}
		}),
		customCase("the size of the descriptor", &wire.QueryInfoKeyIn{}, (*T).checkDescriptorSize),
	}
}

func (t *T) checkSetKeyParts() {
	key := t.guardedKey(t.key(), "G:BU"+openToAll)
	set := func(parts uint32, sddl string) string {
		t.do(&wire.SetKeySecurityIn{Key: key, SecurityInformation: parts, Descriptor: t.encodeDescriptor(sddl)})
		t.wantKeyDACL(key, withoutLinks)
		d, _ := t.keyDescriptor(key, groupPart)
		return d.Group.String()
	}
	const users, guests = "S-1-5-32-545", "S-1-5-32-546"
	t.equal("the group after a change of the access list", set(daclPart, "G:"+guests+withoutLinks), users)
	t.equal("the group after its change", set(groupPart, "G:"+guests+openToAll), guests)
}

// checkSetKeyAudit sends a descriptor whose owner and audit rules both differ, and selects one at a time.
func (t *T) checkSetKeyAudit() {
	const (
		privilegeNotHeld      = Status(1314)
		administrators, users = "S-1-5-32-544", "S-1-5-32-545"
		one, two              = "S:(AU;SA;KR;;;BG)", "S:(AU;SA;KR;;;BG)(AU;FA;KR;;;BU)"
	)
	parent := t.key()
	t.guardedKey(parent, openToAll)
	out, err := t.call(&wire.OpenKeyIn{Key: parent, SubKey: "guarded", DesiredAccess: keyAll | uint32(sd.AccessSystemSecurity)})
	t.need(!same(err, privilegeNotHeld) && !same(err, keyDenied), "an account that may change audit rules")
	if err != nil {
		t.Fatalf("open the key for its audit rules: %v", err)
	}
	key := out.(*wire.OpenKeyOut).Key
	set := func(parts uint32, sddl, owner string, rules int) {
		_, failed := t.call(&wire.SetKeySecurityIn{Key: key, SecurityInformation: parts, Descriptor: t.encodeDescriptor(sddl)})
		t.need(!same(failed, Status(win32.ErrInvalidOwner)), "an account that may give a key any owner")
		d, _ := t.keyDescriptor(key, ownerPart|saclPart)
		hasRules := d.SACL != nil && len(d.SACL.ACEs) == rules
		if failed != nil || d.Owner.String() != owner || !hasRules {
			t.Errorf("parts %#x: %s, owner %s and audit rules %v, want %s and %d rules", parts, outcome(failed), d.Owner, d.SACL, owner, rules)
		}
	}
	set(ownerPart|saclPart, "O:"+administrators+one, administrators, 1)
	set(ownerPart, "O:"+users+two, users, 1)
	set(saclPart, "O:"+administrators+two, users, 2)
}

// checkDescriptorSize allows for a list of audit rules, which the account may be unable to read.
func (t *T) checkDescriptorSize() {
	key := t.guardedKey(t.key(), openToAll)
	unread := func() int {
		_, size := t.keyDescriptor(key, ownerPart|groupPart|daclPart)
		return int(t.keyInfo(key).SecurityDescriptorSize) - int(size)
	}
	before := unread()
	t.equal("the size is below that of the parts", before < 0, false)
	t.do(&wire.SetKeySecurityIn{Key: key, SecurityInformation: daclPart, Descriptor: t.encodeDescriptor(openToAll + "(A;;KR;;;BU)")})
	t.equal("the size beyond the parts, with one more entry", unread(), before)
}

// checkRegistryReader uses a key that is open to all, so that only the access level can refuse.
func (t *T) checkRegistryReader() {
	account := t.worker.run.target.Reader
	t.need(account != nil, "a read-only account")
	parent := t.key()
	own := t.guardedKey(parent, openToAll)
	t.put(own, []byte("data"))
	t.guardedKey(own, openToAll)
	s, err := t.worker.session(t.ctx, *account, t.dialect)
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	root := askOn[wire.GetRootKeyOut](t, s, &wire.GetRootKeyIn{DesiredAccess: keyRead}).Key
	key := askOn[wire.OpenKeyOut](t, s, &wire.OpenKeyIn{Key: root, SubKey: t.known[parent].name + `\guarded`, DesiredAccess: keyRead}).Key
	askOn[wire.QueryValueOut](t, s, &wire.QueryValueIn{Key: key, ValueName: "value", DataSize: 4})
	for _, in := range []any{
		&wire.GetRootKeyIn{DesiredAccess: keyAll},
		&wire.CreateKeyIn{Key: key, SubKey: "new", DesiredAccess: keyRead},
		&wire.DeleteKeyIn{Key: key, SubKey: "guarded"},
		&wire.SetValueIn{Key: key, ValueName: "value", Type: regBinary},
		&wire.DeleteValueIn{Key: key, ValueName: "value"},
		&wire.SetKeySecurityIn{Key: key, SecurityInformation: daclPart, Descriptor: t.encodeDescriptor(openToAll)},
		batchRequest(key, namedStep(batchCreate, "new")),
	} {
		out, status := s.call(in)
		if !same(status, keyDenied) {
			t.Errorf("%s: %s, want %s", of(in).API, outcome(status), keyDenied)
		} else if opened, isRoot := out.(*wire.GetRootKeyOut); isRoot {
			t.equal("the handle", opened.Key, wire.HKey{})
		}
	}
}
