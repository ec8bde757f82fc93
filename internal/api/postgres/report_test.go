package postgres

import (
	"reflect"
	"testing"
)

var reportCases = map[string]*Report{
	`{"state":"primary","alone":true,"strict":true}`:          {State: Primary, Alone: true, Strict: true},
	`{"state":"streaming","synchronous":true,"lagBytes":512}`: {State: Streaming, Synchronous: true, LagBytes: 512},
	`{"state":"of a later release","other":1}`:                {State: "of a later release"},

	``: nil, `null`: nil, `{}`: nil, `1000`: nil, `{"state":"primary"`: nil, `{"state":"primary","lagBytes":-1}`: nil,
}

func TestDecodeReport(t *testing.T) {
	for text, want := range reportCases {
		if got := DecodeReport(text); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}

func FuzzDecodeReport(f *testing.F) {
	for text := range reportCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r := DecodeReport(text); r != nil && !reflect.DeepEqual(DecodeReport(r.Encode()), r) {
			t.Errorf("%+v changes when it is encoded as %s", r, r.Encode())
		}
	})
}
