package replay

import (
	"bytes"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
	"clusd/internal/frontend/recorder"
	"clusd/msrpc/ndr"
	"clusd/opnums"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

const recordedID, liveID = "11111111-2222-3333-4444-555555555555", "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee"

// requests returns requests by opnum. They have a node's name, an ID, and a text that is withheld.
func requests(node, id, private string) map[uint16]any {
	list := proplist.Append(nil, []proplist.Property{
		proplist.One("NodeName", proplist.SyntaxSZ, registry.EncodeSZ(node)),
		proplist.One("Priority", proplist.SyntaxDWord, registry.EncodeDWord(7)),
		proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ(private)),
	})
	batch := opnums.AppendBatch(nil, []opnums.BatchCommand{
		{Type: opnums.BatchCreateKey, Name: `Groups\` + id},
		{Type: opnums.BatchSetValue, Name: "Colour", ValueType: uint32(registry.TypeSZ), Data: registry.EncodeSZ(private)},
	})
	nodes, text := utf16.Encode([]rune("other\x00"+node+"\x00\x00")), registry.EncodeSZ(private)
	return map[uint16]any{
		32:  &wire.SetValueIn{ValueName: "Colour", Type: uint32(registry.TypeSZ), Data: text, DataSize: uint32(len(text))},
		54:  &wire.SetGroupNodeListIn{NodeList: nodes, NodeListSize: uint32(len(nodes))},
		66:  &wire.OpenNodeIn{NodeName: node},
		77:  &wire.GroupControlIn{ControlCode: 0x0340005e, InBuffer: list, InBufferSize: uint32(len(list)), OutBufferSize: 9},
		113: &wire.ExecuteBatchIn{Data: batch, DataSize: uint32(len(batch))},
	}
}

func TestRequestsAreRebuilt(t *testing.T) {
	m := newMapping()
	m.addName("WIN1", "A-LONGER-NAME")
	m.learnIDs(recordedID, liveID)
	want := requests("A-LONGER-NAME", liveID, "xxxxxx")
	for _, f := range []ndr.Format{{Version: 3}, {Version: 3, Syntax: ndr.NDR64}} {
		for opnum, request := range requests("WIN1", recordedID, "secret") {
			stub, _ := ndr.Append(nil, f, request)
			call, _ := recorder.DescribeClusAPI(opnum, f, stub, nil, 0)
			got, err := m.encodeRequest(call)
			wanted, _ := ndr.Append(nil, f, want[opnum])
			if err != nil || !bytes.Equal(got, wanted) {
				t.Errorf("%s: %v\n got %x\nwant %x", call.In, err, got, wanted)
			}
		}
	}
}

func TestRequestsThatAreNotSent(t *testing.T) {
	for in, want := range map[string]string{
		`{"Group":"handle:unknown"}`:               "has not opened",
		`{"InBuffer":{"size":9,"withheld":true}}`:  "withholds",
		`{"InBuffer":{"size":4000000000}}`:         "exceed 4 MiB",
		`{"InBuffer":{"size":-1,"number":1}}`:      "exceed 4 MiB",
		`{"InBuffer":{"size":4,"hex":"no digit"}}`: "invalid byte",
	} {
		_, err := newMapping().encodeRequest(&recording.Call{Opnum: new(uint16(77)), Version: 3, In: []byte(in)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", in, err, want)
		}
	}
}

func TestCompareAnswers(t *testing.T) {
	m := newMapping()
	for _, c := range []struct {
		recorded, live string
		want           []string
	}{
		{`{"ID":"` + recordedID + `","H":"handle:1","StateSequence":1}`, `{"ID":"` + liveID + `","H":"handle:2","StateSequence":2}`, nil},
		{`{"ID":"` + recordedID + `"}`, `{"ID":"` + recordedID + `"}`, []string{`out.ID is "` + recordedID + `", recorded "` + recordedID + `"`}},
		{
			`{"IDEnum":{"Entries":[{"Name":"1"},{"Name":"2"}]},"NameEnum":{"Entries":[{"Name":"a"},{"Name":"b"}]}}`,
			`{"IDEnum":{"Entries":[{"Name":"2"},{"Name":"1"}]},"NameEnum":{"Entries":[{"Name":"b"},{"Name":"a"}]}}`, nil,
		},
		{`{"H":"handle:1"}`, `{"H":null}`, []string{`out.H is null, recorded "handle:1"`}},
		{`{"N":18446744073709551615}`, `{"N":18446744073709551614}`, []string{"out.N is 18446744073709551614, recorded 18446744073709551615"}},
		{`{"Entries":[{"Name":"a"},{"Name":"b"}]}`, `{"Entries":[{"Name":"b"},{"Name":"a"}]}`, nil},
		{`{"p":[{"name":"a"},{"name":"b"}]}`, `{"p":[{"name":"b"},{"name":"a"}]}`, []string{`the order of out.p is ["b","a"], recorded ["a","b"]`}},
		{`{"p":[{"name":"a"}]}`, `{"p":[{"name":"b"}]}`, []string{`out.p has "b", which was not recorded`, `out.p lacks "a"`}},
	} {
		got := m.compareAnswers(&recording.Call{Out: []byte(c.recorded)}, &recording.Call{Out: []byte(c.live)})
		if !slices.Equal(got, c.want) {
			t.Errorf("%s and %s: %q", c.recorded, c.live, got)
		}
	}
}

func FuzzReport(f *testing.F) {
	file, err := os.ReadFile("testdata/rpcclient.json")
	if err != nil {
		f.Fatal(err)
	}
	f.Add(file)
	r := recording.NewReport("A", time.Now())
	for opnum, request := range requests("WIN1", recordedID, "secret") {
		stub, _ := ndr.Append(nil, ndr.Format{Version: 3}, request)
		call, _ := recorder.DescribeClusAPI(opnum, ndr.Format{Version: 3}, stub, nil, 0)
		r.Calls = append(r.Calls, *call)
	}
	var written bytes.Buffer
	if err = r.Write(&written); err != nil {
		f.Fatal(err)
	}
	f.Add(written.Bytes())
	f.Fuzz(func(t *testing.T, data []byte) {
		report, err := recording.ParseReport(data)
		if err != nil {
			return
		}
		for i := range report.Calls {
			m, call := newMapping(), &report.Calls[i]
			if stub, _ := m.encodeRequest(call); len(stub) > 2*maxRequestBytes+4*len(data) {
				t.Errorf("a request has %d bytes", len(stub))
			}
			m.compareAnswers(call, &report.Calls[0])
		}
	})
}
