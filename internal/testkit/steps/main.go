// Command steps runs the steps of continuous integration or of the long tier, and reports on them
// and on their tests.
//
//	steps -skips FILE -records DIRECTORY [STEP...] < PLAN
//	go test -json ./... | steps -follow PACKAGES
//
// PLAN is a list of steps in YAML. Without names, steps runs those that have not passed on the
// current source tree. With CI=true in the environment, it neither reads nor writes records.
//
// The output of a step is passed on, except for the events of go test -json. Of those, steps prints
// the result of each package and the output of failed tests. It exits with 1 if a command or a test
// has failed, or if a test has skipped that FILE does not list.
//
// With -follow, steps only reports on the events that it reads, and any test may skip.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	skips := flag.String("skips", "", "the `file` that lists the tests that may skip")
	dir := flag.String("records", "", "the `directory` for the results of earlier runs")
	packages := flag.Int("follow", 0, "report on the tests of this `number` of packages")
	flag.Parse()
	var ok bool
	var err error
	if *packages > 0 {
		ok, err = follow(os.Stdin, os.Stdout, *packages)
	} else {
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		ok, err = runPlan(ctx, os.Stdin, os.Stdout, *skips, *dir, flag.Args())
		stop()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if !ok {
		os.Exit(1)
	}
}

// runPlan reads a plan, runs the named steps or all, and reports whether they have passed.
func runPlan(ctx context.Context, in io.Reader, out io.Writer, skipsFile, recordsDir string, names []string) (bool, error) {
	skips, err := os.ReadFile(skipsFile)
	if err != nil {
		return false, fmt.Errorf("read the list of skips: %w", err)
	}
	p, err := readPlan(in)
	if err != nil {
		return false, fmt.Errorf("read the plan: %w", err)
	}
	if err = p.checkNames(names); err != nil {
		return false, err
	}
	r := runner{out: out, allowed: parseSkips(string(skips)), plan: p}
	if os.Getenv("CI") != "true" {
		r.records.root = recordsDir
	}
	return r.run(ctx, names), nil
}
