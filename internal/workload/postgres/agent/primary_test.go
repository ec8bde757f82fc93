package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/rule"
)

// With strict durability, a primary that is alone is shown as one whose commits wait.
func TestStrictPrimaryIsAloneOnlyWhileCommitsWait(t *testing.T) {
	s := &supervisor{config: &config{strict: true}, record: &rule.Record{}}
	if !s.alone() {
		t.Error("it is not alone before a standby is told")
	}
	s.replication.told = []rule.Member{newMember("b")}
	if s.alone() {
		t.Error("it is alone although a standby confirms its commits")
	}
	s.leader.deserted = true
	if !s.alone() {
		t.Error("it is not alone after its standby has gone")
	}
}

func TestWaitFlag(t *testing.T) {
	var f waitFlag
	first := &server{}
	for i, step := range []struct {
		server  *server
		names   string
		cleared bool
	}{
		{nil, "", false},
		{first, "", false},
		{first, "b", false},
		{first, "", true},
		{first, "b", true},
		{nil, "b", false},
		{&server{}, "", true},
	} {
		f.note(step.server, step.names)
		if f.cleared != step.cleared {
			t.Errorf("after step %d, cleared is %v", i, f.cleared)
		}
	}
}

func TestSlotList(t *testing.T) {
	const before = "failover slots: [a b], lost: [c]"
	for name, c := range map[string]struct {
		usable, invalid string
		promoted        bool
		want            string
	}{
		"all have survived":    {"a b", "", true, before},
		"one was dropped":      {"a", "", false, "failover slots: [a], lost: [c]"},
		"one is missing":       {"a", "", true, "failover slots: [a], lost: [b c]"},
		"one is invalid":       {"a", "b", false, "failover slots: [a], lost: [b c]"},
		"one is created again": {"a b c", "", false, "failover slots: [a b c], lost: []"},
	} {
		if got := parseSlotList(before).next(strings.Fields(c.usable), strings.Fields(c.invalid), c.promoted).String(); got != c.want {
			t.Errorf("%s: the list is %q, want %q", name, got, c.want)
		}
	}
}

func FuzzSlotList(f *testing.F) {
	f.Add("failover slots: [a b], lost: [c]")
	f.Add("failover slots: [a'], lost: []")
	f.Fuzz(func(t *testing.T, comment string) {
		text := parseSlotList(comment).String()
		if strings.ContainsAny(text, `'\`) || parseSlotList(text).String() != text {
			t.Errorf("%q becomes %q", comment, text)
		}
	})
}

func TestStampOfOwnFiles(t *testing.T) {
	d := pgdata.NewDirectory(t.TempDir(), nil)
	c := pgconf.Choices{pgconf.FromFiles + "ssl": "on", pgconf.FromFiles + "ssl_ca_file": "ca", pgconf.FromAlter + "ssl_crl_file": "crl", pgconf.FromParameters + "ssl_crl_dir": "lists"}
	succeed(t, os.Mkdir(filepath.Join(d.Path(), "lists"), 0o700))
	stamp := func() string { return tlsConfig{}.stampOwnFiles(d, c) }
	for _, name := range []string{"server.crt", "server.key", "ca", "crl", "lists/1.r0"} {
		for _, text := range []string{"old", "renewed"} {
			before := stamp()
			if stamp() != before {
				t.Error("the stamp changes by itself")
			}
			succeed(t, os.WriteFile(filepath.Join(d.Path(), name), []byte(text), 0o600))
			if stamp() == before {
				t.Errorf("the stamp ignores %s", name)
			}
		}
	}
}
