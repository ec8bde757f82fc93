package wire

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"clusd/msrpc/ndr"

	clusapi2 "github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi2/v2"
	clusapi3 "github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"
	reference "github.com/oiweiwei/go-msrpc/ndr"
	"pgregory.net/rapid"
)

// The reference is what go-msrpc generated from the same IDL. Nothing is left out of
// the comparison; where the library is known to be wrong, values are drawn around the
// fault, and TestReferenceFaults shows the fault to be there:
//
//	fault of the library                        values compared
//	"" behind a unique pointer is sent as NULL  passed to it as "\x00", which it sends as ""
//	DWORD_PTR takes 4 bytes in NDR64           below 2^32, so that the gap reads as the upper half
//	LPCWSTR without [string] is sent without    passed to it with a NUL
//	  NUL (opnums 155, 175, 177, 181)
//
// Some of its types can hold less: a BOOL is 0 or 1, a reserved field 0, a MULTI_SZ well-formed.
//
// Referent ids are the sender's choice: they must be there and differ from each other.

// referenceCall has the types of go-msrpc's two structs of one method.
type referenceCall struct{ in, out reflect.Type }

// referenceCalls finds go-msrpc's structs for each opnum, from the methods of the generated client.
func referenceCalls(client reflect.Type) map[uint16]referenceCall {
	calls := map[uint16]referenceCall{}
	for i := range client.NumMethod() {
		f := client.Method(i).Type
		if f.NumIn() != 3 || f.NumOut() != 2 {
			continue
		}
		c := referenceCall{in: f.In(1).Elem(), out: f.Out(0).Elem()}
		if op, ok := reflect.New(c.in).Interface().(interface{ OpNum() int }); ok {
			calls[uint16(op.OpNum())] = c
		}
	}
	return calls
}

func TestReference(t *testing.T) {
	eachReference(t, func(m *Method, version uint16, call referenceCall) {
		t.Run(fmt.Sprintf("v%d/%s", version, m.API), rapid.MakeCheck(func(t *rapid.T) {
			d := drawer{t: t, version: version, text: anyText}
			for _, syntax := range []ndr.Syntax{ndr.NDR20, ndr.NDR64} {
				f := ndr.Format{Syntax: syntax, Version: version}
				compare(t, f, d.newValue(m.In), call.in)
				compare(t, f, d.newValue(m.Out), call.out)
			}
		}))
	})
}

// eachReference calls f for each method in each version.
func eachReference(t *testing.T, f func(*Method, uint16, referenceCall)) {
	t.Helper()
	calls := map[uint16]map[uint16]referenceCall{
		2: referenceCalls(reflect.TypeFor[clusapi2.Clusapi2Client]()),
		3: referenceCalls(reflect.TypeFor[clusapi3.Clusapi3Client]()),
	}
	for i := range methods {
		m := &methods[i]
		for _, version := range m.Versions() {
			call, ok := calls[version][m.Opnum]
			if !ok {
				t.Fatalf("go-msrpc lacks %s in version %d", m.API, version)
			}
			f(m, version, call)
		}
	}
}

// TestFieldNames detects swapped fields of the same size, which look alike on the wire: no field
// may have the name that the IDL gives to another field.
func TestFieldNames(t *testing.T) {
	compared := 0
	eachReference(t, func(m *Method, version uint16, call referenceCall) {
		compared += compareNames(t, reflect.TypeOf(m.In), call.in, version)
		compared += compareNames(t, reflect.TypeOf(m.Out), call.out, version)
	})
	if compared < 900 {
		t.Errorf("only %d fields have the name that the IDL gives them", compared)
	}
}

// compareNames returns how many fields have exactly their name.
func compareNames(t *testing.T, ours, theirs reflect.Type, version uint16) int {
	t.Helper()
	for ours.Kind() == reflect.Pointer || ours.Kind() == reflect.Slice {
		ours = ours.Elem()
	}
	for theirs.Kind() == reflect.Pointer || theirs.Kind() == reflect.Slice {
		theirs = theirs.Elem()
	}
	if ours.Kind() != reflect.Struct {
		return 0
	}
	from, to, err := pairs(ours, theirs, version)
	if err != nil {
		t.Fatal(err)
	}
	same := 0
	for i := range from {
		name := strings.ToLower(ours.Field(from[i]).Name)
		for j := range to {
			switch {
			case name != idlName(theirs.Field(to[j])):
			case i == j:
				same++
			default:
				t.Errorf("%s.%s is in the place of %s", ours, ours.Field(from[i]).Name, theirs.Field(to[i]).Name)
			}
		}
		same += compareNames(t, ours.Field(from[i]).Type, theirs.Field(to[i]).Type, version)
	}
	return same
}

var hungarian = regexp.MustCompile(`^(?:lp|pdw|pp|p)?(?:dw|sz|c|w|ft|b|h|n)?([A-Z])`)

// idlName returns a field's IDL name in lower case, without its prefix.
func idlName(f reflect.StructField) string {
	_, name, _ := strings.Cut(f.Tag.Get("idl"), "name:")
	name, _, _ = strings.Cut(name, ";")
	return strings.ToLower(hungarian.ReplaceAllString(name, "$1"))
}

// compare encodes ours with package ndr and, converted to type theirs, with go-msrpc. It compares
// the stubs and decodes them.
func compare(t *rapid.T, f ndr.Format, ours any, theirs reflect.Type) {
	c := converter{version: f.Version}
	want, ids := marshal(t, f, c.convert(t, ours, theirs))
	got, err := ndr.Append(nil, f, ours)
	if err != nil {
		t.Fatalf("%T %+v: %v", ours, ours, err)
	}
	if len(got) != len(want) || !bytes.Equal(copyIDs(t, f, got, want, ids), want) {
		t.Fatalf("%T %+v\n%+v\nclusd    %x\ngo-msrpc %x", ours, ours, f, got, want)
	}
	decodes(t, f, want, ours)

	c.null = true
	want, _ = marshal(t, f, c.convert(t, ours, theirs))
	decodes(t, f, want, ours)
}

// decodes fails unless the whole stub decodes to want.
func decodes(t *rapid.T, f ndr.Format, stub []byte, want any) {
	t.Helper()
	got := reflect.New(reflect.TypeOf(want).Elem()).Interface()
	n, err := ndr.Decode(stub, f, got)
	if err != nil || n != len(stub) || !reflect.DeepEqual(got, want) {
		t.Fatalf("%+v: decoding %x\ngave %+v, %d bytes, %v\nwant %+v", f, stub, got, n, err, want)
	}
}

// copyIDs returns got with the referent ids of want.
func copyIDs(t *rapid.T, f ndr.Format, got, want []byte, ids []int) []byte {
	t.Helper()
	got = bytes.Clone(got)
	size := idSize(f)
	seen := map[string]bool{string(make([]byte, size)): true}
	for _, at := range ids {
		id := got[at : at+size]
		if seen[string(id)] {
			t.Fatalf("referent id %x at byte %d is NULL or used twice: %x", id, at, got)
		}
		seen[string(id)] = true
		copy(id, want[at:])
	}
	return got
}

func idSize(f ndr.Format) int {
	if f.Syntax == ndr.NDR64 {
		return 8
	}
	return 4
}

// recorder is go-msrpc's writer; it remembers where referent ids are.
type recorder struct {
	reference.NDR
	size     int
	ids      []int
	deferred []reference.Marshaler
}

func (r *recorder) WritePointer(p reference.Pointer, referents ...reference.Marshaler) error {
	if err := r.NDR.WritePointer(p); err != nil || p == nil {
		return err
	}
	r.ids = append(r.ids, len(r.Bytes())-r.size)
	r.deferred = append(r.deferred, referents...)
	return nil
}

func (r *recorder) WriteDeferred() error {
	deferred := r.deferred
	r.deferred = nil
	for _, m := range deferred {
		if _, err := r.Marshal(context.Background(), m); err != nil {
			return err
		}
	}
	return nil
}

func (r *recorder) Marshal(ctx context.Context, m reference.Marshaler) ([]byte, error) {
	if err := m.MarshalNDR(ctx, r); err != nil {
		return nil, err
	}
	return r.Bytes(), r.WriteDeferred()
}

// marshal returns go-msrpc's stub of v and the places of the referent ids in it.
func marshal(t rapid.TB, f ndr.Format, v reference.Marshaler) ([]byte, []int) {
	r := &recorder{NDR: reference.NDR20(nil), size: idSize(f)}
	if f.Syntax == ndr.NDR64 {
		r.NDR = reference.NDR64(nil)
	}
	if err := v.MarshalNDR(context.Background(), r); err != nil {
		t.Fatalf("go-msrpc: %T %+v: %v", v, v, err)
	}
	return r.Bytes(), r.ids
}

// TestReferenceFaults demonstrates the go-msrpc bugs that TestReference avoids.
func TestReferenceFaults(t *testing.T) {
	for _, c := range []struct {
		name   string
		syntax ndr.Syntax
		ours   any
		theirs reference.Marshaler
		at     int    // where they differ
		want   string // the correct bytes at that offset
	}{
		{
			"empty string as NULL", ndr.NDR20,
			&GetResourceIDOut{}, &clusapi3.GetResourceIDResponse{},
			4, "01000000" + "00000000" + "01000000" + "0000",
		},
		{
			"DWORD_PTR of 4 bytes", ndr.NDR64,
			&GetNotifyV2Out{Notifications: []Notification{{NotifyKey: 1<<32 + 5}}, Count: 1},
			&clusapi3.GetNotifyV2Response{
				Notifications:       []*clusapi3.NotificationRPC{{NotifyKey: 1<<32 + 5}},
				NotificationsLength: 1,
			},
			16, "0500000001000000",
		},
		{
			"LPCWSTR without NUL", ndr.NDR20,
			&SetGroupDependencyExpressionIn{DependencyExpression: "a"},
			&clusapi3.SetGroupDependencyExpressionRequest{DependencyExpression: "a"},
			20, "02000000" + "00000000" + "02000000" + "61000000",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := ndr.Format{Syntax: c.syntax, Version: 3}
			got, err := ndr.Append(nil, f, c.ours)
			if err != nil {
				t.Fatal(err)
			}
			want, err := hex.DecodeString(c.want)
			if err != nil {
				t.Fatal(err)
			}
			if !bytes.HasPrefix(got[c.at:], want) {
				t.Errorf("%x, want %x from byte %d on", got, want, c.at)
			}
			theirs, _ := marshal(t, f, c.theirs)
			if bytes.HasPrefix(theirs[c.at:], want) {
				t.Errorf("go-msrpc has fixed this: compare it in TestReference")
			}
		})
	}
}
