package opnums

import (
	"bytes"
	"strings"
	"testing"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

func execute(tb testing.TB, c *client, h wire.HKey, commands ...BatchCommand) *wire.ExecuteBatchOut {
	tb.Helper()
	b := AppendBatch(nil, commands)
	return must[wire.ExecuteBatchOut](tb, c, 113, wire.ExecuteBatchIn{Key: h, Data: b, DataSize: uint32(len(b))})
}

func readBatchEx(tb testing.TB, c *client, h wire.HKey, commands ...BatchCommand) ([]BatchCommand, win32.Status) {
	tb.Helper()
	b := AppendBatch(nil, commands)
	out := must[wire.ExecuteReadBatchExOut](tb, c, 157, wire.ExecuteReadBatchExIn{Key: h, InData: b, InDataSize: uint32(len(b)), Flags: 2})
	if out.Status != 0 {
		return nil, win32.Status(out.Status)
	}
	got, err := ParseBatch(out.OutData)
	if err != nil {
		tb.Fatal(err)
	}
	return got, 0
}

// readBatch reads with both batch read methods, which must agree.
func readBatch(tb testing.TB, c *client, h wire.HKey, commands ...BatchCommand) ([]BatchCommand, win32.Status) {
	tb.Helper()
	got, code := readBatchEx(tb, c, h, commands...)
	b := AppendBatch(nil, commands)
	plain := must[wire.ExecuteReadBatchOut](tb, c, 145, wire.ExecuteReadBatchIn{Key: h, InData: b, InDataSize: uint32(len(b))})
	if win32.Status(plain.Status) != code || code == 0 && !bytes.Equal(plain.OutData, AppendBatch(nil, got)) {
		tb.Errorf("145 gives %+v, 157 gives %v, %+v", *plain, code, got)
	}
	return got, code
}

func setCommand(name string, data string) BatchCommand {
	return BatchCommand{Type: BatchSetValue, ValueType: 3, Name: name, Data: []byte(data)}
}

func deleteCommand(name string) BatchCommand { return BatchCommand{Type: BatchDeleteValue, Name: name} }

func createCommand(path string) BatchCommand { return BatchCommand{Type: BatchCreateKey, Name: path} }

func dropCommand(path string) BatchCommand { return BatchCommand{Type: BatchDeleteKey, Name: path} }

// tree lists the descendants of a key: "path" for keys, and "path:name=data" for values.
func tree(tb testing.TB, db *clusdb.DB, path string) string {
	tb.Helper()
	var list []string
	err := db.View(tb.Context(), func(tx *registry.Tx) error {
		id, err := tx.OpenKey(registry.Root, path)
		if err != nil {
			return err
		}
		list = nil
		return walk(tx, id, "", &list)
	})
	if err != nil {
		tb.Fatal(err)
	}
	return strings.Join(list, " ")
}

func walk(tx *registry.Tx, id registry.KeyID, path string, list *[]string) error {
	for v, err := range tx.Values(id) {
		if err != nil {
			return err
		}
		*list = append(*list, path+":"+v.Name+"="+string(v.Data))
	}
	for k, err := range tx.SubKeys(id) {
		if err != nil {
			return err
		}
		sub := strings.TrimPrefix(path+`\`+k.Name, `\`)
		*list = append(*list, sub)
		if err := walk(tx, k.ID, sub, list); err != nil {
			return err
		}
	}
	return nil
}

// A batch applies its commands, starting at the key of the request.
func TestExecuteBatch(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	root := rootKey(t, c)
	for name, step := range map[string]struct {
		commands []BatchCommand
		tree     string
	}{
		"nothing":       {nil, ""},
		"own values":    {[]BatchCommand{setCommand("a", "1"), setCommand("", "2"), setCommand("b", "3"), deleteCommand("a")}, ":=2 :b=3"},
		"sub-keys":      {[]BatchCommand{createCommand(`x\y`), setCommand("v", "1"), createCommand("z"), setCommand("v", "2")}, `x x\y x\y:v=1 z z:v=2`},
		"existing key":  {[]BatchCommand{createCommand("x"), setCommand("v", "1"), createCommand("X"), setCommand("v", "2")}, "x x:v=2"},
		"back to base":  {[]BatchCommand{createCommand("x"), createCommand(""), setCommand("v", "1")}, ":v=1 x"},
		"missing":       {[]BatchCommand{dropCommand("q"), dropCommand(`q\r`), createCommand("x"), deleteCommand("q")}, "x"},
		"tree":          {[]BatchCommand{createCommand(`x\y\z`), setCommand("v", "1"), createCommand(`x\w`), dropCommand("x"), createCommand("q")}, "q"},
		"deleted again": {[]BatchCommand{createCommand("x"), setCommand("v", "1"), dropCommand("x"), createCommand("x")}, "x"},
	} {
		h := mustCreate(t, c, root, name)
		if out := execute(t, c, h, step.commands...); *out != (wire.ExecuteBatchOut{}) {
			t.Errorf("%s: %+v", name, *out)
		}
		if got := tree(t, s.db, name); got != step.tree {
			t.Errorf("%s: %q, want %q", name, got, step.tree)
		}
	}
}

// A failed batch has no effect, and reports the failing command's position, counted from 1.
func TestExecuteBatchFails(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Fail")
	kept := mustCreate(t, c, h, `full\sub\kept`)
	mustSet(t, c, kept, "v", 3, []byte("1"))
	readOnly := wire.SetKeySecurityIn{Key: kept, SecurityInformation: 4, Descriptor: wireDescriptor(sddlBytes(t, "D:P(A;;KR;;;BA)"))}
	wantStatus(t, "protect", must[wire.SetKeySecurityOut](t, c, 39, readOnly).Status, 0)
	before := tree(t, s.db, "Fail")
	first := setCommand("first", "1")
	for what, step := range map[string]struct {
		commands []BatchCommand
		failed   int32
		want     win32.Status
	}{
		"set after delete key":    {[]BatchCommand{first, dropCommand("q"), setCommand("v", "1")}, 3, win32.ErrInvalidParameter},
		"delete after delete key": {[]BatchCommand{first, dropCommand("q"), deleteCommand("first")}, 3, win32.ErrInvalidParameter},
		"protected sub-key":       {[]BatchCommand{first, dropCommand("full")}, 2, win32.ErrAccessDenied},
		"delete the key itself":   {[]BatchCommand{first, dropCommand("")}, 2, win32.ErrInvalidParameter},
		"leading backslash":       {[]BatchCommand{first, createCommand(`\x`)}, 2, win32.ErrInvalidName},
		"REG_NONE":                {[]BatchCommand{first, first, {Type: BatchSetValue, Name: "v"}}, 3, win32.ErrInvalidParameter},
		"read command":            {[]BatchCommand{first, {Type: BatchReadValue, Name: "v"}}, 2, win32.ErrInvalidParameter},
		"no command":              {[]BatchCommand{{Type: 5}}, 1, win32.ErrInvalidParameter},
		"unknown command":         {[]BatchCommand{{Type: 19}}, 1, win32.ErrInvalidParameter},
		"condition":               {[]BatchCommand{first, {Type: BatchExists, Name: "second"}}, 2, win32.ErrTransactionalConflict},
		"condition on no key":     {[]BatchCommand{first, dropCommand("q"), {Type: BatchExists, Name: "first"}}, 3, win32.ErrInvalidParameter},
		"order of bytes":          {[]BatchCommand{first, {Type: BatchGreater, Name: "first", Data: []byte("0")}}, 2, win32.ErrNotSupported},
		"1 MiB and more":          {[]BatchCommand{first, setCommand("v", strings.Repeat("x", registry.MaxValueSize+1))}, 2, win32.ErrNoSystemResources},
	} {
		out := execute(t, c, h, step.commands...)
		if out.FailedCommand != step.failed || win32.Status(out.Status) != step.want {
			t.Errorf("%s: %+v, want command %d, %v", what, *out, step.failed, step.want)
		}
		if got := tree(t, s.db, "Fail"); got != before {
			t.Fatalf("%s: left %q", what, got)
		}
	}
	short := AppendBatch(nil, []BatchCommand{first, first})
	short = short[:len(short)-3]
	out := must[wire.ExecuteBatchOut](t, c, 113, wire.ExecuteBatchIn{Key: h, Data: short, DataSize: uint32(len(short))})
	if out.FailedCommand != 2 || win32.Status(out.Status) != win32.ErrInvalidParameter {
		t.Errorf("buffer cut short: %+v", *out)
	}
}

// A batch is applied if its conditions hold. Each condition sees the batch's earlier commands.
func TestBatchConditions(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "If")
	for _, x := range []struct {
		kind  BatchType
		name  string
		data  []byte
		holds bool
	}{
		{BatchControl, "", dword(2), true},
		{BatchExists, "n", nil, true},
		{BatchExists, "none", nil, false},
		{BatchExists, "k", nil, false},
		{BatchNotExists, "n", nil, false},
		{BatchNotExists, "none", nil, true},
		{BatchEqual, "n", dword(256), true},
		{BatchEqual, "n", dword(1), false},
		{BatchEqual, "none", dword(1), false},
		{BatchNotEqual, "n", dword(256), false},
		{BatchNotEqual, "n", dword(1), true},
		{BatchNotEqual, "none", dword(1), true},
		{BatchGreater, "n", dword(255), true},
		{BatchGreater, "n", dword(256), false},
		{BatchGreater, "n", dword(257), false},
		{BatchLess, "n", dword(255), false},
		{BatchLess, "n", dword(256), false},
		{BatchLess, "n", dword(257), true},
		{BatchLess, "none", dword(1), false},
		{BatchGreater, "none", dword(0), false},
		{BatchKeyExists, "k", nil, true},
		{BatchKeyExists, `k\none`, nil, false},
		{BatchKeyExists, "n", nil, false},
		{BatchKeyNotExists, "k", nil, false},
		{BatchKeyNotExists, `k\none`, nil, true},
	} {
		out := execute(t, c, h, createCommand("k"), createCommand(""), BatchCommand{Type: BatchSetValue, ValueType: 4, Name: "n", Data: dword(256)},
			BatchCommand{Type: x.kind, Name: x.name, Data: x.data}, setCommand("done", "1"))
		want := wire.ExecuteBatchOut{}
		if !x.holds {
			want = wire.ExecuteBatchOut{FailedCommand: 4, Status: uint32(win32.ErrTransactionalConflict)}
		}
		if done := strings.Contains(tree(t, s.db, "If"), "done"); *out != want || done != x.holds {
			t.Errorf("condition %d of %q, % x: %+v, done: %v", x.kind, x.name, x.data, *out, done)
		}
		execute(t, c, h, deleteCommand("done"), deleteCommand("n"), dropCommand("k"))
	}

	// Compare-and-swap: of several clients that read the same value, only one changes it.
	mustSet(t, c, h, "n", 4, dword(1))
	next := []BatchCommand{{Type: BatchEqual, Name: "n", Data: dword(1)}, {Type: BatchSetValue, ValueType: 4, Name: "n", Data: dword(2)}}
	wantStatus(t, "the first", execute(t, c, h, next...).Status, 0)
	wantStatus(t, "the second", execute(t, c, h, next...).Status, win32.ErrTransactionalConflict)
}

// Setting a value does not read its key, so a deleted key is detected only at commit. The failing
// command is still reported.
func TestBatchOnDeletedKey(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	root := rootKey(t, c)
	h := mustCreate(t, c, root, "Gone")
	must[wire.DeleteKeyOut](t, c, 35, wire.DeleteKeyIn{Key: root, SubKey: "Gone"})
	for what, commands := range map[string][]BatchCommand{
		"late":     {setCommand("v", "1"), setCommand("w", "1")},
		"next one": {setCommand("v", "1"), createCommand("x"), setCommand("w", "1")},
		"delete":   {deleteCommand("v")},
		"create":   {createCommand("x")},
	} {
		if out := execute(t, c, h, commands...); win32.Status(out.Status) != win32.ErrKeyDeleted || out.FailedCommand != 1 {
			t.Errorf("%s: %+v", what, *out)
		}
	}
}

func TestExecuteReadBatch(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	c := s.client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Read")
	execute(t, c, h, setCommand("v", "here"), createCommand(`a\b`), setCommand("v", "b"), createCommand("c"), setCommand("", "default"))
	read := func(name string) BatchCommand { return BatchCommand{Type: BatchReadValue, Name: name} }
	goTo := func(path string) BatchCommand { return BatchCommand{Type: BatchReadKey, Name: path} }
	result := func(name, data string) BatchCommand {
		return BatchCommand{Type: BatchReadValue, ValueType: 3, Name: name, Data: []byte(data)}
	}
	failed := func(name string, code uint32) BatchCommand {
		return BatchCommand{Type: BatchReadError, ValueType: code, Name: name}
	}
	got, code := readBatch(t, c, h, read("V"), read("w"), goTo(`A\B`), read("v"), goTo("c"), read(""), read("v"),
		goTo("q"), read("v"), goTo(""), read("v"), goTo(`\a`), read("v"))
	want := []BatchCommand{
		result("V", "here"), failed("w", 2), goTo(`A\B`), result("v", "b"), goTo("c"), result("", "default"), failed("v", 2),
		goTo("q"), failed("v", 2), goTo(""), result("v", "here"), goTo(`\a`), failed("v", 123),
	}
	if code != 0 || !sameCommands(got, want) {
		t.Errorf("status %v\n got %+v\nwant %+v", code, got, want)
	}
	if got, code := readBatch(t, c, h); code != 0 || len(got) != 0 {
		t.Errorf("nothing: %v, %+v", code, got)
	}
	for _, typ := range []BatchType{0, 1, 2, 3, 4, 5, 6, 9, 19} {
		if _, code := readBatch(t, c, h, BatchCommand{Type: typ, ValueType: 3, Name: "x"}); code != win32.ErrInvalidParameter {
			t.Errorf("command %d: %v", typ, code)
		}
	}
	if _, code := readBatch(t, c, h, BatchCommand{Type: 11, Name: "v"}); code != win32.ErrNotSupported {
		t.Errorf("condition: %v", code)
	}
}

// A short request must not produce an unbounded response.
func TestReadBatchIsBounded(t *testing.T) {
	t.Parallel()
	c := newServer(t).client(administrator())
	h := mustCreate(t, c, rootKey(t, c), "Big")
	mustSet(t, c, h, "v", 3, make([]byte, registry.MaxValueSize))
	commands := make([]BatchCommand, 9)
	for i := range commands {
		commands[i] = BatchCommand{Type: BatchReadValue, Name: "v"}
	}
	if _, code := readBatch(t, c, h, commands[:7]...); code != 0 {
		t.Errorf("7 MiB: %v", code)
	}
	if _, code := readBatch(t, c, h, commands...); code != win32.ErrNotEnoughMemory {
		t.Errorf("9 MiB: %v", code)
	}
}
