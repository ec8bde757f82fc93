package rule

import "testing"

const storedRecord = `{"serial":9,"writer":1,"copies":[{"node":"a","standing":"lost","stamp":3,"unverified":true},` +
	`{"node":"b","standing":"current"}],"alone":true,"epoch":4,"unformatted":true}`

func TestDecodeRecord(t *testing.T) {
	for input, want := range map[string]string{
		"":                `{"serial":0,"writer":0,"copies":[{"node":""},{"node":""}]}`,
		storedRecord:      storedRecord,
		storedRecord[:20]: "error: decode the record",
		`{"serial":-1}`:   "error: decode the record",
	} {
		r, err := DecodeRecord(input)
		expect(t, input, r.Encode(), err, want)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add(storedRecord)
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := DecodeRecord(text); err == nil {
			if again, _ := DecodeRecord(r.Encode()); again != r {
				t.Errorf("%+v comes back as %+v", r, again)
			}
		}
	})
}
