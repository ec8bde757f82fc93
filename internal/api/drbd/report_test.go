package drbd

import "testing"

func TestDecodeReport(t *testing.T) {
	for _, c := range []struct {
		text, summary string
		usable        bool
	}{
		{`{"state":"primary","connected":true}`, "primary", true},
		{`{"state":"current"}`, "current, not connected", true},
		{`{"state":"resyncing","percent":40}`, "resyncing, 40% done, unusable until the end", false},
		{`{"state":"broken","detail":"its disk has failed"}`, "broken: its disk has failed", false},
		{`{"state":"of a later release","more":1}`, "of a later release", false},
	} {
		if r := DecodeReport(c.text); r == nil || r.Summary() != c.summary || r.Usable() != c.usable {
			t.Errorf("%s gives %+v", c.text, r)
		}
	}
	for _, text := range []string{"", "null", "{}", `{"state":"primary","percent":"x"}`} {
		if r := DecodeReport(text); r != nil || r.Usable() {
			t.Errorf("%s gives %+v", text, r)
		}
	}
}

func FuzzDecodeReport(f *testing.F) {
	f.Add(`{"state":"resyncing","device":"/dev/sda","percent":40,"remainingBytes":7}`)
	f.Fuzz(func(t *testing.T, text string) {
		if r := DecodeReport(text); r != nil {
			if again := DecodeReport(r.Encode()); again == nil || again.Encode() != r.Encode() || r.Summary() == "" {
				t.Errorf("%+v comes back as %+v", r, again)
			}
		}
	})
}
