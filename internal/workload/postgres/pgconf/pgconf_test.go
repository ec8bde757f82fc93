package pgconf

import (
	"strings"
	"testing"

	"clusd/internal/api/postgres"
)

func TestValuesStayText(t *testing.T) {
	got := Text([]postgres.Setting{{Name: "archive_command", Value: `cp '%p' x\'`}})
	if want := `archive_command = 'cp ''%p'' x\\'''` + "\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestEditsKeepTheAdministratorsLines(t *testing.T) {
	for _, end := range []string{"\n", "\r\n"} {
		saved := func(text string) string { return strings.ReplaceAll(text, "\n", end) }
		if got := WithInclude(saved("a = 1\n" + includeLine + "b = 2")); got != saved("a = 1\n")+"b = 2\n"+includeLine {
			t.Errorf("postgresql.conf: %q", got)
		}
		if got := WithBlock("new\n")(saved("first\n" + WithBlock("old\n")("last\n"))); got != WithBlock("new\n")(saved("first\nlast\n")) {
			t.Errorf("pg_hba.conf: %q", got)
		}
	}
	got := Without(postgres.Reserved)("work_mem = '8MB'\n  Synchronous_Standby_Names ''\n")
	if got != "work_mem = '8MB'\n# clusd sets this:   Synchronous_Standby_Names ''\n" {
		t.Errorf("postgresql.auto.conf: %q", got)
	}
}

func FuzzEdits(f *testing.F) {
	f.Add("port = 1\n" + blockBegin + "x\n" + blockEnd + includeLine)
	f.Fuzz(func(t *testing.T, text string) {
		if !strings.HasSuffix("\n"+WithInclude(text), "\n"+includeLine) {
			t.Errorf("the included file is not last in %q", WithInclude(text))
		}
		if !strings.HasPrefix(WithBlock("rule\n")(text), blockBegin+"rule\n"+blockEnd) {
			t.Error("the block is not first")
		}
		if once := Without(postgres.Reserved)(text); Without(postgres.Reserved)(once) != once {
			t.Errorf("a reserved setting is left in %q", once)
		}
	})
}

func FuzzParseSettingLine(f *testing.F) {
	for line, want := range map[string]string{
		" Work_Mem=4MB # x\r\n": "work_mem=4MB", `a.b 'it''s \'#\101\n'`: "a.b=it's '#A\n", "a = -.5e3": "a=-.5e3", "a = en_US.UTF-8": "a=en_US.UTF-8",
		"# x": "=", "abc": "", "a = b.c": "", "a = 4 MB": "", "a = /x": "", "a = 'x": "", "\ufeff# x": "", "a\x00=\x001": "",
	} {
		f.Add(line)
		if s, ok := ParseLine(line); ok != (want != "") || ok && s.Name+"="+s.Value != want {
			f.Errorf("%q: got %q, %v", line, s, ok)
		}
	}
	f.Fuzz(func(t *testing.T, line string) {
		s, _ := ParseLine(line)
		if again, _ := ParseLine(Line(s)); again != s {
			t.Errorf("%q is read back as %q", s, again)
		}
	})
}

func TestApproachKeepsAllThatWorks(t *testing.T) {
	working := Choices{"b": "good", "gone": "1"}
	wanted := Choices{"a": "needs z", "b": "bad", "ssl_cert_file": "1", "ssl_key_file": "1", "z": "1"}
	got, refused := Approach(working, wanted, func(c Choices) string {
		if c["b"] == "bad" || c["a"] != "" && c["z"] == "" || c["ssl_cert_file"] != c["ssl_key_file"] {
			return "no"
		}
		return ""
	})
	if len(got.Differences(wanted)) != 1 || got["b"] != "good" || len(refused) != 1 || refused[0].String() != "b is not applied (no)" {
		t.Errorf("got %v, %v", got, refused)
	}
}
