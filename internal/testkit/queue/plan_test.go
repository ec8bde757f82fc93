package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/queue/sandbox"
)

// The project's plan has every test in a job, and CI stays within its budget.
func TestProjectPlan(t *testing.T) {
	t.Chdir("../../..")
	p, err := readPlan()
	if err != nil {
		t.Fatal(err)
	}
	jobs, err := p.allJobs(newCatalog())
	if err != nil {
		t.Fatal(err)
	}
	known, err := readCosts()
	if err != nil {
		t.Fatal(err)
	}
	if sum := known.cpuOfTier(jobs, tierCI); sum > p.Budget {
		t.Errorf("CI's tests take %.0f s of CPU time, and the budget in %s is %.0f s. A job counts %.0f s until `make costs` has recorded it. "+
			"Make a test cheaper, move it to the tier long, or raise the budget in a commit that says why.", sum, planFile, p.Budget, unknownCost.cpu)
	}
	files := map[string]string{}
	for _, j := range jobs {
		if other, taken := files[fileName(j.name)]; taken {
			t.Errorf("the jobs %s and %s share their record", j.name, other)
		}
		files[fileName(j.name)] = j.name
	}
}

const samplePlan = `
preparations: [{name: build, run: mkdir -p bin && cp program bin/program}]
checks: [{name: lint, tier: ci, gate: true, run: "! grep -r forbidden docs"}]
sets:
  - {name: system, tier: ci, tags: system, packages: ["..."], needs: [build]}
  - {name: long, tier: long, tags: long, packages: ["..."], needs: [build]}
split: [{packages: [suite]}]
elsewhere: [{packages: [suite], tests: ^TestGuests$}]
`

// testFile returns a file of the package p with the given tags and declarations.
func testFile(tags string, declarations ...string) string {
	const imports = "package p\n\nimport (\"os/exec\"; \"testing\")\n\n"
	text := imports + strings.Join(declarations, "\n") + "\n\nvar _, _ = exec.Command, testing.Short\n"
	if tags != "" {
		return "//go:build " + tags + "\n\n" + text
	}
	return text
}

// shellTest returns a test that runs a shell command in the root of the source tree.
func shellTest(name, command string) string {
	return "func " + name + "(t *testing.T) { if out, err := exec.Command(`sh`, `-ec`, `cd ..; " + command +
		"`).CombinedOutput(); err != nil { t.Fatal(err, string(out)) } }"
}

// enterSample creates a small project, and makes it the current directory.
func enterSample(t *testing.T) {
	t.Helper()
	t.Chdir(t.TempDir())
	for path, text := range map[string]string{
		"go.mod": "module sample\n\ngo 1.27\n", ".gitignore": "/.cache/\n/bin/\n", planFile: samplePlan, costsFile: "", skipsFile: "",
		"docs/guide.md": "good\n", "program": "true\n",
		"unit/a_test.go": testFile("", "func TestA(*testing.T) {}", "func Testing() {}", "func FuzzB(f *testing.F) { f.Fuzz(func(*testing.T, int) {}) }",
			"func Example() {\n// Output:\n}", "func Example_compiled() {}"),
		"suite/a_test.go": testFile("system || long", shellTest("TestGuide", "grep good docs/guide.md"), shellTest("TestProgram", "sh bin/program")),
		"suite/b_test.go": testFile("long", shellTest("TestPages", "ls docs"), shellTest("TestGuests", "false")),
	} {
		writeFile(t, path, text)
	}
	if out, err := exec.Command("git", "init", "-q").CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func sampleJobs(t *testing.T, text string) ([]*job, error) {
	t.Helper()
	p, err := parsePlan(text)
	if err != nil {
		return nil, err
	}
	return p.allJobs(newCatalog())
}

func TestChoose(t *testing.T) {
	enterSample(t)
	all, err := sampleJobs(t, samplePlan)
	if err != nil {
		t.Fatal(err)
	}
	for patterns, want := range map[string]string{
		"":                  "lint system:suite:TestGuide system:suite:TestProgram system:unit",
		"lint Guide suite:": "lint system:suite:TestGuide system:suite:TestProgram",
		"system:unit":       "system:unit",
		"unit:":             "system:unit:TestA system:unit:FuzzB system:unit:Example",
		"lint TestPages":    "",
		"(":                 "",
	} {
		jobs, err := choose(all, tierCI, strings.Fields(patterns))
		if got := strings.Join(namesOf(jobs), " "); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: %q, %v, want %q", patterns, got, err, want)
		}
	}
}

func TestRefusedPlans(t *testing.T) {
	enterSample(t)
	for _, tt := range []struct{ old, new, want string }{
		{`system, packages: ["..."]`, `system, packages: ["...", "!unit"]`, "unit FuzzB is in no job of the tier ci"},
		{`tags: system,`, `tags: system, race: true,`, "suite TestGuide is in no job of the tier ci"},
		{`tags: long,`, `tags: long, tests: ^Test,`, "unit Example is in no job of the tier long"},
		{`long, packages: ["..."]`, `long, packages: [units]`, "the set long in .ci/jobs.yaml has no test"},
		{`tier: ci, gate`, `tier: CI, gate`, `lint has the tier "CI"`},
		{`name: lint`, `name: build`, `invalid name "build"`},
		{`name: build`, `name: make`, "system needs build"},
		{`gate:`, `gates:`, "gates"},
		{`^TestGuests$`, `(`, "missing closing )"},
	} {
		if _, err := sampleJobs(t, strings.Replace(samplePlan, tt.old, tt.new, 1)); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.new, err, tt.want)
		}
	}
	writeFile(t, "unit/typo_test.go", testFile("systems", "func TestLost(*testing.T) {}"))
	writeFile(t, "lost/typo_test.go", testFile("systems", "func TestAlone(*testing.T) {}"))
	for _, want := range []string{"unit TestLost is in no job", "lost TestAlone is in no job"} {
		if _, err := sampleJobs(t, samplePlan); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}

func TestCosts(t *testing.T) {
	var jobs []*job
	history := map[string]record{}
	for _, name := range []string{"kept", "chosen", "new", "failed", "never"} {
		jobs = append(jobs, &job{name: name, tier: tierCI, isolated: true})
		history[name] = record{result: result{Took: 9 * time.Second, Usage: sandbox.Usage{CPU: 2 * time.Second, Stalled: time.Second}}}
	}
	history["failed"] = record{result: result{Took: time.Second, tally: tally{Failures: []string{"wrong"}}}}
	delete(history, "never")
	got := costs{"kept": {5, 5}, "chosen": {5, 5}, "removed": {5, 5}}.updated(jobs, jobs[1:2], history)
	wantMap(t, got, costs{"kept": {5, 5}, "chosen": {8, 2}, "new": {8, 2}})
	if sum := got.cpuOfTier(jobs, tierCI); sum != 9+2*unknownCost.cpu {
		t.Errorf("the sum is %.0f", sum)
	}
}

func FuzzCosts(f *testing.F) {
	f.Add(costs{"system:unit": {1.5, 0.5}}.String())
	f.Add("job 1 NaN\r\n")
	f.Fuzz(func(t *testing.T, text string) {
		first, err := parseCosts(text)
		if err != nil {
			return
		}
		for name, c := range first {
			if !(c.seconds >= 0 && c.cpu >= 0) {
				t.Errorf("%s costs %v", name, c)
			}
		}
		if _, err = parseCosts(first.String()); err != nil {
			t.Error(err)
		}
	})
}

func FuzzPlan(f *testing.F) {
	f.Add(samplePlan)
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := parsePlan(text); err == nil && slices.ContainsFunc(p.Checks, func(s step) bool { return s.Run == "" || s.Tier == "" }) {
			t.Errorf("accepted the checks %+v", p.Checks)
		}
	})
}
