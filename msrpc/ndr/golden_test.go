package ndr

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/oiweiwei/go-msrpc/midl/uuid"
)

// unhex reads hexadecimal digits, with blanks and (comments).
func unhex(t *testing.T, s string) []byte {
	t.Helper()
	s = regexp.MustCompile(`\(.*?\)`).ReplaceAllString(s, "")
	b, err := hex.DecodeString(strings.Join(strings.Fields(s), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

type gapIn struct {
	S struct { // the example of [MS-RPCE] 4.8
		L int32
		S int16
	}
	Next uint16
}

// The vectors are derived from [C706] 14.3 and [MS-RPCE] 2.2.5, not from the encoder's output.
var golden = []struct {
	name         string
	format       Format
	v            any
	ndr20, ndr64 string
}{
	{
		name: "referents follow their parameter", format: Format{Version: 3},
		v: &nameOut{Cluster: "C", RPCStatus: 1, Return: 2},
		ndr20: `00000200 02000000 00000000 02000000 43000000
			04000200 01000000 00000000 01000000 0000 (gap) 0000 01000000 02000000`,
		ndr64: `0000020000000000 0200000000000000 0000000000000000 0200000000000000 43000000 (gap) 00000000
			0400020000000000 0100000000000000 0000000000000000 0100000000000000 0000 (gap) 0000 01000000 02000000`,
	},
	{
		name: "version 2 has no rpc_status", format: Format{Version: 2},
		v: &nameOut{Return: 2},
		ndr20: `00000200 01000000 00000000 01000000 0000 (gap) 0000
			04000200 01000000 00000000 01000000 0000 (gap) 0000 02000000`,
		ndr64: `0000020000000000 0100000000000000 0000000000000000 0100000000000000 0000 (gap) 000000000000
			0400020000000000 0100000000000000 0000000000000000 0100000000000000 0000 (gap) 0000 02000000`,
	},
	{
		name: "a string by reference has no id; UTF-16 counts units, NUL too", v: &openIn{Name: "Ä𝄞", Type: 7},
		ndr20: `04000000 00000000 04000000 c400 34d8 1edd 0000 07000000`,
		ndr64: `0400000000000000 0000000000000000 0400000000000000 c400 34d8 1edd 0000 07000000`,
	},
	{
		name: "big-endian", format: Format{BigEndian: true}, v: &openIn{Name: "Ä𝄞", Type: 7},
		ndr20: `00000004 00000000 00000004 00c4 d834 dd1e 0000 00000007`,
		ndr64: `0000000000000004 0000000000000000 0000000000000004 00c4 d834 dd1e 0000 00000007`,
	},
	{
		name: "a big-endian handle is the same handle", format: Format{BigEndian: true},
		v:     &closeIn{hRes{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20}},
		ndr20: `04030201 08070605 0a09 0c0b 0d0e0f1011121314`,
		ndr64: `04030201 08070605 0a09 0c0b 0d0e0f1011121314`,
	},
	{
		name: "trailing gap", v: &gapIn{S: struct {
			L int32
			S int16
		}{1, 2}, Next: 3},
		ndr20: `01000000 0200 0300`,
		ndr64: `01000000 0200 (gap) 0000 0300`,
	},
	{
		name: "referents follow the whole conformant struct, whose max count is in front",
		v:    &enumOut{Enum: &enumList{2, []enumEntry{{1, "a"}, {2, "b"}}}, RPCStatus: 8, Return: 9},
		ndr20: `00000200 (max) 02000000 (count) 02000000 01000000 04000200 02000000 08000200
			02000000 00000000 02000000 61000000 02000000 00000000 02000000 62000000 08000000 09000000`,
		ndr64: `0000020000000000 (max) 0200000000000000 (count) 02000000 (gap) 00000000
			01000000 (gap) 00000000 0400020000000000 02000000 (gap) 00000000 0800020000000000
			0200000000000000 0000000000000000 0200000000000000 61000000 (gap) 00000000
			0200000000000000 0000000000000000 0200000000000000 62000000 08000000 09000000`,
	},
	{
		name: "20 bytes are a handle only by name",
		v: &struct {
			A uint8
			B [20]byte
			H hRes
		}{1, [20]byte{0: 2, 19: 3}, hRes{4}},
		ndr20: `01 0200000000000000000000000000000000000003 (gap) 000000 0400000000000000000000000000000000000000`,
		ndr64: `01 0200000000000000000000000000000000000003 (gap) 000000 0400000000000000000000000000000000000000`,
	},
	{
		name:  "NULL list",
		v:     &enumOut{RPCStatus: 8, Return: 9},
		ndr20: `00000000 08000000 09000000`,
		ndr64: `0000000000000000 08000000 09000000`,
	},
	{
		name: "a count after its array",
		v:    &controlIn{Code: 0x11, InBuffer: []byte{1, 2, 3}, InBufferSize: 3, OutBufferSize: 4},
		ndr20: `00000000 00000000000000000000000000000000 11000000
			00000200 03000000 010203 (gap) 00 03000000 04000000`,
		ndr64: `00000000 00000000000000000000000000000000 11000000
			(offset 24) 0000020000000000 0300000000000000 010203 (gap) 00 03000000 04000000`,
	},
	{
		name:  "out buffer: the conformance is there though nothing is sent",
		v:     &controlOut{OutBufferSize: 16, Required: 99, Return: 234},
		ndr20: `10000000 00000000 00000000 00000000 63000000 ea000000`,
		ndr64: `1000000000000000 0000000000000000 0000000000000000 00000000 63000000 ea000000`,
	},
	{
		name: "a pointer in a struct in a struct",
		v: &createKeyIn{SubKey: "k", Options: 1, Access: 2, Attributes: &securityAttributes{
			Length: 3, Descriptor: securityDescriptor{SD: []byte{0xaa}, In: 5, OutLen: 1}, Inherit: -1,
		}},
		ndr20: `00000000 00000000000000000000000000000000 02000000 00000000 02000000 6b000000 01000000 02000000
			00000200 03000000 04000200 05000000 01000000 ffffffff (SD) 05000000 00000000 01000000 aa`,
		ndr64: `00000000 00000000000000000000000000000000 (gap) 00000000
			0200000000000000 0000000000000000 0200000000000000 6b000000 01000000 02000000 (gap) 00000000
			0000020000000000 03000000 (gap) 00000000 0400020000000000 05000000 01000000
			ffffffff (gap) 00000000 (SD) 0500000000000000 0000000000000000 0100000000000000 aa`,
	},
	{
		name: "endpoint entries",
		v: &lookupOut{Num: 1, Max: 2, Entries: []entry{{
			Object: uuid.UUID{TimeLow: 1, TimeMid: 2, TimeHiAndVersion: 3, ClockSeqLow: 4, Node: [6]byte{5}},
			Tower:  &tower{1, []byte{0x55}}, Annotation: "hé",
		}}, Status: 6},
		ndr20: `00000000 00000000000000000000000000000000 01000000 02000000 00000000 01000000
			01000000 0200 0300 00 04 050000000000 00000200 00000000 03000000 68e900 (gap) 00
			(tower) 01000000 01000000 55 (gap) 000000 06000000`,
		ndr64: `00000000 00000000000000000000000000000000 01000000 0200000000000000 0000000000000000 0100000000000000
			01000000 0200 0300 00 04 050000000000 0000020000000000 0000000000000000 0300000000000000 68e900 (gap) 0000000000
			(tower) 0100000000000000 01000000 55 (gap) 000000 06000000`,
	},
	{
		name: "array of pointers",
		v:    &mapOut{Num: 2, Max: 4, Towers: []*tower{nil, {1, []byte{0x55}}}},
		ndr20: `00000000 00000000000000000000000000000000 02000000 04000000 00000000 02000000
			00000000 00000200 01000000 01000000 55 (gap) 000000 00000000`,
		ndr64: `00000000 00000000000000000000000000000000 02000000
			0400000000000000 0000000000000000 0200000000000000
			0000000000000000 0000020000000000 0100000000000000 01000000 55 (gap) 000000 00000000`,
	},
	{
		name: "DWORD_PTR and hyper",
		v: &notifyOut{Notifications: []notification{{0x01020304, notificationData{
			Filter: filterAndType{1, -2}, Buffer: []byte{7}, BufferSize: 1,
		}}}, Count: 1},
		ndr20: `00000200 01000000 04030201 (gap) 00000000 01000000 (gap) 00000000 feffffffffffffff
			04000200 01000000 08000200 0c000200 10000200 14000200 (buffer) 01000000 07 (gap) 000000
			01000000 00000000 01000000 0000 (gap) 0000 01000000 00000000 01000000 0000 (gap) 0000
			01000000 00000000 01000000 0000 (gap) 0000 01000000 00000000 01000000 0000 (gap) 0000 01000000 00000000`,
		ndr64: `0000020000000000 0100000000000000 0403020100000000 01000000 (gap) 00000000 feffffffffffffff
			0400020000000000 01000000 (gap) 00000000
			0800020000000000 0c00020000000000 1000020000000000 1400020000000000
			(buffer) 0100000000000000 07 (gap) 00000000000000
			0100000000000000 0000000000000000 0100000000000000 0000 (gap) 000000000000
			0100000000000000 0000000000000000 0100000000000000 0000 (gap) 000000000000
			0100000000000000 0000000000000000 0100000000000000 0000 (gap) 000000000000
			0100000000000000 0000000000000000 0100000000000000 0000 (gap) 0000 01000000 00000000`,
	},
	{
		name: "enum", v: &passwordIn{Password: "p", Flags: 1, Size: 2},
		ndr20: `02000000 00000000 02000000 70000000 0100 (gap) 0000 02000000`,
		ndr64: `0200000000000000 0000000000000000 0200000000000000 70000000 01000000 02000000`,
	},
	{
		name:  "sized string",
		v:     &princOut{Size: 9, Name: "p", Status: 1},
		ndr20: `09000000 00000000 02000000 7000 (gap) 0000 01000000`,
		ndr64: `0900000000000000 0000000000000000 0200000000000000 7000 (gap) 0000 01000000`,
	},
	{
		name: "conformant struct inside a struct",
		v: func() any {
			var v struct{ Conf nestedConf }
			v.Conf.A, v.Conf.L.B, v.Conf.L.Count, v.Conf.L.Octet = 1, 2, 3, []byte{7, 8, 9}
			return &v
		}(),
		ndr20: `03000000 (gap) 00000000 0100 (gap) 000000000000 0200000000000000 0300 070809`,
		ndr64: `0300000000000000 0100 (gap) 000000000000 0200000000000000 0300 (gap) 000000000000 070809`,
	},
}

func TestGolden(t *testing.T) {
	for _, c := range golden {
		for syntax, text := range map[Syntax]string{NDR20: c.ndr20, NDR64: c.ndr64} {
			f := c.format
			f.Syntax = syntax
			want := unhex(t, text)
			got, err := Append(nil, f, c.v)
			if err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s, syntax %d: %v\n got %x\nwant %x", c.name, syntax, err, got, want)
				continue
			}
			back := reflect.New(reflect.TypeOf(c.v).Elem()).Interface()
			if n, err := Decode(want, f, back); err != nil || n != len(want) || !reflect.DeepEqual(back, c.v) {
				t.Errorf("%s, syntax %d: %d of %d bytes, %v: %+v", c.name, syntax, n, len(want), err, back)
			}
		}
	}
}
