//go:build system || long

package resources

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/conformance/nodes"
	"clusd/conformance/suite"
)

// The conformance suite passes on four nodes, and the manual has its results. CASES selects cases
// by a regular expression.
func TestSuite(t *testing.T) {
	lab := startSuiteLabInDomain(t, nodes.Clusd())
	if cases := os.Getenv("CASES"); cases != "" {
		out, err := lab.runSuite("", append(lab.allOptions(), "--run", cases)...)
		if t.Log(out); err != nil {
			t.Fail()
		}
		return
	}
	report := filepath.Join(lab.dir, "report.md")
	if _, err := lab.runSuite("", append(lab.allOptions(), "--format", "markdown", "--out", report)...); err != nil {
		t.Fatal(err)
	}
	results := shell(t, "cat %s", report) + "\n"
	totals, _, _ := strings.Cut(strings.TrimPrefix(results, "**Requirements: "), ".**")
	for _, row := range regexp.MustCompile(`(?m)^.*none of its cases calls.*$`).FindAllString(results, -1) {
		t.Errorf("a requirement names the wrong cases: %s", row)
	}
	wantInDocument(t, "../../docs/reference/conformance.md", `(?s)\*\*Requirements: .*`, results)
	wantInDocument(t, "../../README.md", `\d+ passed, .* not checked`, totals)
	if !strings.Contains(results, "## Compared with go-msrpc") {
		t.Error("the suite has made no call with go-msrpc")
	}
	deviations, err := suite.ParseDeviations([]byte(suite.ClusdDeviations))
	for _, d := range deviations {
		if !strings.Contains(results, d.Reason) {
			err = errors.Join(err, errors.New("clusd no longer deviates in "+d.Case))
		}
	}
	if err != nil {
		t.Error(err)
	}
}

// wantInDocument checks the text that a pattern matches in a file. With UPDATE set, it writes it.
func wantInDocument(t *testing.T, file, pattern, want string) {
	t.Helper()
	text, err := os.ReadFile(file)
	have := regexp.MustCompile(pattern).FindString(string(text))
	switch {
	case err != nil || have == "":
		t.Fatalf("%s has no %s: %v", file, pattern, err)
	case os.Getenv("UPDATE") != "":
		if err = os.WriteFile(file, []byte(strings.Replace(string(text), have, want, 1)), 0o600); err != nil {
			t.Fatal(err)
		}
	case have != want:
		fresh := slices.DeleteFunc(strings.Split(want, "\n"), func(line string) bool { return strings.Contains(have, line) })
		t.Errorf("%s is out of date; run make conformance. It lacks:\n%s", file, strings.Join(fresh, "\n"))
	}
}
