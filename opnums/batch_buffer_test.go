package opnums

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"clusd/opnums/win32"
)

// CREATE_KEY App\Cfg; SET Port = DWORD 3306; SET B = BINARY aa bb cc.
const batchUpdate = `
	01 00 00 00 02 00 00 00 00 00 00 00 10 00 00 00
	41 00 70 00 70 00 5c 00 43 00 66 00 67 00 00 00
	00 00 00 00 01 00 00 00 04 00 00 00 0a 00 00 00
	50 00 6f 00 72 00 74 00 00 00 04 00 00 00 ea 0c
	00 00 01 00 00 00 03 00 00 00 04 00 00 00 42 00
	00 00 03 00 00 00 aa bb cc 00`

func batchCommands() []BatchCommand {
	return []BatchCommand{
		{Type: BatchCreateKey, Name: `App\Cfg`, Data: []byte{}},
		{Type: BatchSetValue, ValueType: 4, Name: "Port", Data: []byte{0xea, 0x0c, 0, 0}},
		{Type: BatchSetValue, ValueType: 3, Name: "B", Data: []byte{0xaa, 0xbb, 0xcc}},
	}
}

func TestBatchGolden(t *testing.T) {
	t.Parallel()
	want := unhex(t, batchUpdate)
	if got := AppendBatch(nil, batchCommands()); !bytes.Equal(got, want) {
		t.Errorf("wrote\n%s\nwant\n%s", hex.Dump(got), hex.Dump(want))
	}
	for _, b := range [][]byte{want, want[:len(want)-1]} { // the last padding may be missing
		got, err := ParseBatch(b)
		if err != nil || !reflect.DeepEqual(got, batchCommands()) {
			t.Errorf("read %+v, %v", got, err)
		}
	}
}

func TestBatchRefuses(t *testing.T) {
	t.Parallel()
	good := "04000000 00000000 02000000 0000 00000000" // delete the default value
	for what, c := range map[string]struct {
		text  string
		ahead int
	}{
		"nothing":             {"", 0},
		"version 2":           {"02000000" + good, 0},
		"ends in a header":    {"01000000" + good + "04000000 00000000 02000000", 1},
		"no name":             {"01000000 04000000 00000000 00000000 00000000 00000000", 0},
		"name of odd size":    {"01000000" + good + "04000000 00000000 03000000 410000 00000000", 1},
		"name without NUL":    {"01000000 04000000 00000000 02000000 4100 00000000", 0},
		"NUL in the name":     {"01000000 04000000 00000000 06000000 410000000000 00000000", 0},
		"lone surrogate":      {"01000000 04000000 00000000 04000000 00dc0000 00000000", 0},
		"name of 4 GiB":       {"01000000 04000000 00000000 feffffff 0000 00000000", 0},
		"data of 4 GiB":       {"01000000" + good + good + "01000000 03000000 02000000 0000 ffffffff 00", 2},
		"data one byte short": {"01000000 01000000 03000000 02000000 0000 03000000 aabb", 0},
	} {
		got, err := ParseBatch(unhex(t, c.text))
		if !errors.Is(err, win32.ErrInvalidParameter) || len(got) != c.ahead {
			t.Errorf("%s: %d commands, %v", what, len(got), err)
		}
	}
	if got, err := ParseBatch(unhex(t, "01000000")); err != nil || len(got) != 0 {
		t.Errorf("no commands: %v, %v", got, err)
	}
}

func sameCommands(a, b []BatchCommand) bool {
	return slices.EqualFunc(a, b, func(a, b BatchCommand) bool {
		return a.Type == b.Type && a.ValueType == b.ValueType && a.Name == b.Name && bytes.Equal(a.Data, b.Data)
	})
}

func TestBatchRoundTrip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		commands := rapid.SliceOf(rapid.Custom(func(t *rapid.T) BatchCommand {
			return BatchCommand{
				Type:      BatchType(rapid.Uint32().Draw(t, "type")),
				ValueType: rapid.Uint32().Draw(t, "value type"),
				Name:      rapid.StringOfN(rapid.RuneFrom([]rune("aÄ€😀 \\")), 0, 12, -1).Draw(t, "name"),
				Data:      rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "data"),
			}
		})).Draw(t, "commands")
		got, err := ParseBatch(AppendBatch(nil, commands))
		if err != nil || !sameCommands(got, commands) {
			t.Fatalf("wrote %+v, read %+v, %v", commands, got, err)
		}
	})
}

func FuzzBatch(f *testing.F) {
	f.Add(unhex(f, batchUpdate))
	f.Add([]byte{1, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		commands, err := ParseBatch(b)
		if err != nil && !errors.Is(err, win32.ErrInvalidParameter) {
			t.Fatalf("error %v", err)
		}
		if again, err := ParseBatch(AppendBatch(nil, commands)); err != nil || !sameCommands(again, commands) {
			t.Fatalf("%+v became %+v: %v", commands, again, err)
		}
	})
}
