package main

import (
	"encoding/hex"
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/oiweiwei/gokrb5.fork/v9/test/testdata"

	"clusd/opnums/client"
)

// Scripts tell by the exit code what went wrong.
func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
	}{
		{nil, 0},
		{errors.New("?"), exitFailure},
		{client.Status(31), exitFailure},
		{usage("?"), exitUsage},
		{client.Status(5), exitRefused},
		{client.Status(5013), exitNotFound},
		{client.Status(2), exitNotFound},
		{&net.OpError{Err: errors.New("?")}, exitNoServer},
		{client.Status(notReady), exitNoServer},
		{fail(exitNotWell, "?"), exitNotWell},
		{fail(exitTimeout, "?"), exitTimeout},
	} {
		if code := exitCode(classify(t.Context(), c.err)); code != c.code {
			t.Errorf("%v: exit code %d, not %d", c.err, code, c.code)
		}
	}
}

// Who has no home directory, such as a service, says all in the environment.
func TestHomeless(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CONFIG_HOME", "")
	a := newApp()
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_HOST": "node1", "CLUSCTL_USER": clusterUser, "CLUSCTL_PASSWORD": "secret"}[name]
	}
	if cfg, err := a.config(t.Context()); err != nil || cfg.Password != "secret" {
		t.Errorf("%+v: %v", cfg, err)
	}
}

// What a file says is taken as it is written, also where YAML sees a number.
func TestAsWritten(t *testing.T) {
	m, err := readManifest(strings.NewReader(`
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
	if _, err = readManifest(strings.NewReader("groups: [{name: {a: b}}]"), "-"); exitCode(err) != exitUsage {
		t.Errorf("a name that is none: %v", err)
	}
}

// What export writes is what apply reads, whatever it is.
func TestManifestText(t *testing.T) {
	for _, text := range []string{
		"a\tb", "a:\tb", "\ta", "a\t", "a\t# b", "\"a\"\tb", "---", "...", "? a", "a: b", "a #b", "0022", "true", "~", "",
		"a\r\nb", "a\r", "\n", "a\n\tb\n", " a\n b", "a\u0085b", "\u00a0a", "a\x1b\tb", `\\a\b`, "{a}", "*a", "ü\t'",
	} {
		m := &manifest{Groups: []groupSpec{{Name: text + "x", PreferredOwners: []string{text, "b"}, Properties: map[string]string{"a": text, "b": "c"}}}}
		file, err := m.text()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := readManifest(strings.NewReader(file), "-"); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%q: %+v, %v\n%s", text, got, err, file)
		}
	}
}

// A file may hold several documents, as when others are joined.
func TestDocuments(t *testing.T) {
	const first, second = "groups: [{name: A, resources: [{name: a b, type: T}]}]\n", "groups: [{name: B, resources: [{name: ab, type: T}]}]\n"
	m, err := readManifest(strings.NewReader("# both\n"+first+"---\n"+second+"---\n"), "-")
	if err != nil || len(m.Groups) != 2 {
		t.Errorf("%+v: %v", m, err)
	}
	for _, none := range []string{"", "groups:\n", "groups: []\n---\n"} {
		if _, err := readManifest(strings.NewReader(none), "-"); exitCode(err) != exitUsage || !strings.Contains(err.Error(), "declares no groups") {
			t.Errorf("%q: %v", none, err)
		}
	}
	for second, want := range map[string]string{
		"groups: [{name: a}]":                                    `-: group "a" is there twice`,
		"groups: [{nam: a}]":                                     `unknown field "nam"`,
		"groups: [{name: B, state: on":                           `-: `,
		"groups: [{name: B, resources: [{name: A B, type: T}]}]": `-: resource "A B" is in group "A" and again in "B"`,
	} {
		if _, err := readManifest(strings.NewReader(first+"---\n"+second), "-"); exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, not %s", second, err, want)
		}
	}
}

// Blanks and parentheses of an expression mean nothing, but those of names do.
func TestBare(t *testing.T) {
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"[A] and ([B] or [C])", "([a]) AND([b] or[c])", true},
		{"[IP 1]", "[IP1]", false},
		{"[Disk (2)] and [A]", "[Disk 2] and [A]", false},
	} {
		if (bare(c.a) == bare(c.b)) != c.same {
			t.Errorf("%s and %s: %s and %s", c.a, c.b, bare(c.a), bare(c.b))
		}
	}
}

// A password is asked for once, however many connections there are.
func TestPasswordOnce(t *testing.T) {
	a := newApp()
	a.hosts, a.user, a.input = []string{"node1"}, clusterUser, strings.NewReader("typed\n")
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_PROFILE": filepath.Join(t.TempDir(), "none")}[name]
	}
	for range 2 {
		if cfg, err := a.config(t.Context()); err != nil || cfg.Password != "typed" {
			t.Errorf("password %q: %v", cfg.Password, err)
		}
	}
}

// Who logs on with tickets has no password, which login would write into the profile.
func TestTicketsOnly(t *testing.T) {
	const expired, valid = "5967044e", "7fffffff" // seconds since 1970
	cache, err := hex.DecodeString(strings.ReplaceAll(testdata.CCACHE_TEST, expired, valid))
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "tickets")
	if err := os.WriteFile(path, cache, 0o600); err != nil {
		t.Fatal(err)
	}
	a := newApp()
	a.hosts, a.kerberos = []string{"node1"}, true
	a.getenv = func(name string) string {
		return map[string]string{"CLUSCTL_PROFILE": path + ".none", "KRB5_CONFIG": path + ".none", "KRB5CCNAME": path, "CLUSCTL_PASSWORD": "secret"}[name]
	}
	if cfg, err := a.config(t.Context()); err != nil || cfg.Tickets == nil || cfg.Password != "" {
		t.Errorf("tickets %v, password %q: %v", cfg.Tickets, cfg.Password, err)
	}
}
