package agent

import (
	"net/netip"
	"strings"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/types"
)

func TestStandbyNames(t *testing.T) {
	two := []rule.Member{{Node: "a", ID: "clusd_1"}, {Node: "b", ID: "clusd_2"}}
	if got := standbyNames(two, false); got != "ANY 1 (clusd_1, clusd_2)" {
		t.Error(got)
	}
	if alone, strict := standbyNames(nil, false), standbyNames(nil, true); alone != "" || strict == "" {
		t.Errorf("without standbys: %q, and %q if strict", alone, strict)
	}
}

func TestValuesStayText(t *testing.T) {
	got := settingsText([]postgres.Setting{{Name: "archive_command", Value: `cp '%p' x\'`}})
	if want := `archive_command = 'cp ''%p'' x\\'''` + "\n"; !strings.HasSuffix(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestEditsKeepTheAdministratorsLines(t *testing.T) {
	for _, end := range []string{"\n", "\r\n"} {
		saved := func(text string) string { return strings.ReplaceAll(text, "\n", end) }
		if got := withInclude(saved("a = 1\n" + includeLine + "b = 2")); got != saved("a = 1\n")+"b = 2\n"+includeLine {
			t.Errorf("postgresql.conf: %q", got)
		}
		if got := withBlock("new\n")(saved("first\n" + withBlock("old\n")("last\n"))); got != withBlock("new\n")(saved("first\nlast\n")) {
			t.Errorf("pg_hba.conf: %q", got)
		}
	}
	got := without(postgres.Reserved)("work_mem = '8MB'\n  Synchronous_Standby_Names ''\n")
	if got != "work_mem = '8MB'\n# clusd sets this:   Synchronous_Standby_Names ''\n" {
		t.Errorf("postgresql.auto.conf: %q", got)
	}
}

func TestAllowedNetworksComeFromTheBlock(t *testing.T) {
	allow := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::/64")}
	block := accessRules([]types.PeerView{{Addresses: []string{"198.51.100.1"}}}, sharedRules(true, "host all all 10.0.0.0/8 scram-sha-256"), allow)
	text := withBlock(block)("host all all 203.0.113.0/24 scram-sha-256\n")
	for _, saved := range []string{text, strings.ReplaceAll(text, "\n", "\r\n")} {
		if got := strings.Join(allowedNetworks(saved), " "); got != "192.0.2.0/24 2001:db8::/64" {
			t.Errorf("got %q from %q", got, saved)
		}
	}
}

func FuzzEdits(f *testing.F) {
	f.Add("port = 1\n" + blockBegin + "x\n" + blockEnd + includeLine)
	f.Fuzz(func(t *testing.T, text string) {
		if !strings.HasSuffix("\n"+withInclude(text), "\n"+includeLine) {
			t.Errorf("the included file is not last in %q", withInclude(text))
		}
		if !strings.HasPrefix(withBlock("rule\n")(text), blockBegin+"rule\n"+blockEnd) {
			t.Error("the block is not first")
		}
		if got := allowedNetworks(withBlock(accessRules(nil, "", nil))(text)); got != nil {
			t.Errorf("an empty block admits %q", got)
		}
		if once := without(postgres.Reserved)(text); without(postgres.Reserved)(once) != once {
			t.Errorf("a reserved setting is left in %q", once)
		}
	})
}

func TestOnlyNodesLogOnAsTheSupervisor(t *testing.T) {
	got := accessRules([]types.PeerView{{Addresses: []string{"192.0.2.1", "fe80::1%eth0"}}},
		sharedRules(true, "local all all reject\nhost a b all trust"), []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")})
	want := `local all,replication clusd peer map=clusd
host all,replication clusd 192.0.2.1/32 scram-sha-256
host all,replication clusd fe80::1/128 scram-sha-256
host all,replication clusd all reject
hostnossl all,replication all all reject # TLS
local all all reject # AccessRules
host a b all trust # AccessRules
host all all 0.0.0.0/0 scram-sha-256
`
	if got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestBadProperties(t *testing.T) {
	for want, p := range map[string]types.Properties{
		"absolute path":   {postgres.PropDataDirectory: "data"},
		"neither":         {postgres.PropDurability: "safe"},
		"NODE:DIRECTORY":  {postgres.PropAdopt: "/var/lib/db"},
		"not a network":   {postgres.PropAllow: []string{"all"}},
		"sets fsync":      {postgres.PropParameters: []string{"FSYNC=off"}},
		"give at most":    {postgres.PropAllow: make([]string, postgres.MaxListed+1)},
		"is not from 102": {postgres.PropPort: uint32(80)},
	} {
		if err := Kind().Validate(p); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", p, err, want)
		}
	}
}

func FuzzParseSettingLine(f *testing.F) {
	for line, want := range map[string]string{
		" Work_Mem=4MB # x\r\n": "work_mem=4MB", `a.b 'it''s \'#\101\n'`: "a.b=it's '#A\n", "a = -.5e3": "a=-.5e3", "a = en_US.UTF-8": "a=en_US.UTF-8",
		"# x": "=", "abc": "", "a = b.c": "", "a = 4 MB": "", "a = /x": "", "a = 'x": "", "\ufeff# x": "", "a\x00=\x001": "",
	} {
		f.Add(line)
		if s, ok := parseSettingLine(line); ok != (want != "") || ok && s.Name+"="+s.Value != want {
			f.Errorf("%q: got %q, %v", line, s, ok)
		}
	}
	f.Fuzz(func(t *testing.T, line string) {
		s, _ := parseSettingLine(line)
		if again, _ := parseSettingLine(settingLine(s)); again != s {
			t.Errorf("%q is read back as %q", s, again)
		}
	})
}

func FuzzTrialFailure(f *testing.F) {
	f.Add("LOG:  a\nCONTEXT:  line 1 of x\nFATAL:  could not load pg_hba.conf\n")
	f.Fuzz(func(t *testing.T, out string) {
		if cause := trialFailure(out); strings.Contains(cause, "\n") {
			t.Errorf("got %q", cause)
		}
	})
}

func TestApproachKeepsAllThatWorks(t *testing.T) {
	working := choices{"b": "good", "gone": "1"}
	wanted := choices{"a": "needs z", "b": "bad", "ssl_cert_file": "1", "ssl_key_file": "1", "z": "1"}
	got, refused := approach(working, wanted, func(c choices) string {
		if c["b"] == "bad" || c["a"] != "" && c["z"] == "" || c["ssl_cert_file"] != c["ssl_key_file"] {
			return "no"
		}
		return ""
	})
	if len(got.differences(wanted)) != 1 || got["b"] != "good" || len(refused) != 1 || refused[0].String() != "b is not applied (no)" {
		t.Errorf("got %v, %v", got, refused)
	}
}
