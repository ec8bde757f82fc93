package yamltext

import "testing"

func TestJSON(t *testing.T) {
	for text, want := range map[string]string{
		"\t{\n\t\"a\":\t\"b\\t\"\n}": "b\t",
		`{"a":"\/bin\\/\""}`:         `/bin\/"`,
		`{"a":"\u00fc\uD83D\ude00"}`: "ü😀",
		`{"a":"\\ud83d\\ude00"}`:     `\ud83d\ude00`,
		`{a: '\/'}`:                  `\/`,
	} {
		docs, err := Parse([]byte(text))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := docs[0].Fields[0].Value.Text; got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
