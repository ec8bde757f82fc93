package opnums

import (
	"encoding/binary"
	"testing"

	"clusd/clusdb/sd"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func sddlBytes(tb testing.TB, text string) []byte {
	tb.Helper()
	d, err := sd.ParseSDDL(text)
	if err != nil {
		tb.Fatal(err)
	}
	raw, err := d.Marshal()
	if err != nil {
		tb.Fatal(err)
	}
	return raw
}

func wireDescriptor(raw []byte) wire.SecurityDescriptor {
	return wire.SecurityDescriptor{Descriptor: raw, InSize: uint32(len(raw)), OutSize: uint32(len(raw))}
}

// keySDDL reads the descriptor of a key, asking for the size first as clients do.
func keySDDL(tb testing.TB, c *client, h wire.HKey, info uint32) string {
	tb.Helper()
	in := wire.GetKeySecurityIn{Key: h, SecurityInformation: info}
	out := must[wire.GetKeySecurityOut](tb, c, 40, in)
	if win32.Status(out.Status) != win32.ErrInsufficientBuffer || out.Descriptor.OutSize != 0 {
		tb.Fatalf("size: %+v", *out)
	}
	size := out.Descriptor.InSize
	in.Descriptor = wire.SecurityDescriptor{Descriptor: []byte{}, InSize: size - 1}
	if out = must[wire.GetKeySecurityOut](tb, c, 40, in); win32.Status(out.Status) != win32.ErrInsufficientBuffer || out.Descriptor.InSize != size {
		tb.Fatalf("a buffer one byte too small: %+v", *out)
	}
	in.Descriptor.InSize = size + 10
	out = must[wire.GetKeySecurityOut](tb, c, 40, in)
	if out.Status != 0 || out.Descriptor.InSize != size+10 || out.Descriptor.OutSize != size {
		tb.Fatalf("descriptor: %+v", *out)
	}
	d, err := sd.Parse(out.Descriptor.Descriptor)
	if err != nil {
		tb.Fatal(err)
	}
	text, err := d.SDDL()
	if err != nil {
		tb.Fatal(err)
	}
	return text
}

func TestKeySecurity(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	root := rootKey(t, c)
	if got := keySDDL(t, c, root, 7); got != sd.DefaultKeySDDL {
		t.Errorf("root: %s", got)
	}
	h := mustCreate(t, c, root, "Sec")
	child := mustCreate(t, c, h, "Child")
	set := func(info uint32, sddl string) win32.Status {
		in := wire.SetKeySecurityIn{Key: h, SecurityInformation: info, Descriptor: wireDescriptor(sddlBytes(t, sddl))}
		return win32.Status(must[wire.SetKeySecurityOut](t, c, 39, in).Status)
	}
	if got := set(4, "O:SYD:(A;CI;KA;;;BA)(A;CI;KR;;;AU)"); got != 0 {
		t.Fatal(got)
	}
	if got := keySDDL(t, c, h, 7); got != "O:BAG:BAD:(A;CI;KA;;;BA)(A;CI;KR;;;AU)" {
		t.Errorf("only the DACL should have changed: %s", got)
	}
	if got := keySDDL(t, c, child, 4); got != "D:AI(A;CIID;KA;;;BA)(A;CIID;KR;;;AU)" {
		t.Errorf("child: %s", got)
	}
	if got := set(1, "O:SY"); got != 0 {
		t.Error(got)
	}
	if got := keySDDL(t, c, h, 1); got != "O:SY" {
		t.Errorf("owner %s", got)
	}
	if got := set(2, "O:SY"); got != win32.ErrInvalidParameter {
		t.Errorf("group without a group: %v", got)
	}
	for what, raw := range map[string][]byte{"nothing": nil, "no descriptor": {1, 2, 3}, "absolute": {1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}} {
		in := wire.SetKeySecurityIn{Key: h, SecurityInformation: 4, Descriptor: wireDescriptor(raw)}
		wantStatus(t, what, must[wire.SetKeySecurityOut](t, c, 39, in).Status, win32.ErrInvalidParameter)
	}
}

func TestGetKeySecurityHugeBuffer(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	root := rootKey(t, c)
	stub, err := ndr.Append(nil, c.format, &wire.GetKeySecurityIn{
		Key: root, SecurityInformation: 4, Descriptor: wire.SecurityDescriptor{Descriptor: []byte{}},
	})
	if err != nil {
		t.Fatal(err)
	}
	const size, maxCount = 20 + 4 + 4, 20 + 4 + 4 + 4 + 4
	for _, claim := range []uint32{4096, maxSize} { // the request claims this size but sends no bytes
		binary.LittleEndian.PutUint32(stub[size:], claim)
		binary.LittleEndian.PutUint32(stub[maxCount:], claim)
		if _, err = c.raw(t.Context(), 40, stub); err != nil {
			t.Errorf("%d bytes: %v", claim, err)
		}
	}
	binary.LittleEndian.PutUint32(stub[size:], maxSize+1)
	binary.LittleEndian.PutUint32(stub[maxCount:], maxSize+1)
	_, err = c.raw(t.Context(), 40, stub)
	wantFault(t, "2 GiB", err, msrpc.FaultBadStub)
}

func createWith(tb testing.TB, c *client, h wire.HKey, path string, raw []byte, desired uint32) *wire.CreateKeyOut {
	tb.Helper()
	return must[wire.CreateKeyOut](tb, c, 29, wire.CreateKeyIn{
		Key: h, SubKey: path, DesiredAccess: desired,
		SecurityAttributes: &wire.SecurityAttributes{Length: 24, Descriptor: wireDescriptor(raw)},
	})
}

func TestCreateKeySecurity(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Attr")
	raw := sddlBytes(t, "D:P(A;CI;KA;;;BA)(A;;KR;;;WD)")
	out := createWith(t, c, h, "own", raw, maximumAllowed)
	if out.Status != 0 || out.Disposition != createdNewKey {
		t.Fatalf("%+v", *out)
	}
	if got := keySDDL(t, c, out.Key, 5); got != "O:BAD:P(A;CI;KA;;;BA)(A;;KR;;;WD)" {
		t.Errorf("new key: %s", got)
	}
	out = createWith(t, c, h, "own", sddlBytes(t, "D:(A;CI;KA;;;BA)"), maximumAllowed)
	if out.Status != 0 || out.Disposition != openedExistingKey {
		t.Fatalf("%+v", *out)
	}
	if got := keySDDL(t, c, out.Key, 4); got != "D:(A;CI;KA;;;BA)" {
		t.Errorf("replaced: %s", got)
	}
	if out := createWith(t, c, h, "bad", []byte{1, 2, 3}, maximumAllowed); *out != (wire.CreateKeyOut{Status: 1338}) {
		t.Errorf("bad descriptor: %+v", *out)
	}
	if out := must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: h, SubKey: "bad", DesiredAccess: 1}); win32.Status(out.Status) != win32.ErrFileNotFound {
		t.Errorf("the key was created: %+v", *out)
	}
	none := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{
		Key: h, SubKey: "none", DesiredAccess: maximumAllowed, SecurityAttributes: &wire.SecurityAttributes{},
	})
	if none.Status != 0 {
		t.Errorf("attributes without a descriptor: %+v", *none)
	}
}

// samDesired is checked against the key's own descriptor, in addition to the caller's access level
// in the cluster. No handle grants a right that the descriptor withholds.
func TestDesiredAccessOfKeys(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CCDC;;;AU)") // everyone is an administrator of the cluster
	adm := s.client(administrator())
	root := rootKey(t, adm)
	own := must[wire.SetKeySecurityOut](t, adm, 39, wire.SetKeySecurityIn{
		Key: root, SecurityInformation: 4, Descriptor: wireDescriptor(sddlBytes(t, "D:(A;CI;KA;;;BA)")),
	})
	wantStatus(t, "the root's own descriptor", own.Status, 0) // the default descriptor would grant them all rights
	created := createWith(t, adm, root, "Lock", sddlBytes(t, "D:P(A;CI;KA;;;BA)(A;CI;KR;;;AU)"), maximumAllowed)
	if created.Status != 0 {
		t.Fatalf("%+v", *created)
	}
	mustSet(t, adm, created.Key, "v", 3, nil)
	mustCreate(t, adm, created.Key, "sub")
	closed := createWith(t, adm, root, "Closed", sddlBytes(t, "D:P(A;CI;KA;;;BA)"), maximumAllowed)
	mustCreate(t, adm, closed.Key, "sub")

	c := s.client(nobody())
	if out := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: keyRead}); *out != (wire.GetRootKeyOut{Status: 5}) {
		t.Errorf("root: %+v", *out)
	}
	above := must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{}) // requesting no rights cannot be denied
	if above.Status != 0 {
		t.Fatalf("root with no rights: %+v", *above)
	}
	open := func(path string, desired uint32) *wire.OpenKeyOut {
		return must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: above.Key, SubKey: path, DesiredAccess: desired})
	}
	for _, o := range []struct {
		path    string
		desired uint32
		want    win32.Status
	}{
		{"Lock", keyRead, 0},
		{"Lock", 0x80000000, 0}, // GENERIC_READ
		{"Lock", maximumAllowed, 0},
		{"Lock", keyRead | 0x100, 0}, // KEY_WOW64_64KEY is ignored
		{"Lock", keyRead | 2, win32.ErrAccessDenied},
		{"Lock", 0x40000000, win32.ErrAccessDenied},
		{"Lock", 0x10000000, win32.ErrAccessDenied},
		{"Lock", 0xf003f, win32.ErrAccessDenied},
		{"Closed", 1, win32.ErrAccessDenied},
		{"Closed", maximumAllowed, win32.ErrAccessDenied},
		{`Closed\sub`, 1, win32.ErrAccessDenied},
	} {
		if out := open(o.path, o.desired); win32.Status(out.Status) != o.want || (out.Key == (wire.HKey{})) != (o.want != 0) {
			t.Errorf("open %s for %#x: %+v", o.path, o.desired, *out)
		}
	}

	h := open("Lock", keyRead).Key
	batch := AppendBatch(nil, []BatchCommand{{Type: BatchSetValue, ValueType: 3, Name: "w"}})
	nested := AppendBatch(nil, []BatchCommand{{Type: BatchDeleteKey, Name: "sub"}})
	for what, got := range map[string]uint32{
		"set":          set(t, c, h, "v", 3, nil),
		"delete":       must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: h, ValueName: "v"}).Status,
		"create":       must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, SubKey: "x"}).Status,
		"open by make": must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, SubKey: "sub", DesiredAccess: 2}).Status,
		"overwrite":    createWith(t, c, h, "sub", sddlBytes(t, "D:(A;;KA;;;WD)"), keyRead).Status,
		"delete key":   must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: h, SubKey: "sub"}).Status,
		"security": must[wire.SetKeySecurityOut](t, c, 39, wire.SetKeySecurityIn{
			Key: h, SecurityInformation: 4, Descriptor: wireDescriptor(sddlBytes(t, "D:(A;;KA;;;WD)")),
		}).Status,
		"audit":        must[wire.GetKeySecurityOut](t, c, 40, wire.GetKeySecurityIn{Key: h, SecurityInformation: 8}).Status,
		"batch":        must[wire.ExecuteBatchOut](t, c, 113, wire.ExecuteBatchIn{Key: h, Data: batch, DataSize: uint32(len(batch))}).Status,
		"batch delete": must[wire.ExecuteBatchOut](t, c, 113, wire.ExecuteBatchIn{Key: h, Data: nested, DataSize: uint32(len(nested))}).Status,
		"query above":  query(t, c, above.Key, "ClusterName", 100).Status,
		"enum above":   must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: above.Key}).Status,
		"values above": must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: above.Key}).Status,
		"info above":   must[wire.QueryInfoKeyOut](t, c, 38, wire.QueryInfoKeyIn{Key: above.Key}).Status,
		"sec above":    must[wire.GetKeySecurityOut](t, c, 40, wire.GetKeySecurityIn{Key: above.Key, SecurityInformation: 4}).Status,
	} {
		wantStatus(t, what, got, win32.ErrAccessDenied)
	}
	for what, got := range map[string]uint32{
		"query": query(t, c, h, "v", 0).Status,
		"enum":  must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: h}).Status,
	} {
		wantStatus(t, what, got, 0)
	}
	reads := AppendBatch(nil, []BatchCommand{
		{Type: BatchReadValue, Name: "ClusterName"},
		{Type: BatchReadKey, Name: "Closed"},
		{Type: BatchReadValue, Name: "v"},
		{Type: BatchReadKey, Name: "Lock"},
		{Type: BatchReadValue, Name: "v"},
	})
	out := must[wire.ExecuteReadBatchOut](t, c, 145, wire.ExecuteReadBatchIn{Key: above.Key, InData: reads, InDataSize: uint32(len(reads))})
	got, err := ParseBatch(out.OutData)
	want := []BatchCommand{
		{Type: BatchReadError, ValueType: 5, Name: "ClusterName"},
		{Type: BatchReadKey, Name: "Closed"},
		{Type: BatchReadError, ValueType: 5, Name: "v"},
		{Type: BatchReadKey, Name: "Lock"},
		{Type: BatchReadValue, ValueType: 3, Name: "v"},
	}
	if err != nil || out.Status != 0 || !sameCommands(got, want) {
		t.Errorf("read batch: %+v, %v", got, err)
	}
}

// A caller without rights in the cluster cannot use the registry, even with valid handles.
func TestRegistryDenied(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	adm := s.client(administrator())
	h := mustCreate(t, adm, rootKey(t, adm), "Denied")
	mustCreate(t, adm, h, "sub")
	mustSet(t, adm, h, "v", 3, []byte{1})
	batch := AppendBatch(nil, []BatchCommand{{Type: BatchDeleteValue, Name: "v"}})
	reads := AppendBatch(nil, []BatchCommand{{Type: BatchReadValue, Name: "v"}})

	for _, who := range []*auth.Identity{nobody(), {Anonymous: true, SID: auth.SIDAnonymous}} {
		c := *adm // shares the association, and so the handles
		c.id = who
		for what, got := range map[string]uint32{
			"root":       must[wire.GetRootKeyOut](t, &c, 28, wire.GetRootKeyIn{}).Status,
			"create":     must[wire.CreateKeyOut](t, &c, 29, wire.CreateKeyIn{Key: h, SubKey: "x"}).Status,
			"open":       must[wire.OpenKeyOut](t, &c, 30, wire.OpenKeyIn{Key: h}).Status,
			"enum key":   must[wire.EnumKeyOut](t, &c, 31, wire.EnumKeyIn{Key: h}).Status,
			"set":        set(t, &c, h, "v", 3, nil),
			"delete":     must[wire.DeleteValueOut](t, &c, 33, wire.DeleteValueIn{Key: h, ValueName: "v"}).Status,
			"query":      query(t, &c, h, "v", 1).Status,
			"delete key": must[wire.DeleteKeyOut](t, &c, 35, wire.DeleteKeyIn{Key: h, SubKey: "sub"}).Status,
			"enum":       must[wire.EnumValueOut](t, &c, 36, wire.EnumValueIn{Key: h, DataSize: 9}).Status,
			"info":       must[wire.QueryInfoKeyOut](t, &c, 38, wire.QueryInfoKeyIn{Key: h}).Status,
			"set sec":    must[wire.SetKeySecurityOut](t, &c, 39, wire.SetKeySecurityIn{Key: h, Descriptor: wireDescriptor(sddlBytes(t, "O:BA"))}).Status,
			"get sec":    must[wire.GetKeySecurityOut](t, &c, 40, wire.GetKeySecurityIn{Key: h, SecurityInformation: 7}).Status,
			"batch":      must[wire.ExecuteBatchOut](t, &c, 113, wire.ExecuteBatchIn{Key: h, Data: batch, DataSize: uint32(len(batch))}).Status,
			"reads":      must[wire.ExecuteReadBatchOut](t, &c, 145, wire.ExecuteReadBatchIn{Key: h, InData: reads, InDataSize: uint32(len(reads))}).Status,
			"reads ex":   must[wire.ExecuteReadBatchExOut](t, &c, 157, wire.ExecuteReadBatchExIn{Key: h, InData: reads, InDataSize: uint32(len(reads))}).Status,
			"version":    must[wire.GetClusterVersion2Out](t, &c, 102, wire.GetClusterVersion2In{}).Status,
			"list":       must[wire.CreateEnumOut](t, &c, 7, wire.CreateEnumIn{Type: 1}).Status,
		} {
			wantStatus(t, who.User+" "+what, got, win32.ErrAccessDenied)
		}
	}
	if out := query(t, adm, h, "v", 1); out.Status != 0 || out.Data[0] != 1 {
		t.Errorf("after all: %+v", *out)
	}
}

// A key without its own descriptor grants the caller's rights in the cluster, also to accounts
// outside Administrators.
func TestKeysFollowTheCluster(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	adm := s.client(administrator())
	mustSet(t, adm, mustCreate(t, adm, rootKey(t, adm), `Above\Below`), "v", 3, nil)
	createWith(t, adm, rootKey(t, adm), "Closed", sddlBytes(t, "D:P(A;CI;KA;;;BA)(A;CI;KA;;;SY)"), maximumAllowed)
	createWith(t, adm, rootKey(t, adm), "Narrow", sddlBytes(t, "D:P(A;;KA;;;BA)"), maximumAllowed) // has no inheritable entries
	for _, path := range []string{`Closed\Below`, `Narrow\Below`} {
		mustCreate(t, adm, rootKey(t, adm), path)
	}

	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CC;;;AU)")
	c := s.client(nobody())
	root := rootKey(t, c)
	open := func(path string, desired uint32) uint32 {
		t.Helper()
		return must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: root, SubKey: path, DesiredAccess: desired}).Status
	}
	wantStatus(t, "reader reads", open(`Above\Below`, keyRead), 0)
	wantStatus(t, "reader wants to write", open(`Above\Below`, keyRead|2), win32.ErrAccessDenied)
	wantStatus(t, "reader queries", query(t, c, root, "ClusterName", 100).Status, 0)
	wantStatus(t, "reader sets", set(t, c, root, "v", 3, nil), win32.ErrAccessDenied)
	closed := func(who string) {
		t.Helper()
		for _, path := range []string{"Closed", `Closed\Below`, "Narrow", `Narrow\Below`} {
			wantStatus(t, who+" opens "+path, open(path, 1), win32.ErrAccessDenied)
		}
	}
	closed("reader")

	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)(A;;CCDC;;;AU)")
	wantStatus(t, "an old handle sets", set(t, c, root, "v", 3, nil), win32.ErrAccessDenied)
	root = rootKey(t, c)
	wantStatus(t, "all rights", open(`Above\Below`, 0xf003f), 0)
	mustSet(t, c, mustCreate(t, c, root, "New"), "v", 3, nil)
	wantStatus(t, "delete", must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: root, SubKey: "New"}).Status, 0)
	closed("who has all rights")

	s.setSecurity(t, "O:BAG:BAD:(A;;CCDC;;;BA)")
	wantStatus(t, "without access", must[wire.GetRootKeyOut](t, c, 28, wire.GetRootKeyIn{DesiredAccess: keyRead}).Status, win32.ErrAccessDenied)
}
