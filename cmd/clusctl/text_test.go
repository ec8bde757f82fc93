package main

import (
	"reflect"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/usertext"
	"clusd/opnums/client"
	"clusd/opnums/wire"
)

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
		"table": "a�[2J; ��b ", "wide": "a�[2J; ��b ", "name": "a�[2J; ��b\n", "json": `"a\u001b[2J\n\u202e\u009bb"`, "yaml": `"a\e[2J\n\u202e\x9Bb"`,
	} {
		out, err := clusctl(t, host, "group", "list", "-o", format)
		if err != nil || !strings.Contains(out, want) || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && usertext.Unsafe(r) }) {
			t.Errorf("%s: got %q, %v", format, out, err)
		}
	}
	login(t, host)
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
