// Command steps runs the steps of continuous integration, and reports on them and on their tests.
//
//	steps -skips FILE COMMAND...
//
// Each command runs in a shell, also if an earlier one has failed. Its output is passed on, except
// for the events of go test -json. Of those, steps prints the result of each package and the output
// of failed tests. It exits with 1 if a command or a test has failed, or if a test has skipped that
// FILE does not list.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

func main() {
	skipsFile := flag.String("skips", "", "the `file` that lists the tests that may skip")
	flag.Parse()
	text, err := os.ReadFile(*skipsFile)
	if err != nil {
		fmt.Fprintln(os.Stderr, "read the list of skips:", err)
		os.Exit(2)
	}
	if !run(os.Stdout, parseSkips(string(text)), flag.Args()) {
		os.Exit(1)
	}
}

// run runs all commands, prints the summary, and reports whether everything has passed.
func run(out io.Writer, allowed skipList, commands []string) bool {
	r := newReport(out, allowed)
	for _, command := range commands {
		fmt.Fprintf(out, "== %s\n", command)
		began, failuresBefore := time.Now(), len(r.failures)
		err := runCommand(command, r)
		if err != nil && len(r.failures) == failuresBefore {
			r.failures = append(r.failures, fmt.Sprintf("%s: %v", command, err))
		}
		s := step{command: command, took: time.Since(began), failed: len(r.failures) > failuresBefore}
		r.steps = append(r.steps, s)
		fmt.Fprintf(out, "== %s\n", s)
	}
	r.printSummary()
	return len(r.failures) == 0
}

// runCommand runs a command in a shell, and passes its standard output to the report.
func runCommand(command string, r *report) error {
	lines := &lineWriter{handle: r.addLine}
	cmd := exec.Command("sh", "-c", command)
	cmd.Stdout, cmd.Stderr = lines, os.Stderr
	cmd.WaitDelay = 5 * time.Second // a daemon that a package has started may keep the pipe open
	err := cmd.Run()
	lines.flush()
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return err
}
