package manifest

import (
	"maps"
	"reflect"
	"strings"
	"testing"

	"clusd/cmd/clusctl/internal/exit"
)

// Windows editors write a byte order mark.
func TestManifestOfWindows(t *testing.T) {
	if m, err := parse([]byte("\ufeffgroups:\r\n- name: Shop\r\n")); err != nil || len(m.Groups) != 1 || m.Groups[0].Name != "Shop" {
		t.Errorf("got %+v, %v", m, err)
	}
}

// Scalars are kept as written, even if YAML would parse them as numbers.
func TestAsWritten(t *testing.T) {
	m, err := Read(strings.NewReader(`
groups:
  - name: 0755 # a comment
    properties: {umask: 0022, version: 3.10, mask: 0x10, many: 1_000, on: True, text: "1.0 ", none: , plain: a b}
`), "-")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"umask": "0022", "version": "3.10", "mask": "0x10", "many": "1_000", "on": "True", "text": "1.0 ", "none": "", "plain": "a b"}
	if g := m.Groups[0]; g.Name != "0755" || !maps.Equal(g.Properties, want) {
		t.Errorf("group %q with %q", g.Name, g.Properties)
	}
	if _, err = Read(strings.NewReader("groups: [{name: {a: b}}]"), "-"); exit.Code(err) != exit.Usage {
		t.Errorf("a name that is none: %v", err)
	}
}

// Read returns exactly what Text wrote.
func TestManifestText(t *testing.T) {
	for _, text := range []string{
		"a\tb", "a:\tb", "\ta", "a\t", "a\t# b", "\"a\"\tb", "---", "...", "? a", "a: b", "a #b", "0022", "true", "~", "",
		"a\r\nb", "a\r", "\n", "a\n\tb\n", " a\n b", "a\u0085b", "\u00a0a", "a\x1b\tb", `\\a\b`, "{a}", "*a", "ü\t'",
	} {
		m := &Manifest{Groups: []groupSpec{{Name: text + "x", PreferredOwners: []string{text, "b"}, Properties: map[string]string{"a": text, "b": "c"}}}}
		file, err := m.Text()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := Read(strings.NewReader(file), "-"); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%q: %+v, %v\n%s", text, got, err, file)
		}
	}
}

// A file may hold several documents, for example after concatenation.
func TestDocuments(t *testing.T) {
	const first, second = "groups: [{name: A, resources: [{name: a b, type: T}]}]\n", "groups: [{name: B, resources: [{name: ab, type: T}]}]\n"
	m, err := Read(strings.NewReader("# both\n"+first+"---\n"+second+"---\n"), "-")
	if err != nil || len(m.Groups) != 2 {
		t.Errorf("%+v: %v", m, err)
	}
	for _, none := range []string{"", "groups:\n", "groups: []\n---\n"} {
		if _, err := Read(strings.NewReader(none), "-"); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), "declares no groups") {
			t.Errorf("%q: %v", none, err)
		}
	}
	for second, want := range map[string]string{
		"groups: [{name: a}]":                                    `-: group "a" is declared twice`,
		"groups: [{nam: a}]":                                     `unknown field "nam"`,
		"groups: [{name: B, state: on":                           `-: `,
		"groups: [{name: B, resources: [{name: A B, type: T}]}]": `-: resource "A B" is in group "A" and again in "B"`,
	} {
		if _, err := Read(strings.NewReader(first+"---\n"+second), "-"); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, not %s", second, err, want)
		}
	}
}

// Spaces and parentheses are ignored in an expression, but not in a name.
func TestNormalize(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"[A] and ([B] or [C])", "([a]) AND([b] or[c])", true},
		{"[IP 1]", "[IP1]", false},
		{"[Disk (2)] and [A]", "[Disk 2] and [A]", false},
	} {
		if (normalize(c.a) == normalize(c.b)) != c.same {
			t.Errorf("%s and %s: %s and %s", c.a, c.b, normalize(c.a), normalize(c.b))
		}
	}
}
