package main

import (
	"bytes"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
)

// evaluate judges a job by its output and by the error of its command. It writes to out what a reader
// needs to know about a failure.
func (m *machine) evaluate(j *job, log []byte, exit error, out io.Writer) tally {
	if j.tests == nil || j.tests.program == "" {
		if exit == nil {
			return tally{}
		}
		fmt.Fprintf(out, "%s", log)
		return tally{Failures: []string{exit.Error()}}
	}
	pkg := j.tests.pkg.importPath
	events, err := convert(pkg, log)
	if err != nil {
		fmt.Fprintf(out, "%s", log)
		return tally{Failures: []string{err.Error()}}
	}
	r := newReport(out, m.allowed)
	r.addProgram(pkg, events, exit)
	if len(r.Failures) == 0 {
		for _, test := range j.tests.names {
			if !r.ended[test] {
				r.fail(testID{pkg, test}, ": did not run")
			}
		}
	}
	return r.tally
}

// converter returns the path of Go's test2json, which go builds on first use.
var converter = sync.OnceValues(func() (string, error) {
	path, err := output("go", "tool", "-n", "test2json")
	return strings.TrimSpace(path), err
})

// convert turns the output of a test program into events.
func convert(pkg string, log []byte) ([]byte, error) {
	path, err := converter()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(path, "-p", pkg)
	cmd.Stdin = bytes.NewReader(log)
	events, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("run test2json: %w", err)
	}
	return events, nil
}
