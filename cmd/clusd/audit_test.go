//go:build system || long

package main

import (
	"regexp"
	"testing"

	"clusd/internal/testkit/testnode"
)

// clusd audit shows account changes, even those made while the node was down, and does not list
// them as refusals.
func TestAccountsAudited(t *testing.T) {
	t.Setenv("SUDO_USER", "carol")
	m := newMachine(t, "n1", testnode.Address(9))
	m.do("form", "--name", "c1", "--timing", "fast")
	user := func(args ...string) {
		t.Helper()
		if _, stderr, code := clusd(t, "secret\n", append(args, "--config", m.config)...); code != 0 {
			t.Fatalf("%q: %d\n%s", args, code, stderr)
		}
	}
	user("user", "add", "Ann")
	m.start("run")
	m.until(`N1: active`)
	user("user", "passwd", "ann")
	user("user", "rm", "ann")
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"audit", "--who", "carol"}, `^TIME .*\n` +
			`\S+ \S+ +carol +- +user rm +changed +user ann removed\n` +
			`\S+ \S+ +carol +- +user passwd +changed +password of user ann changed\n` +
			`\S+ \S+ +carol +- +user add +changed +user Ann added, with the groups S-1-5-32-544\n$`},
		{[]string{"audit", "--refused"}, `^TIME .*\n$`},
	} {
		if out := m.do(tt.args...); !regexp.MustCompile(tt.want).MatchString(out) {
			t.Errorf("%q prints\n%s", tt.args, out)
		}
	}
}
