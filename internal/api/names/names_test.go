package names

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"
)

func encode(text string) (data []byte) {
	for _, unit := range utf16.Encode([]rune(text + "\x00")) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return data
}

func TestRefusalsSayWhatIsWrong(t *testing.T) {
	t.Parallel()
	host := func(name string) error { return CheckHost(name, MaxHost) }
	for _, c := range []struct {
		check      func(string) error
		name, want string // want is empty for a valid name
	}{
		{Check, "Cluster Disk 1", ""},
		{Check, "SQL Server (MSSQLSERVER)", ""},
		{Check, `File Server (\\FS1)`, ""},
		{Check, "IP Address 2001:db8::1", ""},
		{Check, ` a/b:*?"<>|[]% `, ""},
		{Check, "Büro 日本語 👩\u200d💻", ""},
		{Check, strings.Repeat("ä", Max), ""},
		{Check, strings.Repeat("ä", Max+1), "has 256 characters: shorten it to 255"},
		{Check, strings.Repeat("𝄞", 128), "has 256 characters"},
		{Check, "", "blank"},
		{Check, " \t\r\n\u00a0\u200b", "blank"},
		{Check, "\x00x", "NUL"},
		{Check, "Web\x00", "NUL"},
		{Check, "Web\r", "line break"},
		{Check, "a\tb", "tab"},
		{Check, "a\x1b[2J", "U+001B"},
		{Check, "a\u009b", "U+009B"},
		{Check, "a\u202e", "U+202E"},
		{Check, "a\u2028b", "U+2028"},
		{Check, "a\uffff", "U+FFFF"},
		{Check, "B\xfcro", "not valid Unicode"},
		{Check, "a\xed\xa0\x80", "not valid Unicode"},
		{CheckKey, "ocf:heartbeat:IPaddr2", ""},
		{CheckKey, `a\b`, "backslash"},
		{CheckKey, "a\n", "line break"},
		{CheckTopology, "Rack 1", ""},
		{CheckTopology, "Rack ", "ends with a space"},
		{CheckTopology, `a\b`, "backslash"},
		{CheckClone, "pg_15.a-b", ""},
		{CheckClone, "", "this one is blank"},
		{CheckClone, "a b", "this one contains a space"},
		{CheckClone, "-a", `this one starts with "-"`},
		{CheckClone, strings.Repeat("a", MaxClone+1), "this one has 65 characters"},
		{host, "web-1", ""},
		{host, "", "blank"},
		{host, "münchen", `contains "ü"`},
		{host, "web-", "hyphen"},
		{host, "2026", "number"},
		{host, strings.Repeat("a", MaxHost+1), "shorten it to 63"},
	} {
		err := c.check(c.name)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", Quote(c.name), err, c.want)
		}
	}
}

func TestShown(t *testing.T) {
	t.Parallel()
	for stored, want := range map[string]string{
		"":                           "",
		"Web 𝄞":                      "Web 𝄞",
		"Web\x00\x00":                "Web",
		"\x00":                       "unnamed (7)",
		"\x00x":                      "_x (7)",
		"Web\x00copy":                "Web_copy (7)",
		"a\r\nb\x1b[2J":              "a__b_[2J (7)",
		strings.Repeat("x", 500_000): strings.Repeat("x", keptLength) + "... (7)",
	} {
		if got := Shown(encode(stored), "7"); got != want {
			t.Errorf("%s is shown as %s, want %q", Quote(stored), Quote(got), want)
		}
	}
	if got := Shown([]byte{'a', 0, 0, 0xd8, 0, 0}, "7"); got != "a_ (7)" {
		t.Errorf("half of a surrogate pair is shown as %q", got)
	}
}

// Whatever is stored, the shown name is valid, and each narrower rule is within the general one.
func FuzzShown(f *testing.F) {
	f.Add(encode("Web\x00copy"), "id")
	f.Add(encode(strings.Repeat("𝄞", 200)), strings.Repeat("𝄞", 100)+"\n")
	f.Add([]byte{0, 0xd8, 'a'}, "")
	f.Fuzz(func(t *testing.T, data []byte, id string) {
		if shown := Shown(data, id); shown != "" && Check(shown) != nil {
			t.Errorf("%q is shown, but %v", shown, Check(shown))
		}
		if Check(id) != nil && (CheckTopology(id) == nil || CheckClone(id) == nil || CheckHost(id, MaxHost) == nil) {
			t.Errorf("a narrower rule accepts %q", id)
		}
	})
}
