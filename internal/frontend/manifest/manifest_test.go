package manifest

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"clusd/internal/api/bulk"
	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
)

func parse(text string) (*Manifest, error) { return Read(strings.NewReader(text), "-") }

// canonical returns a file as Text writes it.
func canonical(t *testing.T, text string) string {
	t.Helper()
	m, err := parse(text)
	if err == nil {
		text, err = m.Text()
	}
	if err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return text
}

// inResource returns a manifest whose only resource has the given additional fields.
func inResource(fields string) string {
	return "groups: [{name: A, state: online, resources: [{name: a, type: T, " + fields + "}]}]"
}

func TestEquivalentFiles(t *testing.T) {
	const a, ab = "groups: [{name: A}]", "groups: [{name: A}, {name: B}]"
	for _, c := range [][2]string{
		{"\ufeffgroups:\r\n- name: A\r\n", a},
		{"\xff\xfe" + strings.Join(strings.Split(a+"\n", ""), "\x00") + "\x00", a},
		{"%YAML 1.2\n---\n" + a, a},
		{a + "\n---\n# nothing\n---\ngroups: [{name: B}]", ab},
		{"---\n---\n" + ab + "\n---\ngroups: []\n", ab},
		{"groups: [&g {name: A, state: Online}, {<<: *g, name: B}]", "groups: [{name: A, state: online}, {name: B, state: online}]"},
		{"groups: [{name: A, preferredOwners: N1, state: }]", "groups: [{name: A, preferredOwners: [N1]}]"},
		{"groups: [{name: 0755, properties: {a: 0022, b: 3.10, c: True, d: }}]", `groups: [{name: "0755", properties: {a: "0022", b: "3.10", c: "True", d: ""}}]`},
		{inResource("properties: {a: \"b\r\n  c\"}"), inResource("properties: {a: b c}")},
		{inResource("state: ONLINE"), inResource("")},
		{inResource("dependsOn: [b]"), inResource(`dependsOn: "[b]"`)},
		{inResource("dependsOn: b"), inResource(`dependsOn: "[b]"`)},
		{inResource("dependsOn: []"), inResource(`dependsOn: ""`)},
		{inResource("dependsOn: [b, [c, d]]"), inResource(`dependsOn: "[b] and ([c] or [d])"`)},
	} {
		if got, want := canonical(t, c[0]), canonical(t, c[1]); got != want {
			t.Errorf("%q is read as\n%swant\n%s", c[0], got, want)
		}
	}
	if got := canonical(t, "groups: []"); got != "groups: []\n" {
		t.Errorf("the export of an empty cluster is read as %q", got)
	}
}

func TestErrors(t *testing.T) {
	for text, want := range map[string]string{
		"":                                  "-: it declares no groups",
		"groups:\n":                         "-: it declares no groups",
		"- name: A":                         "-:1: the file must be a mapping with the keys groups, groupSets",
		"groups: {name: A}":                 "-:1: groups takes a list",
		"groups:\n- name: B\xfcro":          "-:2: unsupported encoding",
		"#\r\n#\r\ngroups:\r\n- nam: a\r\n": `-:4: unknown field "nam" of a group; allowed: name, type, properties, preferredOwners,`,
		"groups: [{name: {a: b}}]":          "-:1: name takes one value",
		"groups: [{name: ' '}]":             "-:1: a group has no name",
		`groups: [{name: "Web\0copy"}]`:     `-:1: group "Web\x00copy": the name contains the character NUL`,
		"groupSets: [{name: " + strings.Repeat("x", 300) + "}]": `"...: the name has 300 characters`,
		"groups: [{name: A, type: vm}]":                         `type "vm": allowed: a number`,
		"groups:\n- name: A\n- name: a":                         `-:3: group "a": it is already declared at -:2`,
		inResource("possibleOwners: []"):                        `resource "a": possibleOwners is empty`,
		inResource("properties: {a: {b: c}}"):                   `property "a" takes a value or a list`,
		inResource("state: up, colour: red"):                    "state \"up\": allowed: online, offline\n-:1: unknown field \"colour\"",
		"groups: [" + strings.Repeat("a,", 25):                  "-:1: invalid YAML",

		"groups: [" + strings.Repeat("a,", 25) + "]":                             "\nand 5 more",
		"groups: [{name: A, resources: [{name: a, type: T, state: offline}]}]":   "state: offline needs state: online in its group",
		"groupSets: [{name: S, groups: [A]}, {name: T, groups: [a]}]":            `group set "T": group "a" is already in group set "S"`,
		"groups: []\n#" + strings.Repeat(" ", maxFileBytes):                      "larger than the limit of 16 MiB",
		"groups: " + strings.Repeat("[", 100_000) + strings.Repeat("]", 100_000): "nested deeper than the limit of 32",
	} {
		if _, err := parse(text); exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80q: got %v, want %q", text, err, want)
		}
	}
}

func TestSeveralFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.yaml")
	if err := os.WriteFile(path, []byte("groups: [{name: A}]"), 0o600); err != nil {
		t.Fatal(err)
	}
	if m, err := Read(strings.NewReader("groups: [{name: B}]"), path, "-"); err != nil || len(m.Groups) != 2 {
		t.Errorf("got %+v, %v", m, err)
	}
	if _, err := Read(strings.NewReader("\ngroups: [{name: A}]"), path, "-"); err == nil || !strings.Contains(err.Error(), "-:2: group \"A\": it is already declared at "+path+":1") {
		t.Errorf("got %v", err)
	}
}

// Whatever Read accepts is written by Text so that it reads the same.
func FuzzRead(f *testing.F) {
	f.Add(inResource(`properties: {a: [b, "c\e"], "? d": .inf}, dependsOn: [b, [c, d]], checkpoints: /a, state: offline`) + "\ngroupSets: [{name: S, groups: A}]")
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := ParseRequest([]byte(text)); err != nil {
			return
		}
		if once := canonical(t, text); canonical(t, once) != once {
			t.Errorf("%q changes when it is read again", once)
		}
	})
}

func TestSortProvidersFirst(t *testing.T) {
	needs := map[string][]string{"a": {"b", "c"}, "b": {"c"}}
	sort := func() sorted {
		return sortProvidersFirst([]string{"a", "b"}, func(name string) []string { return needs[name] })
	}
	if got := sort(); !reflect.DeepEqual(got, sorted{names: []string{"c", "b", "a"}, depth: 2}) {
		t.Errorf("got %+v", got)
	}
	needs["c"] = []string{"b"}
	if got := sort().cycle; !reflect.DeepEqual(got, []string{"b", "c", "b"}) {
		t.Errorf("got the cycle %q", got)
	}
}

func TestObserve(t *testing.T) {
	const groupOnline, groupOffline, groupFailed, groupPartial, groupPending = 0, 1, 2, 3, 4
	const isOnline, isOffline, isFailed = 2, 3, 4
	const undecided, reached, failed = health.Pending, health.Reached, health.Failed
	for _, c := range []struct {
		group, b      string // declared states
		state, stateB uint32
		want          health.Result
	}{
		{online, "", groupOnline, isOnline, reached},
		{online, "", groupPending, isFailed, undecided},
		{online, "", groupPartial, isOffline, undecided},
		{online, "", groupPartial, isFailed, failed},
		{online, "", groupFailed, isFailed, failed},
		{online, "", groupOnline, isOffline, reached}, // an alternative for another subnet
		{online, offline, groupPartial, isOffline, reached},
		{online, offline, groupOnline, isOnline, undecided},
		{offline, "", groupOffline, isOffline, reached},
		{offline, "", groupOnline, isOnline, undecided},
	} {
		want := &groupSpec{State: c.group, Resources: []*resourceSpec{{object: object{Name: "b"}, State: c.b}}}
		if got := observe(want, &bulk.Group{State: c.state, Resources: []bulk.Resource{{Name: "B", State: c.stateB}}}); got.final() != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
