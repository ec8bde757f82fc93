//go:build system || long

package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/internal/testkit/need"
)

// checkout is a git repository in the current directory. It ignores the directory tmp.
type checkout struct {
	*testing.T
	plan string
}

// newCheckout returns a checkout with the gate a and the steps b and c. Each step appends its name
// to tmp/ran, and runs the script tmp/NAME.
func newCheckout(t *testing.T) *checkout {
	t.Helper()
	need.Programs(t, "git")
	t.Chdir(t.TempDir())
	t.Setenv("CI", "")
	c := &checkout{T: t}
	for _, name := range []string{"a", "b", "c"} {
		c.plan += fmt.Sprintf("- {name: %[1]s, gate: %t, run: 'echo %[1]s >>tmp/ran; . tmp/%[1]s'}\n", name, name == "a")
		c.write("tmp/"+name, emit(t, "pass TestA"))
	}
	c.shell("git init -q; echo tmp >.gitignore; echo 1 >source; git add .")
	return c
}

func (c *checkout) write(path, text string) {
	c.Helper()
	must(c.T, os.MkdirAll(filepath.Dir(path), 0o755))
	must(c.T, os.WriteFile(path, []byte(text), 0o644))
}

func (c *checkout) shell(command string) {
	c.Helper()
	_, err := output("sh", "-ec", command)
	must(c.T, err)
}

// console collects output, and interrupts the run when a step prints "Ctrl-C".
type console struct {
	strings.Builder
	interrupt func()
}

func (c *console) Write(p []byte) (int, error) {
	if string(p) == "Ctrl-C\n" {
		c.interrupt()
	}
	return c.Builder.Write(p)
}

// run runs the named steps, and checks what has run, the last line and further output.
func (c *checkout) run(names, wantRan string, passed, failed int, shown ...string) {
	c.Helper()
	c.write("tmp/ran", "")
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	out := &console{interrupt: cancel}
	ok, err := runPlan(ctx, strings.NewReader(c.plan), out, os.DevNull, "tmp/records", strings.Fields(names))
	must(c.T, err)
	ran, err := os.ReadFile("tmp/ran")
	must(c.T, err)
	if got := strings.Join(strings.Fields(string(ran)), " "); got != wantRan || ok != (failed == 0) {
		c.Fatalf("ran %q with the result %t, want %q:\n%s", got, ok, wantRan, out)
	}
	for _, want := range append(shown, fmt.Sprintf("\n%d passed, %d failed, 0 skipped\n", passed, failed)) {
		if !strings.Contains(out.String(), want) {
			c.Fatalf("no %q in:\n%s", want, out)
		}
	}
}

func TestResume(t *testing.T) {
	c := newCheckout(t)
	c.write("tmp/b", emit(t, "fail TestB"))
	c.run("", "a b c", 2, 1)
	const earlier = "earlier runs on this source tree:\n  b: p TestB\n"
	c.run("c", "c", 1, 0, earlier)
	c.write("tmp/b", emit(t, "pass TestB"))
	c.run("", "b", 3, 0, earlier, "ok, earlier  a")
	c.run("", "", 3, 0, earlier)
	t.Setenv("CI", "true")
	c.run("", "a b c", 3, 0)
}

func TestGateEndsRun(t *testing.T) {
	c := newCheckout(t)
	c.write("tmp/a", "false")
	c.run("", "a", 0, 1, "not run      b")
}

func TestInterruptedStepIsNoPass(t *testing.T) {
	c := newCheckout(t)
	c.run("b", "b", 1, 0)
	c.write("tmp/b", "trap 'exit 0' TERM; echo Ctrl-C; while :; do sleep 0.01; done")
	c.run("a b c", "a b", 1, 1, "INTERRUPTED  b", "not run      c")
	c.write("tmp/b", "")
	c.run("", "b c", 2, 0)
}

// A copy of the records from the middle of a step is what a killed run leaves.
func TestKilledStepIsNoPass(t *testing.T) {
	c := newCheckout(t)
	c.run("", "a b c", 3, 0)
	c.write("tmp/b", "cp -r tmp/records tmp/left")
	c.run("b", "b", 0, 0)
	c.shell("rm -r tmp/records; mv tmp/left tmp/records")
	c.run("", "b", 2, 0)
}

func TestRecordsBelongToSource(t *testing.T) {
	c := newCheckout(t)
	for _, change := range []string{"", "echo 2 >source", "chmod +x source", "touch new", "ln -s new link", "rm source"} {
		c.shell(change)
		c.run("", "a b c", 3, 0)
	}
	c.shell("git add -A; touch tmp/ignored")
	c.run("", "", 3, 0)
}

func TestSourceChangesDuringStep(t *testing.T) {
	c := newCheckout(t)
	c.write("tmp/b", "echo 2 >source")
	c.run("", "a b c", 2, 0, "The source tree changed")
	c.run("", "a b", 2, 0)
	c.shell("echo 1 >source; : >tmp/b")
	c.run("", "b c", 2, 0)
}

func TestFilteredRunDoesNotCount(t *testing.T) {
	for _, variable := range []string{"TESTFLAGS", "GOFLAGS", "PKG", "SEEDS"} {
		t.Run(variable, func(t *testing.T) {
			c := newCheckout(t)
			t.Setenv(variable, "-run=TestA")
			c.run("", "a b c", 3, 0)
			t.Setenv(variable, "")
			c.run("", "a b c", 3, 0)
		})
	}
}

func TestUnusableRecords(t *testing.T) {
	c := newCheckout(t)
	c.run("", "a b c", 3, 0)
	c.shell("truncate -s 30 tmp/records/*/b.json")
	c.run("", "b", 3, 0, "warning: read tmp/records/")
	t.Setenv("GIT_DIR", "missing")
	c.run("", "a b c", 3, 0, "warning: results are not recorded")
}

// Under the real go test, each test and subtest runs in exactly one part.
func TestPartsDivideTests(t *testing.T) {
	c := newCheckout(t)
	c.write("go.mod", "module m\n")
	for _, pkg := range []string{"p", "pp"} {
		c.write(pkg+"/p_test.go", `package p
import ("os"; "testing")
func note(t *testing.T) {
	f, _ := os.OpenFile("../tmp/ran", os.O_WRONLY|os.O_APPEND, 0)
	f.WriteString("`+pkg+`." + t.Name()[4:] + "\n")
}
func TestA(t *testing.T) { t.Run("x", note); t.Run("y", note) }
func TestB(t *testing.T) { note(t) }`)
	}
	c.plan = `
- {name: none, run: &test 'go test -json -count=1 -vet=off -run "$PART_RUN" -skip "$PART_SKIP" $PKG', packages: [./p], tests: Gone}
- {name: subtest, run: *test, packages: [./p], tests: ^TestA$/y}
- {name: test, run: *test, packages: [./p/...], tests: ^TestA$}
- {name: rest, run: *test, packages: [./...]}
- {name: late, run: *test, packages: [./p]}
- {name: typo, run: *test, packages: [./q]}`
	c.run("", "p.A/y p.A/x p.B pp.A/x pp.A/y pp.B", 9, 3, "none: no test matches", "late: earlier parts have taken", "typo: no package matches")
}
