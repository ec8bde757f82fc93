package main

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

// A password means the same whether it was written by hand or by login.
func TestProfilePasswords(t *testing.T) {
	a := newApp()
	path := filepath.Join(t.TempDir(), "clusctl.yaml")
	a.getenv = func(string) string { return path }
	for _, password := range []string{"007123", "1.10", "0x1F", "a\tb", ".inf", "null", "Yes", `a\b`} {
		want := &profile{Hosts: []string{"127.0.0.1"}, User: `CORP\admin`, Password: password}
		got, err := parseProfile([]byte("hosts: 127.0.0.1\r\nuser: CORP\\admin\r\npassword: " + password + "\r\n"))
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q by hand: got %+v, %v", password, got, err)
		}
		if _, err = a.saveProfile(want); err != nil {
			t.Fatal(err)
		}
		if got, err = a.loadProfile(); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q saved: got %+v, %v", password, got, err)
		}
	}
}

func TestProfileErrorsQuoteNothing(t *testing.T) {
	for _, line := range []string{
		"password:secret", "password secret: x", "password: *secret", "password: !secret", "password: &secret x", "password: [secret]",
		"password: {secret}", "password: \"secret", "password: secret\xfc", "kerberos: secret", "---\npassword: secret",
	} {
		_, err := parseProfile([]byte("user: admin\n" + line + "\n"))
		if err == nil || !strings.HasPrefix(err.Error(), "line ") || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v", line, err)
		}
	}
}

func FuzzProfile(f *testing.F) {
	f.Add([]byte("hosts: [a, b]\nkerberos: no\nuser: u\npassword: p\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if p, err := parseProfile(data); err == nil && p == nil {
			t.Error("neither a profile nor an error")
		}
	})
}

// PowerShell pipes a password with a byte order mark, and saves it in UTF-16.
func TestPasswordEncodings(t *testing.T) {
	for input, want := range map[string]string{"\ufeffü\r\n": "ü", "\xff\xfe\xfc\x00\r\x00\n\x00": "ü", "\xfc\n": ""} {
		a := newApp()
		a.input = strings.NewReader(input)
		if got, err := a.askPassword(t.Context(), "admin"); got != want || (err == nil) != (want != "") {
			t.Errorf("%q: got %q, %v", input, got, err)
		}
	}
}

func TestNamesAreEscaped(t *testing.T) {
	s := &server{answers: []any{
		wire.CreateGroupEnumOut{List: &wire.GroupEnumList{Count: 1, Entries: []wire.GroupEnumEntry{{Name: "a\x1b[2J\n\u202e\u009bb", ID: "1"}}}},
		wire.CreateEnumOut{Enum: &wire.EnumList{Count: 2, Entries: []wire.EnumEntry{{Name: "a\x1b[2J"}, {Name: "ab"}}}},
	}}
	host := s.start(t)
	for format, want := range map[string]string{
		"table": "a�[2J���b ", "wide": "a�[2J���b ", "name": "a�[2J���b\n", "json": `"a\u001b[2J\n\u202e\u009bb"`, "yaml": `"a\e[2J\n\u202e\x9Bb"`,
	} {
		out, err := clusctl(t, host, "group", "list", "-o", format)
		if err != nil || !strings.Contains(out, want) || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && usertext.Unsafe(r) }) {
			t.Errorf("%s: got %q, %v", format, out, err)
		}
	}
	if got := newApp().namesLike(t.Context(), client.Groups, "a"); !reflect.DeepEqual(got, []string{"ab"}) {
		t.Errorf("completions: %q", got)
	}
}

func TestRegFileType(t *testing.T) {
	_, err := readRegFile(strings.NewReader("REGEDIT4\r\n\r\n[HKEY_LOCAL_MACHINE\\Cluster\\T]\r\n\"n\"=hex(0):\r\n"), "-", checkStorable)
	if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), `-:4: value "n": a cluster registry cannot store type hex(0)`) {
		t.Errorf("got %v", err)
	}
}
