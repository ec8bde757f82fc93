package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/testkit/queue/sandbox"
)

// machine is the worker that runs jobs on this machine, and keeps their records.
type machine struct {
	out     io.Writer
	root    string // of the source tree
	watched []string
	allowed skipList
	inputs  *inputs
	history map[string]record
	reuse   bool // a job that has passed on the same inputs need not run
	record  bool
}

func (m *machine) recall(o *outcome) bool {
	last, known := m.history[o.name]
	if !known {
		return false
	}
	if digest, _, err := m.inputs.digest(o.job, last.Files); err != nil || digest != last.Inputs {
		return false
	}
	o.earlier = slices.Concat(last.Earlier, last.Failures)
	if !m.reuse || last.failed() {
		return false
	}
	o.tally = last.tally
	return true
}

func (m *machine) run(ctx context.Context, o *outcome) {
	began := time.Now()
	log, ended, err := m.execute(ctx, o.job)
	o.Took, o.Usage = time.Since(began), ended.Usage
	var text strings.Builder
	o.tally = m.evaluate(o.job, log, err, &text)
	if ended.Kept != "" {
		fmt.Fprintf(&text, "The files of %s are in %s.\n", o.name, ended.Kept)
	}
	if m.record && !o.prepares && ctx.Err() == nil {
		if err = m.save(o, began, ended.Opened); err != nil {
			fmt.Fprintf(&text, "warning: the result of %s is not recorded: %v\n", o.name, err)
		}
	}
	o.output = text.String()
}

func (m *machine) report(o *outcome) { fmt.Fprintf(m.out, "%s%s\n", o.output, o) }

// save records a result. If an input has changed since the job began, it belongs to no inputs.
func (m *machine) save(o *outcome, began time.Time, opened []string) error {
	r := record{result: o.result, Files: opened, LastPass: m.history[o.name].LastPass, Earlier: o.earlier}
	if !o.failed() {
		r.LastPass = time.Now()
	}
	digest, changed, err := m.inputs.digest(o.job, opened)
	if err == nil && changed.Before(began) {
		r.Inputs = digest
	}
	return errors.Join(err, r.save(o.name))
}

// execute runs the command of a job, and returns its output. That is also in a file of logsDir, where
// it can be followed.
func (m *machine) execute(ctx context.Context, j *job) (output []byte, ended sandbox.Result, err error) {
	log, err := os.OpenFile(filepath.Join(logsDir, fileName(j.name)+".log"), os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, ended, err
	}
	// The flags and variables of an outer make must not change what the job does.
	env := slices.Concat(os.Environ(), []string{"MAKEFLAGS="}, m.withRoot(j.env))
	if j.isolated {
		ended, err = sandbox.Run(ctx, sandbox.Command{
			Args: m.withRoot(j.args), Env: env, Dir: filepath.Join(m.root, j.dir), Source: m.root, Watched: m.watched,
			Idle: j.lane != byCost, SeesMachine: j.tests != nil && j.tests.seesMachine,
		}, log)
	} else {
		ended.Usage, err = runOnHost(ctx, j.args, env, log)
	}
	output, unread := os.ReadFile(log.Name())
	return output, ended, errors.Join(err, unread, log.Close())
}

func (m *machine) withRoot(words []string) (list []string) {
	for _, word := range words {
		list = append(list, strings.ReplaceAll(word, rootVariable, m.root))
	}
	return list
}

// runOnHost runs a command without a sandbox. For root, it gets only the CPU time that tests leave.
func runOnHost(ctx context.Context, args, env []string, log *os.File) (usage sandbox.Usage, err error) {
	if os.Geteuid() == 0 {
		var group sandbox.Group
		if group, err = sandbox.NewGroup(true); err != nil {
			return usage, err
		}
		defer func() { usage, err = group.Usage(), errors.Join(err, group.Remove()) }()
		args = group.Wrap(args)
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Env = env
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	if err = cmd.Run(); cmd.ProcessState != nil {
		usage.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	}
	return usage, err
}
