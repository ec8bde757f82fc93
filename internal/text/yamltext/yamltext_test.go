package yamltext

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"clusd/internal/text/usertext"
)

// compact formats a node on one line.
func compact(n *Node) string {
	var parts []string
	for _, item := range n.Items {
		parts = append(parts, compact(item))
	}
	for _, f := range n.Fields {
		parts = append(parts, f.Key+"="+compact(f.Value))
	}
	return map[Kind]string{Null: "NULL", Scalar: n.Text, List: "[" + strings.Join(parts, "|") + "]", Mapping: "{" + strings.Join(parts, "|") + "}"}[n.Kind]
}

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"[010, 1.10, 0x1F, .inf, NO, 1_000, 2001-01-01, !!str 1, 'null', ~]": "[010|1.10|0x1F|.inf|NO|1_000|2001-01-01|1|null|NULL]",

		"a: 1\n---\n# nothing\n---\n---\nb: 2\n---\n":     "{a=1} {b=2}",
		"%YAML 1.2\n# comment\n---\na: b\n":               "{a=b}",
		"a: \"b\r\n  c\"\r\nd: |\r\n  e\r\n  f\r\n":       "{a=b c|d=e\nf\n}",
		"a: b\tc\nd: C:\\temp\\new\n":                     "{a=b\tc|d=C:\\temp\\new}",
		"\xff\xfea\x00:\x00 \x00\xfc\x00":                 "{a=ü}",
		"- &r {a: 1, b: 2}\n- {<<: *r, b: 3}":             "[{a=1|b=2}|{b=3|a=1}]",
		"[&x {a: 1}, &y {a: 2, b: 2}, {<<: [*x, *y]}]":    "[{a=1}|{a=2|b=2}|{a=1|b=2}]",
		`{"<<": a, "b":"\/\u00fc"}`:                       "{<<=a|b=/ü}",
		"# only a comment":                                "",
		strings.Repeat("[", 32) + strings.Repeat("]", 32): strings.Repeat("[", 32) + strings.Repeat("]", 32),
	} {
		docs, err := Parse([]byte(text))
		var got []string
		for _, d := range docs {
			got = append(got, compact(d))
		}
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
		}
	}
}

func TestErrors(t *testing.T) {
	laughs := "a0: &a0 [x, x, x, x, x, x, x, x]\n"
	for i := 1; i < 12; i++ {
		laughs += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i, strings.Repeat(fmt.Sprintf("*a%d, ", i-1), 8))
	}
	for _, c := range []struct{ text, want string }{
		{"# 1\r\n# 2\r\n# 3\r\na: b\r\nc: d\r\ne: secret: f\r\n", "line 6: invalid YAML"},
		{"a: b\nc: *secret\n", "line 2: an alias refers to no anchor"},
		{"a:\n\tb: secret\n", "line 2: invalid YAML: the line is indented with a tab"},
		{"a:\u00a0secret\nb: c\n", "line 1: invalid YAML: replace the no-break space"},
		{"```yaml\na: secret\n```\n", "line 1: invalid YAML: remove the Markdown fence"},
		{"a: !secret\n", "line 1: tags are not supported"},
		{"a: !!binary secret\n", "line 1: tags are not supported"},
		{"a: &secret\n", "line 1: an anchor has no value"},
		{"a: \"C:\\secret\"\n", "line 1: invalid escape"},
		{"a: 'secret\u0085x'\n", "line 1: invalid control character"},
		{"a: 1\nb: secret\x1b\n", "line 2: invalid control character"},
		{"a: secret\xfc\n", "line 1: unsupported encoding"},
		{"secret: 1\nsecret: 2\n", "line 2: this key is already defined in line 1"},
		{"a: {{secret}}\n", "line 1: a key must be plain text"},
		{"<<: secret\n", "line 1: << takes a mapping"},
		{"a: &a [*a]\n", "line 1: "},
		{"a: " + strings.Repeat("[", 100_000), "line 1: lists and mappings are nested deeper than the limit of 32"},
		{strings.Repeat("- ", 100_000), "nested deeper"},
		{"[" + strings.Repeat("a,", MaxEntries) + "]", "than the limit of 1000000"},
		{laughs, "than the limit of 1000000"},
		{"[&a " + strings.Repeat("x", 1<<18) + strings.Repeat(", *a", 300) + "]", "beyond the limit of 64 MiB"},
	} {
		_, err := Parse([]byte(c.text))
		if e := (*usertext.Error)(nil); !errors.As(err, &e) || !strings.Contains(e.Error(), c.want) || strings.Contains(e.Error(), "secret") {
			t.Errorf("%.50q: got %v, want %q", c.text, err, c.want)
		}
	}
}

var awkward = []string{
	"", "? q", ".inf", "<<", "=", "~", "null", "Null", "y", "No", "010", "1:30", "2001-01-01", "1e3", "---", "...", "a: b", "a #b", "a:", " a", "a ",
	"a\tb", "a\r\nb", "\n", "a\u0085b", "a\u2028b", "a\x1b[2Jb", "a\x7f\u009b", "a\u202eb", "a\\\u202e", "\ufeffa", "a\ufeff", "a\x00", "😀", "a😀", `\\a\b`, "{a}", "*a", "ü'\"",
	strings.Repeat("long ", 100),
}

func checkRoundTrip(t *testing.T, s string) {
	t.Helper()
	out, err := Marshal(map[string][]string{s: {s}})
	if err != nil {
		t.Fatal(err)
	}
	if strings.ContainsFunc(string(out), func(r rune) bool { return r != '\n' && usertext.Unsafe(r) }) {
		t.Errorf("%q is not safe to print", out)
	}
	docs, err := Parse(out)
	if err != nil || len(docs) != 1 || compact(docs[0]) != "{"+s+"=["+s+"]}" {
		t.Errorf("%q is not read back from %q: %v", s, out, err)
	}
}

func FuzzMarshal(f *testing.F) {
	for _, s := range awkward {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		if utf8.ValidString(s) {
			checkRoundTrip(t, s)
		}
	})
}

func TestMarshal(t *testing.T) {
	out, err := Marshal(struct {
		Z []any  `json:"z"`
		A string `json:"a,omitempty"`
		B []int  `json:"b"`
	}{Z: []any{"192.0.2.1", "1", 1, 1.5, true, nil, map[string]string{"k": "/a b"}}, B: []int{}})
	if want := "z:\n- 192.0.2.1\n- \"1\"\n- 1\n- 1.5\n- true\n- null\n- k: /a b\nb: []\n"; err != nil || string(out) != want {
		t.Errorf("got %v\n%s", err, out)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("%YAML 1.2\n---\na: &x {b: [1, \"2\"]}\n? c\n: |\n  d\n<<: *x\n---\n- !!str e"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := Parse(data)
		if e := (*usertext.Error)(nil); err != nil && (!errors.As(err, &e) || e.Line < 1) {
			t.Errorf("error without a line: %v", err)
		}
	})
}

// BenchmarkParse shows that the cost per byte does not depend on the size.
func BenchmarkParse(b *testing.B) {
	for name, unit := range map[string]string{
		"keys": "k%d: v\n", "comments": "# %d\n\n", "documents": "--- {a: %d}\n", "anchors": "- &a%d b\n- *a%[1]d # c\n", "flow": "- [%d, {a: b}]\n",
	} {
		for _, n := range []int{10_000, 100_000} {
			var text []byte
			for i := range n {
				text = fmt.Appendf(text, unit, i)
			}
			b.Run(fmt.Sprint(name, n), func(b *testing.B) {
				b.SetBytes(int64(len(text)))
				for b.Loop() {
					if _, err := Parse(text); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
