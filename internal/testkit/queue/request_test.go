//go:build system || long

package main

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/testkit/need"
	"clusd/internal/testkit/queue/sandbox"
)

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == sandbox.InitArgument {
		os.Exit(sandbox.Init(os.Args[2]))
	}
	os.Exit(m.Run())
}

var resultLine = regexp.MustCompile(`(?m)^(ok|FAILED) .* CPU  (lint|\S+:\S+)$`)

// wantRun carries out a request on the sample project. It checks which jobs run, and returns the output.
// The name of a job that should fail begins with "!".
func wantRun(t *testing.T, r request, want ...string) string {
	t.Helper()
	need.Root(t, "for namespaces")
	if r.tier == "" {
		r.tier = tierCI
	}
	r.cores, r.lock = 2, ".cache/lock"
	var out strings.Builder
	ok, err := r.do(t.Context(), &out)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, match := range resultLine.FindAllStringSubmatch(out.String(), -1) {
		got = append(got, map[string]string{"FAILED": "!"}[match[1]]+match[2])
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) || !r.pending && ok == strings.Contains(strings.Join(want, ""), "!") {
		t.Fatalf("result %t, ran %q, want %q:\n%s", ok, got, want, &out)
	}
	return out.String()
}

func wantText(t *testing.T, out, want string) {
	t.Helper()
	if !strings.Contains(out, want) {
		t.Errorf("no %q in:\n%s", want, out)
	}
}

const (
	guideJob   = "system:suite:TestGuide"
	programJob = "system:suite:TestProgram"
	unitJob    = "system:unit"
)

func TestSecondRunRepeatsWhatAnEditAffects(t *testing.T) {
	enterSample(t)
	const last = "\n5 passed, 0 failed, 0 skipped\n"
	wantText(t, wantRun(t, request{}, "lint", guideJob, programJob, unitJob), last)
	wantText(t, wantRun(t, request{}), last)

	writeFile(t, "unit/new_test.go", testFile("", "func TestNew(*testing.T) {}"))
	wantRun(t, request{}, "lint", unitJob)

	writeFile(t, "program", "true # built again\n") // only a child of the test reads these two
	wantRun(t, request{}, "lint", programJob)
	writeFile(t, "docs/guide.md", "bad\n")
	wantRun(t, request{}, "lint", "!"+guideJob)
	wantText(t, wantRun(t, request{}, "!"+guideJob), "earlier runs on the same inputs:\n  "+guideJob)
	writeFile(t, "docs/guide.md", "good\n")
	wantRun(t, request{}, "lint", guideJob)

	wantRun(t, request{patterns: []string{"TestGuide"}}, guideJob)
	wantRun(t, request{everything: true}, "lint", guideJob, programJob, unitJob)
	t.Setenv("SEED", "another")
	wantRun(t, request{}, "lint", guideJob, programJob, unitJob)
}

func TestEditDuringAJob(t *testing.T) {
	enterSample(t)
	writeFile(t, planFile, strings.Replace(samplePlan, "! grep -r forbidden docs", "sleep 0.1; echo more >docs/new.md", 1))
	wantRun(t, request{patterns: []string{"lint"}}, "lint")
	wantText(t, wantRun(t, request{pending: true, patterns: []string{"lint"}}), "1 jobs have not passed")
}

func TestLongTier(t *testing.T) {
	enterSample(t)
	const pages = "long:suite:TestPages"
	list, slice := request{tier: tierLong, pending: true}, request{tier: tierLong, slice: time.Nanosecond}
	wantText(t, wantRun(t, list), "4 jobs have not passed, and 0 have.")
	for _, next := range []string{"long:suite:TestGuide", "long:suite:TestProgram", pages, "long:unit"} {
		wantRun(t, slice, next)
	}
	wantText(t, wantRun(t, list), "0 jobs have not passed, and 4 have.")

	writeFile(t, "docs/new.md", "")
	wantText(t, wantRun(t, list), "inputs:\n  "+pages+"\n\n1 jobs")
	wantRun(t, request{tier: tierLong}, pages)

	wantRun(t, request{tier: tierLong, costs: true})
	if known, err := readCosts(); err != nil || len(known) != 4 {
		t.Errorf("the costs are %v, %v", known, err)
	}
}

func TestRepeat(t *testing.T) {
	enterSample(t)
	// Only the first of the four succeeds.
	writeFile(t, "unit/once_test.go", testFile("", shellTest("TestOnce", "mkdir "+t.TempDir()+"/once")))
	var out strings.Builder
	r := request{tier: tierCI, cores: 2, lock: ".cache/lock", repeat: 4, patterns: []string{"TestOnce", "TestGuide"}}
	if ok, err := r.do(t.Context(), &out); ok || err != nil {
		t.Errorf("result %t, %v", ok, err)
	}
	wantText(t, out.String(), "3 of 4  system:unit:TestOnce\n  0 of 4  "+guideJob)
}

func TestBrokenPackage(t *testing.T) {
	enterSample(t)
	writeFile(t, "unit/broken_test.go", testFile("", "var _ = missing"))
	var out strings.Builder
	if ok, err := (request{tier: tierCI, cores: 2, lock: ".cache/lock"}).do(t.Context(), &out); ok || err != nil {
		t.Errorf("result %t, %v", ok, err)
	}
	wantText(t, out.String(), "undefined: missing")
}

func TestOneRunAtATime(t *testing.T) {
	need.Root(t, "for cgroups")
	path := t.TempDir() + "/lock"
	var out strings.Builder
	first, err := takeMachine(t.Context(), path, &out)
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err = takeMachine(ctx, path, &out); err == nil {
		t.Error("two runs have the machine")
	}
	wantText(t, out.String(), "Waiting")
}
