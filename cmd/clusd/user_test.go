//go:build system || long

package main

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"clusd/cmd/clusd/internal/exit"
	"clusd/internal/testkit/testnode"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// user runs a user command with a password on standard input. It checks the exit code and that the
// output, followed by standard error, matches want.
func (m *machine) user(password string, code int, want string, args ...string) {
	m.t.Helper()
	out, stderr, got := clusd(m.t, password+"\n", append([]string{"user", "--config", m.config}, args...)...)
	if got != code || !regexp.MustCompile(want).MatchString(out+stderr) {
		m.t.Fatalf("user %q: exit code %d, want %d and %q in\n%s%s", args, got, code, want, out, stderr)
	}
}

// logOn connects to the node. It returns a function that makes a call on that connection.
func (m *machine) logOn(user, password string) (call func() error) {
	m.t.Helper()
	var port []string
	for port == nil {
		m.until(`N\d: `)
		port = regexp.MustCompile(`endpoint_mapper_port\D+(\d+)`).FindStringSubmatch(testnode.ReadFile(m.t, m.logFile()))
	}
	c, err := client.Dial(m.t.Context(), client.Config{Nodes: []string{m.address + ":" + port[1]}, User: user, Password: password})
	return func() error {
		if err != nil {
			return err
		}
		_, _, failed := c.ClusterName()
		return failed
	}
}

// An account is added, changed and removed once for all nodes. The accounts of users.json can be
// moved in, and a node without quorum still lets administrators log on.
func TestClusterAccounts(t *testing.T) {
	t.Setenv("SUDO_USER", "carol")
	a, b, c := newMachine(t, "n1", testnode.Address(71)), newMachine(t, "n2", testnode.Address(72)), newMachine(t, "n3", testnode.Address(73))
	a.do("form", "--name", "c1")
	a.user("old", exit.Access, `not available: the node is not running`, "add", "--cluster", "admin")
	a.user("old", exit.OK, `^added admin, \S+\n$`, "add", "admin")
	sid := strings.Fields(a.do("user", "list"))[1]
	a.start("run")
	a.until(`N1: active`)
	for _, m := range []*machine{b, c} {
		m.do("join", a.address, "--token", a.token())
		m.user("old", exit.OK, `^added admin`, "add", "admin")
		m.start("run")
		m.until(`: active`)
	}
	a.until(`quorum: 2 of 3 votes`)
	works := func(m *machine, user, password string, want bool) {
		t.Helper()
		err := m.logOn(user, password)()
		loggedOn := err == nil || errors.Is(err, win32.ErrClusterNodeNotReady) // a method's answer without quorum
		if loggedOn != want || !want && !strings.Contains(err.Error(), "not accepted") {
			t.Errorf("%s with %q at %s: %v", user, password, m.address, err)
		}
	}

	a.user("one", exit.OK, `^added ann, \S+\n$`, "add", "ann")
	b.user("one", exit.OK, `^added ann, \S+\nnote: the cluster had this account`, "add", "ann")
	b.user("two", exit.Failure, `user exists in the cluster`, "add", "ann")
	b.user("two", exit.Failure, `choose another`, "add", "--local", "ann")
	open := c.logOn("ann", "one")
	if err := open(); err != nil {
		t.Fatal(err)
	}
	b.user("two", exit.OK, `^$`, "passwd", "ann")
	if open() == nil {
		t.Error("an open connection survives the change of its password")
	}
	works(a, "ann", "one", false)
	works(c, "ann", "two", true)

	a.user("", exit.OK, `^moved admin, `+sid+`\n$`, "import")
	a.user("", exit.OK, `^$`, "list", "--local")
	b.user("", exit.OK, `^moved admin, `+sid+`\nnote: the cluster had admin already`, "import", "admin")
	c.user("", exit.OK, `^admin +`+sid+` .* cluster\nann .* cluster\nadmin .* hidden\n$`, "list")
	works(b, "admin", "old", true)
	a.user("", exit.OK, `^$`, "rm", "admin")
	works(c, "admin", "old", false) // although its file has the account
	b.user("", exit.OK, `removed already`, "rm", "admin")
	c.user("", exit.Failure, `not moved: .*was removed`, "import")
	audit := regexp.MustCompile(`(?s)user rm +changed +user admin removed\n.*user import +changed +user admin added.*` +
		`user passwd +changed +password of user ann changed\n.*user add +changed +user ann added`)
	if out := c.do("audit", "--who", "carol"); !audit.MatchString(out) {
		t.Errorf("audit prints\n%s", out)
	}
	if out := b.do("audit", "--refused", "--who", "carol"); strings.Count(out, "\n") != 1 {
		t.Errorf("changes are listed as refusals:\n%s", out)
	}

	// Without quorum, and after a restart.
	for _, m := range []*machine{a, b, c} {
		m.kill()
	}
	c.user("", exit.Failure, `not searched, because the node is not running`, "rm", "ann")
	if err := os.Remove(c.logFile()); err != nil { // it has the former port
		t.Fatal(err)
	}
	c.start("run")
	c.until(`N3: `)
	c.user("three", exit.OK, `^added rescue`, "add", "--local", "rescue")
	works(c, "ann", "two", true)
	works(c, "rescue", "three", true)
	works(c, "admin", "old", false)
}
