package migration

import (
	"reflect"
	"strings"
	"testing"
)

func TestOrder(t *testing.T) {
	want := &Order{Step: Send, Kind: Live, Ticket: "1-2-3", Guest: []byte(`{"a":1}`)}
	input, err := want.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParseOrder(input); err != nil || !reflect.DeepEqual(got, want) || !IsOrder(input) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{
		`{"kind":"live","ticket":"1"}`,
		orderPrefix + `{"kind":"live","ticket":"../1"}`,
		orderPrefix + `{"kind":"none","ticket":"1"}`,
		orderPrefix + `{"kind":"live","ticket":"1"}` + strings.Repeat(" ", MaxOrder),
	} {
		if _, err := ParseOrder([]byte(bad)); err == nil {
			t.Errorf("accepted %.60q", bad)
		}
	}
}

func FuzzParseOrder(f *testing.F) {
	f.Add([]byte(orderPrefix + `{"step":"send","kind":"live","ticket":"1-2-3"}`))
	f.Fuzz(func(t *testing.T, input []byte) {
		if o, err := ParseOrder(input); err == nil && strings.ContainsAny(o.Ticket, "/.\x00") {
			t.Errorf("the ticket %q is no file name", o.Ticket)
		}
	})
}
