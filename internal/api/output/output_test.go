package output

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestEscape(t *testing.T) {
	for text, want := range map[string]string{
		"plain\tBüro \\ \ufffd": "plain\tBüro \\ \ufffd",
		"\x1b[31mred\r\n":       `\x1b[31mred\x0d\x0a`,
		"B\xfcro\x7f":           `B\xfcro\x7f`,
		"a\u202eb\u009b\u2028":  `a\u202eb\u009b\u2028`,
	} {
		if got := Escape(text); got != want {
			t.Errorf("Escape(%q) = %q, want %q", text, got, want)
		}
	}
}

func TestQuote(t *testing.T) {
	for _, c := range []struct {
		cause string
		lines []string
		want  string
	}{
		{"failed", nil, "failed"},
		{"online: no such file", []string{"no such file"}, "online: no such file"},
		{"failed", []string{`a "b"`, "\x1b[m"}, `failed; last output: "a \"b\"", "\x1b[m"`},
		{"failed", strings.Fields("1 2 3 4 5 6 7"), `failed; last output: "3", "4", "5", "6", "7"`},
	} {
		if got := Quote(c.cause, c.lines); got != c.want {
			t.Errorf("Quote(%q, %q) = %q, want %q", c.cause, c.lines, got, c.want)
		}
	}
}

func TestSplit(t *testing.T) {
	for _, c := range []struct {
		text, cause string
		lines       []string
	}{
		{"failed", "failed", nil},
		{"failed; last output: none", "failed; last output: none", nil},
		{`app failed (status 3; last output: "a", "\x1b"), so it moves`, "app failed (status 3), so it moves", []string{"a", `\x1b`}},
		{`failed; last output: "a", "cut of`, `failed, "cut of`, []string{"a"}},
	} {
		if cause, lines := Split(c.text); cause != c.cause || !slices.Equal(lines, c.lines) {
			t.Errorf("Split(%q) = %q, %q, want %q, %q", c.text, cause, lines, c.cause, c.lines)
		}
	}
}

func FuzzQuote(f *testing.F) {
	f.Add("failed", "a", "b")
	f.Add(strings.Repeat("ü", 900), strings.Repeat("\x00", 5000), strings.Repeat("\xff", 300))
	f.Add(`x; last output: "y"`, `", "`, "\u202e")
	f.Fuzz(func(t *testing.T, cause, first, last string) {
		escaped := Escape(last)
		if !utf8.ValidString(escaped) || strings.ContainsFunc(escaped, isUnsafe) || Escape(escaped) != escaped {
			t.Fatalf("Escape(%q) = %q", last, escaped)
		}
		Split(cause)
		reason := Quote(cause, []string{first, last})
		if reason == cause || strings.Contains(cause, quoteStart) {
			return
		}
		if len(reason) > maxReason {
			t.Fatalf("a reason of %d bytes", len(reason))
		}
		_, lines := Split(reason)
		if len(lines) == 0 || len(last) <= maxLineBytes/4 && lines[len(lines)-1] != escaped {
			t.Fatalf("Split(%q) = %q, want %q at the end", reason, lines, escaped)
		}
	})
}
