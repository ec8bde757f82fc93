//go:build long

package vm

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// This file has what an administrator does and reads: the guides, commands, `status` and the logs.

const (
	fileServerGuide = "guides/file-server.md"
	diskCareGuide   = "guides/disk-care.md"
)

var codeBlock = regexp.MustCompile("(?ms)^```[^\n]+\n(.*?)^```$")

// guideBlock returns the first block of a guide that has a text.
func guideBlock(t *testing.T, page, text string) string {
	t.Helper()
	content, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range codeBlock.FindAllStringSubmatch(string(content), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no block with %s", page, text)
	return ""
}

// guideCommand returns the first command in the blocks of a guide that begins with some words.
func guideCommand(t *testing.T, page, words string) string {
	t.Helper()
	return regexp.MustCompile(regexp.QuoteMeta(words) + `[^#\n]*`).FindString(guideBlock(t, page, words))
}

// attempt runs a command that may wait for the cluster, and logs it with its output.
func (g *guest) attempt(t *testing.T, format string, args ...any) (string, error) {
	t.Helper()
	out, err := g.tryFor(guestTime(*patienceFlag), format, args...)
	t.Logf("%s$ %s\n%s", g.name, fmt.Sprintf(format, args...), out)
	return out, err
}

// administer is attempt for a command that must succeed.
func (g *guest) administer(t *testing.T, format string, args ...any) {
	t.Helper()
	if _, err := g.attempt(t, format, args...); err != nil {
		t.Fatal(err)
	}
}

// refuses is attempt for a command that must fail with all the words.
func (m *machine) refuses(t *testing.T, command string, words ...string) {
	t.Helper()
	out, err := m.attempt(t, "%s", command)
	if err == nil {
		t.Fatal("the command has succeeded")
	}
	if err = mentions(out, words...); err != nil {
		t.Error(err)
	}
}

// replaceCopy replaces the copy of a machine with a blank disk. It does not wait for the resync.
func (m *machine) replaceCopy(t *testing.T) {
	t.Helper()
	disk := m.blankDisk(t)
	m.administer(t, "clusctl disk replace data %s %s --yes", m.name, m.placement(disk))
	m.data = disk
}

// findings returns the problems that `status` reports, one on each line.
func (s *site) findings(m *machine) (string, error) {
	problems, err := s.problems(m)
	var text strings.Builder
	for _, p := range problems {
		fmt.Fprintf(&text, "%s: %s; %s; %s\n", p.Kind, p.Text, p.Detail, p.Advice.Text)
	}
	return text.String(), err
}

// awaitFindings waits until the problems in `status` have all the words, and returns them.
func (s *site) awaitFindings(t *testing.T, m *machine, words ...string) (text string) {
	t.Helper()
	eventually(t, func() (err error) {
		if text, err = s.findings(m); err != nil {
			return err
		}
		return mentions(text, words...)
	})
	t.Logf("status reports:\n%s", text)
	return text
}

// advised returns the first command in some findings that matches a pattern.
func advised(t *testing.T, findings, pattern string) string {
	t.Helper()
	command := regexp.MustCompile(pattern).FindString(findings)
	if command == "" {
		t.Fatalf("status advises no command like %s:\n%s", pattern, findings)
	}
	return command
}

// number runs a script that prints a number.
func (g *guest) number(t *testing.T, format string, args ...any) int64 {
	t.Helper()
	n, err := strconv.ParseInt(g.run(t, format, args...), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// countLines returns a function that counts the matching lines that a log has gained since this call.
func (g *guest) countLines(t *testing.T, log, pattern string) func() int64 {
	t.Helper()
	count := func() int64 { return g.number(t, "%s | { grep -cE '%s' || true; }", log, pattern) }
	before := count()
	return func() int64 { return count() - before }
}

// forbidLines returns a function that fails the test if a log has gained a matching line since this call.
func (g *guest) forbidLines(t *testing.T, log, pattern string) (check func()) {
	t.Helper()
	count := g.countLines(t, log, pattern)
	return func() {
		t.Helper()
		if n := count(); n > 0 {
			t.Errorf("%s has logged:\n%s", g.name, g.run(t, "%s | grep -E '%s' | tail -n %d", log, pattern, n))
		}
	}
}
