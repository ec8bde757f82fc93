package postgres

import (
	"path"
	"strings"
	"testing"
)

// refused reports whether an error is the refusal that a case expects. "" expects no error.
func refused(err error, want string) bool {
	return err == nil && want == "" || err != nil && want != "" && strings.Contains(err.Error(), want)
}

var adoptCases = []struct{ text, node, dir, refusal string }{
	{"NODE1:/var/lib/postgresql/15/main", "NODE1", "/var/lib/postgresql/15/main", ""},
	{"n:/srv//a:b/../c:d/", "n", "/srv/c:d", ""},
	{text: "/srv/db", refusal: "NODE:DIRECTORY"},
	{text: ":/srv/db", refusal: "NODE:DIRECTORY"},
	{text: "n:", refusal: "absolute"},
	{text: "n:srv/db", refusal: "absolute"},
	{text: "n:/", refusal: "root"},
	{text: "n:/srv/db/..", refusal: "root"},
	{text: "n:/srv/db~old", refusal: "~"},
	{text: "n:/srv/db~old/.", refusal: "~"},
	{text: "n:/srv/db~copy/base/..", refusal: "~"},
}

func TestParseAdopt(t *testing.T) {
	for _, c := range adoptCases {
		node, dir, err := ParseAdopt(c.text)
		if !refused(err, c.refusal) || err == nil && (node != c.node || dir != c.dir) {
			t.Errorf("%q: got %q, %q, %v", c.text, node, dir, err)
		}
	}
}

func FuzzParseAdopt(f *testing.F) {
	for _, c := range adoptCases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		node, dir, err := ParseAdopt(text)
		if err == nil && (node == "" || dir != path.Clean(dir) || CheckDirectory(dir) != nil) {
			t.Errorf("accepted %q, %q", node, dir)
		}
	})
}

var allowCases = map[string]string{
	"192.0.2.0/24": "192.0.2.0/24", " 192.0.2.100/24 ": "192.0.2.0/24", "192.0.2.7": "192.0.2.7/32",
	"2001:db8::1": "2001:db8::1/128", "2001:db8::1/32": "2001:db8::/32", "0.0.0.0/0": "0.0.0.0/0",
	"": "", "all": "", "192.0.2.0/33": "", "fe80::1%eth0": "", "192.0.2.0/24 trust": "",
}

func TestParseAllow(t *testing.T) {
	for text, want := range allowCases {
		if got, err := ParseAllow(text); (err != nil) != (want == "") || err == nil && got.String() != want {
			t.Errorf("%q: got %v, %v, want %q", text, got, err, want)
		}
	}
}

func FuzzParseAllow(f *testing.F) {
	for text := range allowCases {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		network, err := ParseAllow(text)
		if err != nil {
			return
		}
		if again, _ := ParseAllow(network.String()); again != network || strings.ContainsAny(network.String(), " \n%") {
			t.Errorf("%v is read back as %v", network, again)
		}
	})
}

var parameterCases = []struct{ text, name, value, refusal string }{
	{"work_mem=64MB", "work_mem", "64MB", ""},
	{" Work_Mem = '64 MB' ", "work_mem", "64 MB", ""},
	{"auto_explain.log_format=a=b", "auto_explain.log_format", "a=b", ""},
	{"a='it''s'", "a", "it's", ""},
	{"a='", "a", "'", ""},
	{"a=", "a", "", ""},
	{"synchronous_commit=Remote_Apply", "synchronous_commit", "Remote_Apply", ""},
	{"wal_level=logical", "wal_level", "logical", ""},
	{text: "work_mem", refusal: "NAME=VALUE"},
	{text: "=1", refusal: "NAME=VALUE"},
	{text: "a b=1", refusal: "NAME=VALUE"},
	{text: "a=1\nfsync=off", refusal: "line break"},
	{text: "a=\x00", refusal: "NUL"},
	{text: "FSYNC=off", refusal: "clusd sets fsync"},
	{text: "include=other.conf", refusal: "clusd sets include"},
	{text: "recovery_target_time=now", refusal: "clusd sets recovery_target_time"},
	{text: "synchronous_commit=remote_write", refusal: "lose commits"},
	{text: "synchronous_commit='local'", refusal: "lose commits"},
	{text: "wal_level=minimal", refusal: "could not follow"},
}

func TestParseParameter(t *testing.T) {
	for _, c := range parameterCases {
		got, err := ParseParameter(c.text)
		if !refused(err, c.refusal) || err == nil && got != (Setting{c.name, c.value}) {
			t.Errorf("%q: got %+v, %v", c.text, got, err)
		}
	}
}

func FuzzParseParameter(f *testing.F) {
	for _, c := range parameterCases {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseParameter(text)
		if err != nil {
			return
		}
		line := s.Name + " = '" + strings.ReplaceAll(s.Value, "'", "''") + "'"
		if again, _ := ParseParameter(line); again != s || Reserved(s.Name) || strings.ContainsAny(line, "\x00\r\n") {
			t.Errorf("accepted %+v, which is read back as %+v", s, again)
		}
	})
}
