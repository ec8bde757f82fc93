package shapes

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"

	"clusd/msrpc/ndr"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// TestShapesOnlyRead in package opnums compares the list with the server's access levels.

func TestTransportRefusesTheRest(t *testing.T) {
	const shutdown, getName, maximumAllowed = 0x0700004d, 0x03000029, 0x02000000
	refused := []any{
		&wire.ClusterControlIn{ControlCode: shutdown},
		&wire.ClusterControlIn{ControlCode: getName}, // a code of another class
		&wire.GroupControlIn{ControlCode: getName, InBuffer: []byte{1}, InBufferSize: 1},
		&wire.NodeGroupControlIn{ControlCode: getName},
		&wire.OpenGroupExIn{DesiredAccess: maximumAllowed},
		new(struct{}),
	}
	allowed := Allowed()
	for _, m := range wire.Methods() {
		if _, ok := allowed[m.Opnum]; !ok {
			refused = append(refused, reflect.New(reflect.TypeOf(m.In)).Interface())
		}
	}
	s := startSite(t)
	c, err := dial(t.Context(), s.admin)
	must(t, err)
	defer c.close()
	s.observed()
	for _, request := range refused {
		if _, err = c.call(request); !errors.Is(err, errNotAllowed) {
			t.Errorf("%T%+[1]v: got %v", request, err)
		}
	}
	if requests, _ := s.observed(); len(requests) > 0 {
		t.Errorf("the server has received %d requests", len(requests))
	}
}

// The server sees exactly the list of reads, audits nothing and commits nothing. It also lets an
// account with read access make the same calls, except those on a group set.
func TestServerSeesNoChange(t *testing.T) {
	s := startSite(t)
	must(t, connect(t, s.admin).SetAccess(s.readerSID, client.AccessRead, false))
	if _, audit := s.observed(); len(audit) == 0 {
		t.Fatal("the server does not audit changes")
	}
	before, _, err := s.db.Hash(t.Context())
	must(t, err)
	clusd := s.shapes(t)
	after, _, err := s.db.Hash(t.Context())
	must(t, err)
	requests, audit := s.observed()
	if before != after || len(audit) > 0 {
		t.Errorf("the database has changed: %v; audit log: %q", before != after, audit)
	}
	seen := map[string]bool{}
	for _, c := range requests {
		m := wire.Methods()[slices.IndexFunc(wire.Methods(), func(m wire.Method) bool { return m.Opnum == c.Opnum && m.Only != 2 })]
		in := reflect.New(reflect.TypeOf(m.In))
		_, err = ndr.Decode(c.Stub, c.Format, in.Interface())
		must(t, err)
		if code := in.Elem().FieldByName("ControlCode"); code.IsValid() {
			seen[fmt.Sprintf("%d %#x", c.Opnum, code.Uint())] = true
		} else {
			seen[fmt.Sprint(c.Opnum)] = true
		}
	}
	var want []string
	for opnum, codes := range Allowed() {
		for _, code := range codes {
			want = append(want, fmt.Sprintf("%d %#x", opnum, code))
		}
		if codes == nil {
			want = append(want, fmt.Sprint(opnum))
		}
	}
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(seen)); !slices.Equal(got, want) {
		t.Errorf("the server has received\n%q\nwant\n%q", got, want)
	}

	report, err := compareWith(t.Context(), s.reader, clusd)
	must(t, err)
	if report.Differing() > 0 || !slices.Equal(report.notRead, []string{groupSets.noun}) {
		t.Errorf("with read access:\n%s", text(t, report))
	}
}

// maxCalls is the number that docs/guides/conformance.md states.
const maxCalls = 1500

// The site has all of Microsoft's types, so no server gets more calls, apart from repeated ones.
func TestCallsAreBounded(t *testing.T) {
	s := startSite(t)
	count := func() int {
		s.observed()
		s.shapes(t)
		requests, _ := s.observed()
		return len(requests)
	}
	small := count()
	c := connect(t, s.admin)
	for i := range 10 {
		name := fmt.Sprint("More ", i)
		must(t, c.CreateGroupSet(name))
		must(t, c.CreateGroup(name, groupTypeUnknown))
		must(t, c.CreateResource(name, name, "Generic Application"))
		must(t, c.CreateType(name, name, "more.dll", 5000, 60000))
	}
	if large := count(); large != small || small > maxCalls {
		t.Errorf("%d calls, and %d with more objects; want the same number, and at most %d", small, large, maxCalls)
	}
}
