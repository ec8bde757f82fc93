//go:build system || long

package clients

import (
	"context"
	"encoding/json"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

// rawException describes cases of Samba's raw DCE/RPC suite that do not pass.
type rawException struct {
	cases   string // regular expression for the whole names
	count   int    // number of cases that it matches
	failure string // text in the traceback; empty if the cases are not run
	reason  string
}

// rawExceptions lists every case that does not pass. The suite was written against Windows. A
// listed case that passes or fails differently is an error, as is any other case that fails.
var rawExceptions = []rawException{
	{
		`no_auth_presentation_ctx_no_ndr64`, 1, "0 != 2",
		"clusd accepts both of two equal presentation contexts in one PDU, as [C706] allows; Windows rejects the second",
	},
	{
		`spnego_auth3`, 1, "2 != 3",
		"clusd lets a SPNEGO handshake end with an auth3, because some clients never send an alter_context",
	},
	{
		`.*_requests\d*`, 16, "in epmap_reconnect",
		"clusd has no netlogon interface; TestSambaRawFragments in msrpc runs these cases against a stub",
	},
	{`lsa_.*|assoc_group_(ok2|fail3)`, 12, "", "clusd serves no named pipes"},
}

// rawSuite runs cases of the suite against one node.
type rawSuite struct {
	t              *testing.T
	ntlm, kerberos []string // environments
}

// needsKerberos reports whether a case works only with Kerberos. All others use NTLM.
func needsKerberos(name string) bool {
	return strings.HasPrefix(name, "krb5_") || name == "spnego_multiple_auth_hdr_signing"
}

// driver runs testdata/rawprotocol.py and returns its standard output.
func (s *rawSuite) driver(env []string, cases ...string) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), 3*patience)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "/usr/bin/python3", append([]string{"testdata/rawprotocol.py"}, cases...)...)
	cmd.Env, cmd.Stderr = env, &stderr
	out, err := cmd.Output()
	if err != nil {
		s.t.Errorf("rawprotocol.py %s: %v\n%s", cases, err, &stderr)
	}
	return string(out)
}

// run divides the cases among processes, and stores the traceback of each case in failures. The
// traceback of a case that passed is empty.
func (s *rawSuite) run(cases []string, processes int, failures map[string]string) {
	parts := make([][]string, 1+processes) // the first part uses Kerberos
	for i, name := range cases {
		part := 1 + i%processes
		if needsKerberos(name) {
			part = 0
		}
		parts[part] = append(parts[part], name)
	}
	outputs := make([]string, len(parts))
	var wg sync.WaitGroup
	for i, part := range parts {
		env := s.ntlm
		if i == 0 {
			env = s.kerberos
		}
		if len(part) > 0 {
			wg.Go(func() { outputs[i] = s.driver(env, part...) })
		}
	}
	wg.Wait()
	for _, name := range cases {
		failures[name] = "no result"
	}
	for line := range strings.Lines(strings.Join(outputs, "")) {
		var result struct{ Name, Failure string }
		if err := json.Unmarshal([]byte(line), &result); err != nil {
			s.t.Fatalf("rawprotocol.py printed %q: %v", line, err)
		}
		failures[result.Name] = result.Failure
	}
}

// exceptionsOf returns the entry of rawExceptions for each case that has one.
func exceptionsOf(t *testing.T, cases []string) map[string]rawException {
	t.Helper()
	found := map[string]rawException{}
	for _, e := range rawExceptions {
		pattern, before := regexp.MustCompile("^("+e.cases+")$"), len(found)
		for _, name := range cases {
			if pattern.MatchString(name) {
				found[name] = e
			}
		}
		if n := len(found) - before; n != e.count {
			t.Errorf("%s matches %d cases, want %d", e.cases, n, e.count)
		}
	}
	return found
}

// TestSambaRawProtocol runs samba.tests.dcerpc.raw_protocol against port 135 of a node of its own,
// because the suite's failed logons would delay the logons of other tests.
func TestSambaRawProtocol(t *testing.T) {
	const (
		minPassed = 164
		processes = 8 // the cases mostly wait for timeouts
		// This case logs on 2,048 times. It runs before the failed logons, which delay later ones.
		manyLogons = "multiple_auth_limit"
	)
	node := startRawNode(t, 90)
	s := &rawSuite{t, node.suiteEnv(false), node.suiteEnv(true)}
	all := strings.Fields(s.driver(s.ntlm))
	exceptions, failures := exceptionsOf(t, all), map[string]string{}
	s.run([]string{manyLogons}, 1, failures)
	s.run(slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		e, listed := exceptions[name]
		return name == manyLogons || listed && e.failure == ""
	}), processes, failures)

	passed := 0
	for _, name := range all {
		got := failures[name]
		e, listed := exceptions[name]
		switch {
		case !listed && got == "":
			passed++
		case got == "" && e.failure != "":
			t.Errorf("%s passes, but is listed: %s", name, e.reason)
		case !listed || !strings.Contains(got, e.failure):
			t.Errorf("%s failed:\n%s", name, got)
		}
	}
	t.Logf("%d of %d cases passed", passed, len(all))
	if passed < minPassed {
		t.Errorf("want at least %d", minPassed)
	}
}
