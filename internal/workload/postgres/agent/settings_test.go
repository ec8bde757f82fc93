package agent

import (
	"net/netip"
	"strings"
	"testing"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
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

func TestAllowedNetworksComeFromTheBlock(t *testing.T) {
	allow := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::/64")}
	block := accessRules([]types.PeerView{{Addresses: []string{"198.51.100.1"}}}, sharedRules(true, "host all all 10.0.0.0/8 scram-sha-256"), allow)
	text := pgconf.WithBlock(block)("host all all 203.0.113.0/24 scram-sha-256\n")
	for _, saved := range []string{text, strings.ReplaceAll(text, "\n", "\r\n")} {
		if got := strings.Join(allowedNetworks(saved), " "); got != "192.0.2.0/24 2001:db8::/64" {
			t.Errorf("got %q from %q", got, saved)
		}
	}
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

func FuzzTrialFailure(f *testing.F) {
	f.Add("LOG:  a\nCONTEXT:  line 1 of x\nFATAL:  could not load pg_hba.conf\n")
	f.Fuzz(func(t *testing.T, out string) {
		if cause := trialFailure(out); strings.Contains(cause, "\n") {
			t.Errorf("got %q", cause)
		}
	})
}

func FuzzAllowedNetworks(f *testing.F) {
	f.Add(pgconf.WithBlock("host all all 10.0.0.0/8 scram-sha-256\n")(""))
	f.Fuzz(func(t *testing.T, text string) {
		if got := allowedNetworks(pgconf.WithBlock(accessRules(nil, "", nil))(text)); got != nil {
			t.Errorf("an empty block admits %q", got)
		}
	})
}
