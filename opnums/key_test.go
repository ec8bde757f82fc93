package opnums

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/msrpc"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const (
	maximumAllowed = 0x02000000
	keyRead        = 0x00020019
)

func rootKey(tb testing.TB, c *client) wire.HKey {
	tb.Helper()
	out := must[wire.GetRootKeyOut](tb, c, 28, wire.GetRootKeyIn{DesiredAccess: maximumAllowed})
	if out.Status != 0 {
		tb.Fatalf("root key: %v", win32.Status(out.Status))
	}
	return out.Key
}

func mustCreate(tb testing.TB, c *client, h wire.HKey, path string) wire.HKey {
	tb.Helper()
	out := must[wire.CreateKeyOut](tb, c, 29, wire.CreateKeyIn{Key: h, SubKey: path, DesiredAccess: maximumAllowed})
	if out.Status != 0 {
		tb.Fatalf("create %q: %v", path, win32.Status(out.Status))
	}
	return out.Key
}

func mustSet(tb testing.TB, c *client, h wire.HKey, name string, typ uint32, data []byte) {
	tb.Helper()
	wantStatus(tb, "set "+name, set(tb, c, h, name, typ, data), 0)
}

func set(tb testing.TB, c *client, h wire.HKey, name string, typ uint32, data []byte) uint32 {
	tb.Helper()
	return must[wire.SetValueOut](tb, c, 32, wire.SetValueIn{Key: h, ValueName: name, Type: typ, Data: data, DataSize: uint32(len(data))}).Status
}

func query(tb testing.TB, c *client, h wire.HKey, name string, size uint32) *wire.QueryValueOut {
	tb.Helper()
	return must[wire.QueryValueOut](tb, c, 34, wire.QueryValueIn{Key: h, ValueName: name, DataSize: size})
}

// One pass over the registry in each format of stubs.
func TestRegistry(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	for name, f := range formats() {
		c := s.client(administrator())
		c.format = f
		root := rootKey(t, c)
		top := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: root, SubKey: name + `\Ä €`, Options: 7, DesiredAccess: maximumAllowed})
		if top.Status != 0 || top.Disposition != createdNewKey {
			t.Fatalf("%s: create: %+v", name, *top)
		}
		again := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: root, SubKey: name + `\ä €`, DesiredAccess: keyRead})
		if again.Status != 0 || again.Disposition != openedExistingKey {
			t.Errorf("%s: create again: %+v", name, *again)
		}
		mustSet(t, c, top.Key, "Größe", 4, []byte{1, 2, 3, 4})
		if out := query(t, c, again.Key, "GRÖSSE", 8); out.Status != 2 {
			t.Errorf("%s: ß is not SS: %+v", name, *out)
		}
		out := query(t, c, again.Key, "GRÖßE", 8)
		if out.Status != 0 || out.Type != 4 || out.Required != 4 || !bytes.Equal(out.Data, []byte{1, 2, 3, 4, 0, 0, 0, 0}) {
			t.Errorf("%s: query: %+v", name, *out)
		}
		wantStatus(t, "delete value", must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: top.Key, ValueName: "GRÖßE"}).Status, 0)
		wantStatus(t, "delete value again", must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: top.Key, ValueName: "GRÖßE"}).Status, win32.ErrFileNotFound)
		wantStatus(t, "delete key", must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: root, SubKey: name + `\Ä €`}).Status, 0)
		wantStatus(t, "deleted key", query(t, c, again.Key, "x", 0).Status, win32.ErrKeyDeleted)
		if out := must[wire.CloseKeyOut](t, c, 37, wire.CloseKeyIn{Key: again.Key}); *out != (wire.CloseKeyOut{}) {
			t.Errorf("%s: close: %+v", name, *out)
		}
	}
}

// Every storable value type is read back unchanged. The empty name is the default value.
func TestValueTypes(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Types")
	for typ := range uint32(14) {
		data := bytes.Repeat([]byte{byte(typ)}, int(typ))
		want := win32.Status(0)
		if !slices.Contains([]uint32{1, 2, 3, 4, 7, 11}, typ) {
			want = win32.ErrInvalidParameter
		}
		wantStatus(t, fmt.Sprintf("type %d", typ), set(t, c, h, "", typ, data), want)
		if want != 0 {
			continue
		}
		if out := query(t, c, h, "", typ); out.Status != 0 || out.Type != typ || !bytes.Equal(out.Data, data) {
			t.Errorf("type %d: %+v", typ, *out)
		}
	}
	c.format.Version = 2 // has REG_NONE and no REG_QWORD
	if !storable(0, 2) || storable(11, 2) {
		t.Error("types of version 2")
	}
}

func TestValueSizes(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Sizes")
	mustSet(t, c, h, "empty", 3, nil)
	mustSet(t, c, h, "five", 3, []byte("12345"))
	for _, q := range []struct {
		name string
		size uint32
		want wire.QueryValueOut
	}{
		{"empty", 0, wire.QueryValueOut{Type: 3}},
		{"empty", 2, wire.QueryValueOut{Type: 3, Data: []byte{0, 0}}},
		{"five", 0, wire.QueryValueOut{Type: 3, Required: 5, Status: 234}},
		{"five", 4, wire.QueryValueOut{Type: 3, Data: []byte{0, 0, 0, 0}, Required: 5, Status: 234}},
		{"five", 5, wire.QueryValueOut{Type: 3, Data: []byte("12345"), Required: 5}},
		{"five", 7, wire.QueryValueOut{Type: 3, Data: []byte("12345\x00\x00"), Required: 5}},
		{"none", 3, wire.QueryValueOut{Data: []byte{0, 0, 0}, Status: 2}},
	} {
		got := query(t, c, h, q.name, q.size)
		if !bytes.Equal(got.Data, q.want.Data) || got.DataSize != q.size {
			t.Errorf("%s in %d bytes: data % x of %d", q.name, q.size, got.Data, got.DataSize)
		}
		if got.Type != q.want.Type || got.Required != q.want.Required || got.Status != q.want.Status {
			t.Errorf("%s in %d bytes: %+v", q.name, q.size, *got)
		}
	}
	// The response always has the requested size, so that size is limited.
	_, err := invoke[wire.QueryValueIn, wire.QueryValueOut](c, 34, wire.QueryValueIn{Key: h, ValueName: "five", DataSize: maxOut + 1})
	wantFault(t, "2 MiB and one byte", err, msrpc.FaultNoMemory)
	wantStatus(t, "2 MiB", query(t, c, h, "five", maxOut).Status, 0)

	largest := bytes.Repeat([]byte{7}, registry.MaxValueSize)
	mustSet(t, c, h, "largest", 3, largest)
	if out := query(t, c, h, "largest", registry.MaxValueSize); out.Status != 0 || !bytes.Equal(out.Data, largest) {
		t.Errorf("1 MiB: status %d, %d bytes", out.Status, len(out.Data))
	}
	wantStatus(t, "more than 1 MiB", set(t, c, h, "more", 3, append(largest, 1)), win32.ErrNoSystemResources)
}

func enumValues(tb testing.TB, c *client, h wire.HKey) (list []string) {
	tb.Helper()
	for i := uint32(0); ; i++ {
		out := must[wire.EnumValueOut](tb, c, 36, wire.EnumValueIn{Key: h, Index: i, DataSize: 64})
		if win32.Status(out.Status) == win32.ErrNoMoreItems {
			return list
		}
		if out.Status != 0 {
			tb.Fatalf("index %d: %v", i, win32.Status(out.Status))
		}
		list = append(list, fmt.Sprintf("%s=%d:%x", out.ValueName, out.Type, out.Data))
	}
}

func enumKeys(tb testing.TB, c *client, h wire.HKey) (list []string) {
	tb.Helper()
	for i := uint32(0); ; i++ {
		out := must[wire.EnumKeyOut](tb, c, 31, wire.EnumKeyIn{Key: h, Index: i})
		if win32.Status(out.Status) == win32.ErrNoMoreItems {
			return list
		}
		if out.Status != 0 {
			tb.Fatalf("index %d: %v", i, win32.Status(out.Status))
		}
		list = append(list, out.KeyName)
	}
}

// Values are listed in creation order, and keys in the order of their upper-case names.
func TestEnumerationOrder(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Order")
	for _, name := range []string{"b", "C", "a", "_", "Ä", "Z"} {
		mustSet(t, c, h, name, 3, []byte(name))
		mustCreate(t, c, h, name)
	}
	mustSet(t, c, h, "C", 1, nil) // an overwritten value keeps its position
	if got, want := strings.Join(enumValues(t, c, h), " "), "b=3:62 C=1: a=3:61 _=3:5f Ä=3:c384 Z=3:5a"; got != want {
		t.Errorf("values %s, want %s", got, want)
	}
	if got, want := strings.Join(enumKeys(t, c, h), " "), "a b C Z _ Ä"; got != want {
		t.Errorf("keys %s, want %s", got, want)
	}
	var backwards []string
	for i := 5; i >= 0; i-- {
		out := must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: h, Index: uint32(i)})
		backwards = append(backwards, out.KeyName)
	}
	if got := strings.Join(backwards, " "); got != "Ä _ Z C b a" {
		t.Errorf("backwards: %s", got)
	}
}

// The cursor of a handle must not outlive the list that it walks.
func TestEnumerationSeesChanges(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Changes")
	for _, name := range []string{"B", "D", "F"} {
		mustCreate(t, c, h, name)
		mustSet(t, c, h, name, 3, nil)
	}
	key := func(i uint32) string {
		return must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: h, Index: i}).KeyName
	}
	value := func(i uint32) string {
		return must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: h, Index: i}).ValueName
	}
	if got := key(0) + key(1); got != "BD" {
		t.Errorf("keys %s", got)
	}
	mustCreate(t, c, h, "A")
	if got := key(2) + key(3); got != "DF" {
		t.Errorf("after A was added: %s at 2 and 3", got)
	}
	if got := value(0) + value(1); got != "BD" {
		t.Errorf("values %s", got)
	}
	must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: h, ValueName: "B"})
	if got := value(1); got != "F" {
		t.Errorf("after B was deleted: %s at 1", got)
	}
}

func TestEnumValueSizes(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "EnumSizes")
	mustSet(t, c, h, "V", 3, []byte("12345"))
	for size, want := range map[uint32]wire.EnumValueOut{
		0:          {ValueName: "V", Type: 3, TotalSize: 5, Status: 234},
		4:          {ValueName: "V", Type: 3, TotalSize: 5, Status: 234},
		5:          {ValueName: "V", Type: 3, Data: []byte("12345"), DataSize: 5, TotalSize: 5},
		0xffffffff: {ValueName: "V", Type: 3, Data: []byte("12345"), DataSize: 5, TotalSize: 5},
	} {
		got := must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: h, DataSize: size})
		if got.ValueName != want.ValueName || got.Type != want.Type || !bytes.Equal(got.Data, want.Data) || got.DataSize != want.DataSize ||
			got.TotalSize != want.TotalSize || got.Status != want.Status {
			t.Errorf("in %d bytes: %+v", size, *got)
		}
	}
	if out := must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: h, Index: 1}); win32.Status(out.Status) != win32.ErrNoMoreItems {
		t.Errorf("past the end: %+v", *out)
	}
}

func TestQueryInfoKey(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Info")
	before := time.Now().Add(-time.Second)
	mustCreate(t, c, h, "four")
	mustCreate(t, c, h, "fourteen chars")
	mustSet(t, c, h, "ÄÖÜ", 3, bytes.Repeat([]byte{1}, 100))
	mustSet(t, c, h, "x", 3, nil)
	out := must[wire.QueryInfoKeyOut](t, c, 38, wire.QueryInfoKeyIn{Key: h})
	sec := must[wire.GetKeySecurityOut](t, c, 40, wire.GetKeySecurityIn{Key: h, SecurityInformation: 7})
	lastWrite := time.Unix((int64(out.LastWriteTime.High)<<32|int64(out.LastWriteTime.Low))/1e7-11644473600, 0)
	if lastWrite.Before(before) || lastWrite.After(time.Now().Add(time.Second)) {
		t.Errorf("last write %v", lastWrite)
	}
	if sub := must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: h}); sub.LastWriteTime == (wire.FileTime{}) {
		t.Errorf("sub-key %+v", *sub)
	}
	out.LastWriteTime = wire.FileTime{}
	want := wire.QueryInfoKeyOut{SubKeys: 2, MaxSubKeyLen: 14, Values: 2, MaxValueNameLen: 3, MaxValueLen: 100, SecurityDescriptorSize: sec.Descriptor.InSize}
	if *out != want {
		t.Errorf("got %+v\nwant %+v", *out, want)
	}
}

// The history records each change with its user, address and method.
func TestHistory(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Kept")
	mustSet(t, c, h, "v", 3, []byte{1, 2})
	events, err := s.db.History(t.Context(), registry.HistoryFilter{Path: "Kept"}, 1)
	if err != nil || len(events) != 1 {
		t.Fatalf("%+v, %v", events, err)
	}
	want := registry.Who{SID: c.id.SID, User: `DEMO\admin`, Remote: "127.0.0.1:4000", Call: "SetValue"}
	if events[0].Who != want {
		t.Errorf("%+v", events[0].Who)
	}
}

func TestKeyNames(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	root := rootKey(t, c)
	h := mustCreate(t, c, root, "Names")
	long := strings.Repeat("n", registry.MaxKeyName)
	for name, want := range map[string]win32.Status{
		`\Names`: win32.ErrInvalidName, `Names\`: win32.ErrInvalidName, `Names\\x`: win32.ErrInvalidName, `\`: win32.ErrInvalidName,
		long + "n": win32.ErrInvalidName, "Names": 0, "names": 0, "": 0, long: win32.ErrFileNotFound, "other": win32.ErrFileNotFound,
	} {
		out := must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: root, SubKey: name, DesiredAccess: maximumAllowed})
		if win32.Status(out.Status) != want || (out.Key == (wire.HKey{})) != (want != 0) {
			t.Errorf("open %q: %+v, want %v", name, *out, want)
		}
	}
	for name, want := range map[string]win32.Status{
		`\New`: win32.ErrInvalidName, `New\`: win32.ErrInvalidName, `New\\x`: win32.ErrInvalidName, long + "n": win32.ErrInvalidName, long: 0,
	} {
		out := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, SubKey: name, DesiredAccess: maximumAllowed})
		if win32.Status(out.Status) != want || (out.Key == (wire.HKey{})) != (want != 0) {
			t.Errorf("create %q: %+v, want %v", name, *out, want)
		}
	}
	same := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, DesiredAccess: maximumAllowed})
	if same.Status != 0 || same.Disposition != openedExistingKey {
		t.Errorf("create with an empty name: %+v", *same)
	}
	deep := strings.Repeat(`d\`, 200) + "d"
	mustSet(t, c, mustCreate(t, c, h, deep), "V", 3, []byte{1})
	if out := must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: h, SubKey: strings.ToUpper(deep), DesiredAccess: keyRead}); out.Status != 0 {
		t.Errorf("200 deep: %+v", *out)
	}
	tooDeep := strings.Repeat(`d\`, registry.MaxDepth) + "d"
	if out := must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, SubKey: tooDeep}); win32.Status(out.Status) != win32.ErrInvalidParameter {
		t.Errorf("too deep: %+v", *out)
	}
}

func TestDeleteKey(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Del")
	mustCreate(t, c, h, `a\b`)
	for _, step := range []struct {
		name string
		want win32.Status
	}{
		{"a", win32.ErrAccessDenied}, // has a sub-key
		{`\a`, win32.ErrInvalidName},
		{"", win32.ErrInvalidParameter},
		{"none", win32.ErrFileNotFound},
		{`a\b`, 0},
		{"A", 0},
		{"a", win32.ErrFileNotFound},
	} {
		out := must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: h, SubKey: step.name})
		wantStatus(t, "delete "+step.name, out.Status, step.want)
	}
}

// Every method reports that the key of an open handle was deleted.
func TestDeletedKey(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	root := rootKey(t, c)
	h := mustCreate(t, c, root, "Gone")
	must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: root, SubKey: "Gone"})
	batch := AppendBatch(nil, []BatchCommand{{Type: BatchSetValue, ValueType: 3, Name: "v"}})
	reads := AppendBatch(nil, []BatchCommand{{Type: BatchReadKey, Name: "x"}, {Type: BatchReadValue, Name: "v"}})
	sec := must[wire.GetKeySecurityOut](t, c, 40, wire.GetKeySecurityIn{
		Key: root, SecurityInformation: 4, Descriptor: wire.SecurityDescriptor{Descriptor: []byte{}, InSize: 4096},
	})
	for what, got := range map[string]uint32{
		"create":   must[wire.CreateKeyOut](t, c, 29, wire.CreateKeyIn{Key: h, SubKey: "x"}).Status,
		"reopen":   must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: h}).Status,
		"open":     must[wire.OpenKeyOut](t, c, 30, wire.OpenKeyIn{Key: h, SubKey: "x"}).Status,
		"enum key": must[wire.EnumKeyOut](t, c, 31, wire.EnumKeyIn{Key: h}).Status,
		"set":      set(t, c, h, "v", 3, nil),
		"del":      must[wire.DeleteValueOut](t, c, 33, wire.DeleteValueIn{Key: h, ValueName: "v"}).Status,
		"query":    query(t, c, h, "v", 10).Status,
		"del key":  must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: h, SubKey: "x"}).Status,
		"enum":     must[wire.EnumValueOut](t, c, 36, wire.EnumValueIn{Key: h}).Status,
		"info":     must[wire.QueryInfoKeyOut](t, c, 38, wire.QueryInfoKeyIn{Key: h}).Status,
		"set sec":  must[wire.SetKeySecurityOut](t, c, 39, wire.SetKeySecurityIn{Key: h, SecurityInformation: 4, Descriptor: sec.Descriptor}).Status,
		"get sec":  must[wire.GetKeySecurityOut](t, c, 40, wire.GetKeySecurityIn{Key: h, SecurityInformation: 4}).Status,
		"batch":    must[wire.ExecuteBatchOut](t, c, 113, wire.ExecuteBatchIn{Key: h, Data: batch, DataSize: uint32(len(batch))}).Status,
	} {
		wantStatus(t, what, got, win32.ErrKeyDeleted)
	}
	read := must[wire.ExecuteReadBatchOut](t, c, 145, wire.ExecuteReadBatchIn{Key: h, InData: reads, InDataSize: uint32(len(reads))})
	if got, err := ParseBatch(read.OutData); err != nil || !sameCommands(got, []BatchCommand{{Type: BatchReadKey, Name: "x"}, {Type: BatchReadError, ValueType: 1018, Name: "v"}}) {
		t.Errorf("read batch: %+v, %v", got, err)
	}
	wantStatus(t, "close", must[wire.CloseKeyOut](t, c, 37, wire.CloseKeyIn{Key: h}).Status, 0)
}
