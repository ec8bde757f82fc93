package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"
)

// runner runs the steps of a plan.
type runner struct {
	out     io.Writer
	allowed skipList
	plan    plan
	records records

	sourceChanged bool // since the run began
}

// run runs the named steps, or without names those that have not passed. It prints the summary, and
// reports whether all of these steps have passed.
func (r *runner) run(ctx context.Context, names []string) bool {
	_, err := r.records.refresh()
	r.warn(err)
	var sum summary
	gateFailed := false
	for _, s := range r.plan {
		o := outcome{name: s.Name, wanted: len(names) == 0 || slices.Contains(names, s.Name)}
		o.attempts, err = r.records.load(s.Name)
		r.warn(err)
		switch {
		case len(names) == 0 && o.attempts.last().ok():
			o.recorded = true
		case o.wanted && !gateFailed && ctx.Err() == nil:
			fmt.Fprintf(r.out, "== %s\n", s.Name)
			o.attempts = append(o.attempts, r.attempt(ctx, s, o.attempts))
			o.ran = true
			fmt.Fprintf(r.out, "== %s\n", o)
			gateFailed = s.Gate && !o.result().ok()
		}
		sum = append(sum, o)
	}
	if r.sourceChanged {
		fmt.Fprintln(r.out, "\nThe source tree changed during this run, so the next run repeats the steps up to that change.")
	}
	return sum.print(r.out)
}

// warn prints an error of the records. The steps can run without them.
func (r *runner) warn(err error) {
	if err != nil {
		fmt.Fprintln(r.out, "warning:", err)
	}
}

// attempt runs a step and records the result. Until the step ends, its record is an unfinished
// attempt with the failures so far. A run that is killed therefore leaves no pass behind.
func (r *runner) attempt(ctx context.Context, s step, earlier attempts) result {
	began := time.Now()
	rep := newReport(r.out, r.allowed)
	original := r.records
	save := func(res result) { r.warn(original.save(s.Name, append(earlier, res))) }
	save(rep.result)
	err := r.runStep(ctx, s, func(line []byte) {
		if ctx.Err() != nil { // the interruption itself makes tests fail
			return
		}
		failures := len(rep.Failures)
		rep.addLine(line)
		if len(rep.Failures) > failures {
			save(rep.result)
		}
	})
	rep.Took = time.Since(began)
	rep.Finished = ctx.Err() == nil
	if err == nil && s.Tests != "" && rep.Passed+rep.Skipped == 0 {
		err = fmt.Errorf("no test matches %s", s.Tests)
	}
	if err != nil && rep.Finished && len(rep.Failures) == 0 {
		rep.Failures = []string{err.Error()}
	}

	changed, err := r.records.refresh()
	r.warn(err)
	r.sourceChanged = r.sourceChanged || changed
	record := rep.result
	record.Finished = record.Finished && !changed && err == nil
	save(record)
	return rep.result
}

// runStep runs the command of a step; for a part, once for each of its selections.
func (r *runner) runStep(ctx context.Context, s step, handle func(line []byte)) error {
	if len(s.Packages) == 0 {
		return runCommand(ctx, s.Run, nil, handle)
	}
	packages, err := listPackages()
	if err != nil {
		return err
	}
	selections, err := r.plan.selections(s, packages)
	for _, sel := range selections {
		err = errors.Join(err, runCommand(ctx, s.Run, sel.environment(), handle))
	}
	return err
}

// runCommand runs a command in a shell, and passes each line of its standard output to handle.
func runCommand(ctx context.Context, command string, env []string, handle func(line []byte)) error {
	lines := &lineWriter{handle: handle}
	cmd := exec.CommandContext(ctx, "bash", "-c", command)
	// The flags and variables of an outer make must not change what the step does.
	cmd.Env = slices.Concat(os.Environ(), []string{"MAKEFLAGS="}, env)
	cmd.Stdout, cmd.Stderr = lines, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 5 * time.Second // a daemon that a package has started may keep the pipe open
	err := cmd.Run()
	lines.flush()
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return err
}
