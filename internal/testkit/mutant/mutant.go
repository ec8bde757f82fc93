// Package mutant proves that the tests of a package detect mistakes in its source.
//
// It compiles the tests with one mistake at a time, and expects them to fail. The mistake is in an
// overlay, so the source tree is not changed.
package mutant

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Mutant is one mistake.
type Mutant struct {
	Name string
	File string // relative to the directory of the package
	Old  string // occurs exactly once in File
	New  string // replaces Old
	Test string // the top-level test that must fail
}

// failure matches the line that go test prints for a failed top-level test.
var failure = regexp.MustCompile(`(?m)^--- FAIL: (\S+)`)

// Run checks each mutant in a subtest, with the tests of the system tier of the current package.
// The caller belongs to the long tier, which also shows that those tests pass without a mistake.
func Run(t *testing.T, mutants []Mutant) {
	t.Helper()
	for _, m := range mutants {
		t.Run(m.Name, func(t *testing.T) {
			binary := m.compile(t)
			failed, output := runTests(t, binary, "^"+m.Test+"$")
			if failed != "" {
				t.Logf("%s detects the mistake:\n%s", failed, output)
				return
			}
			failed, output = runTests(t, binary, "")
			if failed == "" {
				t.Fatal("no test detects the mistake")
			}
			t.Fatalf("%s does not detect the mistake, but %s does:\n%s", m.Test, failed, output)
		})
	}
}

// compile builds the tests of the current package with the mistake, and returns the binary's path.
func (m Mutant) compile(t *testing.T) string {
	t.Helper()
	source, err := os.ReadFile(m.File)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(source), m.Old); n != 1 {
		t.Fatalf("%s contains %q %d times, want once", m.File, m.Old, n)
	}
	dir := t.TempDir()
	changed := filepath.Join(dir, "changed.go")
	write(t, changed, []byte(strings.Replace(string(source), m.Old, m.New, 1)))
	replacements, err := json.Marshal(map[string]map[string]string{"Replace": {m.File: changed}})
	if err != nil {
		t.Fatal(err)
	}
	overlay := filepath.Join(dir, "overlay.json")
	write(t, overlay, replacements)

	binary := filepath.Join(dir, "mutant.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-tags", "system", "-overlay", overlay, "-o", binary)
	output, err := build.CombinedOutput()
	if err != nil {
		t.Fatalf("compile the mutant: %v\n%s", err, output)
	}
	return binary
}

// runTests runs the tests that match pattern until one fails. It returns the name of that test, or
// "" if all pass, and the output.
func runTests(t *testing.T, binary, pattern string) (failed string, output []byte) {
	t.Helper()
	output, err := exec.CommandContext(t.Context(), binary, "-test.failfast", "-test.timeout=10m", "-test.run="+pattern).CombinedOutput()
	if err == nil {
		return "", output
	}
	match := failure.FindSubmatch(output)
	if match == nil {
		t.Fatalf("the tests ended without a result: %v\n%s", err, output)
	}
	return string(match[1]), output
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}
