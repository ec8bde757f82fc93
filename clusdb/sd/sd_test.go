package sd

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/oiweiwei/go-msrpc/msrpc/dtyp"
	"pgregory.net/rapid"
)

// TestScripts runs the commands in testdata/scripts: sddl, sid, hex, check, create, inherit, merge,
// select and account. Descriptor arguments, such as the parent, are input lines in SDDL.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		t.Helper()
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			t.Helper()
			out, err := script(t, d)
			if err != nil {
				return err.Error() + "\n"
			}
			return out + "\n"
		})
	})
}

func script(t *testing.T, d *datadriven.TestData) (string, error) {
	t.Helper()
	lines := strings.Split(d.Input, "\n")
	read := func(i int) *Descriptor {
		if i >= len(lines) || lines[i] == "none" {
			return nil
		}
		sd, err := ParseSDDL(lines[i])
		if err != nil {
			d.Fatalf(t, "%v", err)
		}
		return sd
	}
	mapping := KeyMapping()
	if d.HasArg("cluster") {
		mapping = ClusterMapping()
	}
	info, want := number(t, d, "info"), number(t, d, "want")
	show := func(sd *Descriptor, err error) (string, error) {
		if err != nil {
			return "", err
		}
		s, err := sd.SDDL()
		if s == "" && err == nil {
			s = "(nothing)"
		}
		return s, err
	}
	switch d.Cmd {
	case "sid":
		sid, err := ParseSID(d.Input)
		return fmt.Sprintf("%s %x", sid, string(sid)), err
	case "sddl":
		return show(ParseSDDL(d.Input))
	case "hex":
		b, err := hex.DecodeString(strings.Join(strings.Fields(d.Input), ""))
		if err != nil {
			return "", err
		}
		return show(Parse(b))
	case "check":
		got, err := AccessCheck(read(0), token(t, d), Mask(want), mapping)
		return fmt.Sprintf("%#x", uint32(got)), err
	case "create":
		return show(Create(read(0), read(1), token(t, d), mapping))
	case "inherit":
		child := Inherit(read(0), mapping)
		grandchild := Inherit(child, mapping)
		if Inherit(grandchild, mapping) != grandchild {
			return "", errors.New("the third generation differs from the second")
		}
		return show(child, nil)
	case "merge":
		return show(Merge(read(0), read(1), Information(info), token(t, d), mapping))
	case "select":
		return show(Select(read(0), Information(info)), nil)
	case "account":
		var s, typ string
		d.ScanArgs(t, "sid", &s)
		d.ScanArgs(t, "type", &typ)
		sid, err := ParseSID(s)
		if err != nil {
			return "", err
		}
		return show(SetAccount(read(0), sid, Mask(want), map[string]ACEType{"allow": Allow, "deny": Deny, "delete": 0xFF}[typ]), nil)
	}
	return "", fmt.Errorf("unknown command %s", d.Cmd)
}

func number(t *testing.T, d *datadriven.TestData, key string) uint32 {
	t.Helper()
	var s string
	if !d.MaybeScanArgs(t, key, &s) {
		return 0
	}
	n, err := strconv.ParseUint(s, 0, 32)
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	return uint32(n)
}

func token(t *testing.T, d *datadriven.TestData) *Token {
	t.Helper()
	var user string
	d.MaybeScanArgs(t, "user", &user)
	var groups []string
	for _, a := range d.CmdArgs {
		if a.Key == "groups" {
			groups = a.Vals
		}
	}
	tok, err := NewToken(user, groups...)
	if err != nil {
		d.Fatalf(t, "%v", err)
	}
	return tok
}

// specExample is the descriptor of [MS-DTYP] 2.5.1.4.
const specExample = `
	01 00 14 b0 90 00 00 00 a0 00 00 00 14 00 00 00
	30 00 00 00 02 00 1c 00 01 00 00 00 02 80 14 00
	00 00 00 80 01 01 00 00 00 00 00 01 00 00 00 00
	02 00 60 00 04 00 00 00 00 03 18 00 00 00 00 a0
	01 02 00 00 00 00 00 05 20 00 00 00 21 02 00 00
	00 03 18 00 00 00 00 10 01 02 00 00 00 00 00 05
	20 00 00 00 20 02 00 00 00 03 14 00 00 00 00 10
	01 01 00 00 00 00 00 05 12 00 00 00 00 03 14 00
	00 00 00 10 01 01 00 00 00 00 00 03 00 00 00 00
	01 02 00 00 00 00 00 05 20 00 00 00 20 02 00 00
	01 02 00 00 00 00 00 05 20 00 00 00 20 02 00 00`

func specBytes(tb testing.TB) []byte {
	tb.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(specExample), ""))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func TestSpecificationExample(t *testing.T) {
	d, err := ParseSDDL("O:BAG:BAD:P(A;CIOI;GRGX;;;BU)(A;CIOI;GA;;;BA)(A;CIOI;GA;;;SY)(A;CIOI;GA;;;CO)S:P(AU;FA;GR;;;WD)")
	if err != nil {
		t.Fatal(err)
	}
	got, err := d.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if want := specBytes(t); !bytes.Equal(got, want) {
		t.Fatalf("got\n%s want\n%s", hex.Dump(got), hex.Dump(want))
	}
}

// TestFlippedBytes sets each byte of the example to several values. Parse must either fail or
// return a descriptor that survives a round trip.
func TestFlippedBytes(t *testing.T) {
	refused := 0
	for i := range specBytes(t) {
		for _, v := range []byte{0, 1, 3, 0x7F, 0x80, 0xFE, 0xFF} {
			b := specBytes(t)
			b[i] = v
			if !roundTrip(t, b) {
				refused++
			}
		}
	}
	if refused < 100 {
		t.Fatalf("only %d of the damaged descriptors were refused", refused)
	}
}

// roundTrip reports whether b parses. If it does, writing and parsing it must not change it.
func roundTrip(t *testing.T, b []byte) bool {
	t.Helper()
	d, err := Parse(b)
	if err != nil {
		if !errors.Is(err, ErrInvalid) && !errors.Is(err, ErrUnsupported) && !errors.Is(err, ErrTooLarge) {
			t.Fatalf("unexpected kind of error: %v", err)
		}
		return false
	}
	w, err := d.Marshal()
	if err != nil {
		t.Fatalf("write what was read: %v", err)
	}
	e, err := Parse(w)
	if err != nil {
		t.Fatalf("read what was written: %v", err)
	}
	if !d.equal(e) {
		t.Fatalf("round trip: %+v became %+v", d, e)
	}
	return true
}

func TestHostileCountsAllocateLittle(t *testing.T) {
	hostile := make([]byte, 64)
	hostile[0], hostile[2], hostile[3], hostile[16] = 1, byte(DACLPresent), byte(SelfRelative>>8), 20
	hostile[20], hostile[22], hostile[24], hostile[25] = 2, 44, 0xFF, 0xFF // 65,535 entries in 44 bytes
	if _, err := Parse(hostile); !errors.Is(err, ErrInvalid) {
		t.Fatalf("got %v", err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 100 {
		_, _ = Parse(hostile)
	}
	runtime.ReadMemStats(&after)
	if n := (after.TotalAlloc - before.TotalAlloc) / 100; n > 2048 {
		t.Fatalf("%d bytes allocated for 64", n)
	}
}

func TestLimits(t *testing.T) {
	d := &Descriptor{DACL: &ACL{}}
	for range 2730 {
		d.DACL.ACEs = append(d.DACL.ACEs, ACE{SID: Administrators, Mask: 1})
	}
	b, err := d.Marshal()
	if err != nil || len(b) != headerSize+aclHeaderSize+2730*24 {
		t.Fatalf("2730 entries: %d bytes, %v", len(b), err)
	}
	d.DACL.ACEs = append(d.DACL.ACEs, ACE{SID: Administrators})
	if _, err := d.Marshal(); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("2731 entries: %v", err)
	}
	for _, bad := range []*Descriptor{
		{Owner: "x"},
		{Group: Administrators + "x"},
		{DACL: &ACL{Revision: 3}},
		{DACL: &ACL{ACEs: []ACE{{SID: ""}}}},
		{DACL: &ACL{ACEs: []ACE{{SID: System, Data: "abc"}}}},
		{DACL: &ACL{ACEs: []ACE{{SID: System, Type: 5}}}},
		{DACL: &ACL{ACEs: []ACE{{Type: 0x20, Data: strings.Repeat("x", 1<<16)}}}},
	} {
		if _, err := bad.Marshal(); err == nil {
			t.Errorf("%+v was written", bad)
		}
	}
	if _, err := Parse(make([]byte, MaxSize+1)); !errors.Is(err, ErrTooLarge) {
		t.Fatalf("oversized input: %v", err)
	}
}

func drawSID(t *rapid.T) SID {
	if rapid.Bool().Draw(t, "known") {
		return rapid.SampledFrom([]SID{Everyone, OwnerRights, CreatorOwner, CreatorGroup, System, Administrators, Anonymous}).Draw(t, "sid")
	}
	n := rapid.IntRange(1, maxSubAuthorities).Draw(t, "count")
	return SID(append([]byte{1, byte(n)}, rapid.SliceOfN(rapid.Byte(), 6+4*n, 6+4*n).Draw(t, "bytes")...))
}

var masks = rapid.SampledFrom([]Mask{
	0, 1, 2, KeyRead, KeyWrite, KeyAllAccess, GenericAll, GenericRead, GenericWrite | 4, ReadControl, WriteDAC, WriteOwner, 0xFFFFFFFF,
})

func drawACL(t *rapid.T, types ...ACEType) *ACL {
	l := &ACL{Revision: 2}
	for range rapid.IntRange(0, 6).Draw(t, "entries") {
		a := ACE{
			Type: rapid.SampledFrom(types).Draw(t, "type"), Flags: ACEFlags(rapid.Byte().Draw(t, "flags")) & 0xDF,
			Mask: masks.Draw(t, "mask"), SID: drawSID(t),
		}
		if a.Type.opaque() {
			a.Mask, a.SID = 0, ""
		}
		if a.Type != Allow && a.Type != Deny && a.Type != Audit {
			a.Data = string(rapid.SliceOfN(rapid.Byte(), 4, 4).Draw(t, "data"))
		}
		l.ACEs = append(l.ACEs, a)
	}
	return l
}

func drawDescriptor(t *rapid.T, dacl ...ACEType) *Descriptor {
	d := &Descriptor{Control: SelfRelative | Control(rapid.Uint16().Draw(t, "control"))&(DACLProtected|DACLInheritReq|SACLProtected|OwnerDefaulted)}
	if rapid.Bool().Draw(t, "has owner") {
		d.Owner, d.Group = drawSID(t), drawSID(t)
	}
	if rapid.IntRange(0, 9).Draw(t, "has DACL") > 0 {
		d.DACL = drawACL(t, dacl...)
		d.Control |= DACLPresent
	}
	if rapid.Bool().Draw(t, "has SACL") {
		d.SACL = drawACL(t, Audit, Audit, Label, Attribute, ScopedPolicy, 0x14)
		d.Control |= SACLPresent
	}
	return d
}

func TestBinaryRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := drawDescriptor(t, Allow, Deny, AllowCallback, DenyCallback, 0x15)
		b, err := d.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		e, err := Parse(b)
		if err != nil || !d.equal(e) {
			t.Fatalf("%+v became %+v: %v", d, e, err)
		}
		for i := range b {
			if _, err := Parse(b[:i]); err == nil && d.DACL != nil && d.Owner != "" {
				t.Fatalf("parsed when cut at %d of %d", i, len(b))
			}
		}
	})
}

func TestTextRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := drawDescriptor(t, Allow, Deny)
		d.Control &^= OwnerDefaulted
		d.SACL = nil
		d.Control &^= SACLPresent | SACLProtected
		if d.DACL == nil {
			d.Control &= SelfRelative // no list, no flags
		}
		s, err := d.SDDL()
		if err != nil {
			t.Fatal(err)
		}
		e, err := ParseSDDL(s)
		if err != nil || !d.equal(e) {
			t.Fatalf("%+v became %+v by %s: %v", d, e, s, err)
		}
	})
}

// firstWins is a reference model of the access check: the first effective entry that names a right
// decides it.
func firstWins(d *Descriptor, tok *Token, right Mask, g Mapping) bool {
	if right == AccessSystemSecurity {
		return tok.Privileges&SecurityPrivilege != 0
	}
	owner := d.Owner != "" && tok.Has(d.Owner)
	if right == WriteOwner && tok.Privileges&TakeOwnershipPrivilege != 0 || d.DACL == nil {
		return true
	}
	limited := false
	for _, a := range d.DACL.ACEs {
		limited = limited || a.SID == OwnerRights && a.Flags&InheritOnly == 0
	}
	if owner && !limited && (right == ReadControl || right == WriteDAC) {
		return true
	}
	for _, a := range d.DACL.ACEs {
		hit := tok.Has(a.SID) || a.SID == OwnerRights && owner
		if a.Flags&InheritOnly == 0 && hit && g.mapped(a.Mask)&right != 0 && (a.Type == Allow || a.Type == Deny || a.Type == DenyCallback) {
			return a.Type == Allow
		}
	}
	return false
}

func TestAccessCheckAgainstModel(t *testing.T) {
	const ignored = KeyWow64 | synchronize // a client may ask for these, and they grant nothing
	rapid.Check(t, func(t *rapid.T) {
		d := drawDescriptor(t, Allow, Allow, Deny, AllowCallback, DenyCallback)
		groups := []string{drawSID(t).String(), drawSID(t).String()}
		if d.Owner != "" && rapid.Bool().Draw(t, "is owner") {
			groups = append(groups, d.Owner.String())
		}
		tok, err := NewToken("S-1-5-21-1-2-3-1001", groups...)
		if err != nil {
			t.Fatal(err)
		}
		g := KeyMapping()
		want := masks.Draw(t, "want") &^ MaximumAllowed
		var all, missing Mask
		for b := range 32 {
			right := Mask(1) << b
			if right&(MaximumAllowed|ignored|GenericAll|GenericRead|GenericWrite|GenericExecute) != 0 {
				continue
			}
			ok := firstWins(d, tok, right, g)
			if ok && right != AccessSystemSecurity {
				all |= right
			}
			if !ok && g.mapped(want&^ignored)&right != 0 {
				missing |= right
			}
		}
		got, err := AccessCheck(d, tok, want, g)
		if (err == nil) != (missing == 0) || err == nil && got != g.mapped(want&^ignored) || err != nil && (got != 0 || !errors.Is(err, ErrDenied)) {
			t.Fatalf("%+v for %#x: got %#x, %v; the model misses %#x", d, uint32(want), uint32(got), err, uint32(missing))
		}
		if d.DACL == nil {
			return // all rights are granted, which the model does not limit
		}
		got, err = AccessCheck(d, tok, MaximumAllowed, g)
		if got&^ignored&^(GenericAll|GenericRead|GenericWrite|GenericExecute) != all || (err == nil) != (got != 0) {
			t.Fatalf("maximum of %+v: got %#x, %v; model %#x", d, uint32(got), err, uint32(all))
		}
	})
}

func TestSelectAndMergeAreInverse(t *testing.T) {
	parts := []Information{OwnerInformation, GroupInformation, DACLInformation, SACLInformation, LabelInformation, AttributeInformation, ScopeInformation}
	rapid.Check(t, func(t *rapid.T) {
		d, e := drawDescriptor(t, Allow, Deny), drawDescriptor(t, Allow, Deny)
		var info Information
		for _, p := range parts {
			if rapid.Bool().Draw(t, "part") {
				info |= p
			}
		}
		got, err := Merge(d, e, info, nil, Mapping{})
		if lacks := info&OwnerInformation != 0 && e.Owner == "" || info&GroupInformation != 0 && e.Group == "" || info&DACLInformation != 0 && e.DACL == nil; lacks != (err != nil) {
			t.Fatalf("merge %#x: %v", uint32(info), err)
		}
		if err != nil {
			return
		}
		for _, p := range parts {
			from := d
			if info&p != 0 {
				from = e
			}
			w, g := Select(from, p), Select(got, p)
			if len(entries(w.SACL)) != len(entries(g.SACL)) || w.Owner != g.Owner || w.Group != g.Group || len(entries(w.DACL)) != len(entries(g.DACL)) {
				t.Fatalf("part %#x of merge %#x: got %+v, want %+v", uint32(p), uint32(info), g, w)
			}
		}
	})
}

func entries(l *ACL) []ACE {
	if l == nil {
		return nil
	}
	return l.ACEs
}

// TestInheritIsNeverOpen checks that an inherited descriptor always has a DACL, can be written, and
// stops changing after a few generations.
func TestInheritIsNeverOpen(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		parent := drawDescriptor(t, Allow, Deny)
		child := Inherit(parent, KeyMapping())
		if child.DACL == nil {
			t.Fatalf("child of %+v has no list", parent)
		}
		if g := Inherit(Inherit(child, KeyMapping()), KeyMapping()); Inherit(g, KeyMapping()) != g {
			t.Fatal("does not settle")
		}
		if _, err := child.Marshal(); err != nil {
			t.Fatal(err)
		}
	})
}

func TestAgainstIndependentDecoder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := drawDescriptor(t, Allow, Deny)
		d.SACL, d.Control = nil, d.Control&^(SACLPresent|SACLProtected)
		b, err := d.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		var o dtyp.SecurityDescriptor
		if err := o.Parse(b); err != nil {
			t.Fatal(err)
		}
		if uint16(d.Control|SelfRelative) != o.Control || (d.Owner != "") != (o.Owner != nil) || (d.DACL != nil) != (o.DACL != nil) {
			t.Fatalf("%+v was read as %+v", d, o)
		}
		if d.Owner != "" && (!sameSID(d.Owner, o.Owner) || !sameSID(d.Group, o.Group)) {
			t.Fatalf("owner %s was read as %s", d.Owner, o.Owner)
		}
		if d.DACL != nil && (int(o.DACL.ACECount) != len(d.DACL.ACEs) || o.DACL.ACLRevision != 2) {
			t.Fatalf("%d entries were read as %d", len(d.DACL.ACEs), o.DACL.ACECount)
		}
	})
}

func sameSID(a SID, b *dtyp.SID) bool {
	if b.IDAuthority.Value[0] != 0 || b.IDAuthority.Value[1] != 0 {
		return int(b.SubAuthorityCount)*4+8 == len(a) // its text form of large authorities is not the standard's
	}
	return a.String() == b.String()
}

func TestTokens(t *testing.T) {
	for _, c := range []struct {
		user, groups string
		owner, group string
		priv         Privileges
		has, hasNot  []SID
	}{
		{"", "", "S-1-5-7", "S-1-5-7", 0, []SID{Network, Anonymous}, []SID{Everyone, AuthenticatedUsers}},
		{"S-1-5-7", "S-1-5-32-544", "S-1-5-7", "S-1-5-7", 0, []SID{Network}, []SID{Everyone, Administrators}},
		{"S-1-5-21-1-2-3-1001", "", "S-1-5-21-1-2-3-1001", "S-1-5-21-1-2-3-513", 0, []SID{Everyone, AuthenticatedUsers}, []SID{Anonymous}},
		{"S-1-5-21-1-2-3-500", "S-1-5-32-544", "S-1-5-32-544", "S-1-5-21-1-2-3-513", 15, []SID{Administrators}, nil},
		{"S-1-5-21-1-2-3-1002", "S-1-5-32-551", "S-1-5-21-1-2-3-1002", "S-1-5-21-1-2-3-513", BackupPrivilege | RestorePrivilege, nil, []SID{Administrators}},
		{"S-1-5-18", "", "S-1-5-18", "S-1-5-18", 15, []SID{System}, nil},
	} {
		tok, err := NewToken(c.user, strings.Fields(c.groups)...)
		if err != nil {
			t.Fatal(err)
		}
		if tok.Owner.String() != c.owner || tok.Group.String() != c.group || tok.Privileges != c.priv {
			t.Errorf("%s: owner %s, group %s, privileges %d", c.user, tok.Owner, tok.Group, tok.Privileges)
		}
		for _, s := range c.has {
			if !tok.Has(s) {
				t.Errorf("%s lacks %s", c.user, s)
			}
		}
		for _, s := range c.hasNot {
			if tok.Has(s) {
				t.Errorf("%s has %s", c.user, s)
			}
		}
	}
	for _, bad := range [][]string{{"x"}, {"S-1-5-18", "S-1"}} {
		if _, err := NewToken(bad[0], bad[1:]...); !errors.Is(err, ErrInvalid) {
			t.Errorf("%v: %v", bad, err)
		}
	}
}
