package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/testkit/queue/sandbox"
)

// machineLock is held by a run of the queue, and by `make test-vm`. Each needs all cores.
const machineLock = "/run/lock/clusd-tests"

// repetitionMark separates the name of a repeated job from the number of the repetition.
const repetitionMark = "#"

// request is what the command line asks for.
type request struct {
	tier       string
	patterns   []string
	slice      time.Duration
	repeat     int
	cores      float64
	everything bool // no earlier pass counts
	lock       string

	list, pending, costs bool
}

// do carries the request out, and reports whether all jobs have passed.
func (r request) do(ctx context.Context, out io.Writer) (bool, error) {
	if err := r.check(); err != nil {
		return false, err
	}
	p, err := readPlan()
	if err != nil {
		return false, err
	}
	all, err := p.allJobs(newCatalog())
	if err != nil {
		return false, err
	}
	jobs, err := choose(all, r.tier, r.patterns)
	if err != nil {
		return false, err
	}
	known, err := readCosts()
	if err != nil {
		return false, err
	}
	history, err := readRecords(slices.Concat(all, jobs))
	if err != nil {
		return false, err
	}
	for _, j := range jobs {
		j.cost = known.of(j.name, history[j.name])
	}
	switch {
	case r.costs:
		if len(r.patterns) == 0 {
			jobs = nil
		}
		known = known.updated(all, jobs, history)
		fmt.Fprintf(out, "CI's tests take %.0f s of CPU time, and the budget is %.0f s.\n", known.cpuOfTier(all, tierCI), p.Budget)
		return true, os.WriteFile(costsFile, []byte(known.String()), 0o644)
	case r.list:
		printCosts(out, jobs)
		return true, nil
	}
	sortJobs(jobs, history, r.slice > 0)
	return r.run(ctx, out, withPreparations(repeated(jobs, r.repeat)), history)
}

func (r request) check() error {
	switch {
	case r.tier != tierCI && r.tier != tierLong:
		return fmt.Errorf("unknown tier %q: use %s or %s", r.tier, tierCI, tierLong)
	case r.repeat < 0 || r.slice < 0 || r.cores <= 0:
		return errors.New("-repeat, -for and -cores need positive values")
	case r.repeat > 0 && len(r.patterns) == 0:
		return errors.New("name the jobs to repeat")
	}
	return nil
}

func printCosts(out io.Writer, jobs []*job) {
	for _, j := range jobs {
		fmt.Fprintf(out, "%6.1f s %6.1f s CPU  %s\n", j.cost.seconds, j.cost.cpu, j.name)
	}
}

// repeated returns the jobs in the given number of rounds, or the jobs themselves for 0.
func repeated(jobs []*job, rounds int) (copies []*job) {
	if rounds == 0 {
		return jobs
	}
	for round := range rounds {
		for _, j := range jobs {
			again := *j
			again.name += repetitionMark + strconv.Itoa(round+1)
			copies = append(copies, &again)
		}
	}
	return copies
}

func (r request) run(ctx context.Context, out io.Writer, jobs []*job, history map[string]record) (bool, error) {
	if os.Geteuid() == 0 {
		lock, err := takeMachine(ctx, r.lock, out)
		if err != nil {
			return false, err
		}
		defer lock.Close() //nolint:errcheck // nothing is written
	} else if i := slices.IndexFunc(jobs, func(j *job) bool { return j.isolated }); i >= 0 {
		return false, fmt.Errorf("the job %s needs root; `make test` runs the tests that do not", jobs[i].name)
	}
	m, err := newMachine(out, history)
	if err != nil {
		return false, err
	}
	// A job that is named runs again, unless the run is a slice or a list.
	m.reuse = r.pending || !r.everything && (len(r.patterns) == 0 || r.slice > 0)
	m.record = r.repeat == 0

	began := time.Now()
	busyBefore, allBefore := cpuTicks()
	queue := scheduler{worker: m, capacity: r.cores, slice: r.slice, listOnly: r.pending}
	s := summary{outcomes: queue.run(ctx, jobs), took: time.Since(began)}
	s.slowness = queue.pace.slowness()
	busy, all := cpuTicks()
	s.busy = (busy - busyBefore) / max(all-allBefore, 1)
	if !r.pending || len(s.names(notRun)) > 0 {
		return s.print(out), nil
	}
	pending := slices.Sorted(slices.Values(s.names(leftOver)))
	printList(out, "Jobs that have not passed on today's inputs", pending)
	fmt.Fprintf(out, "\n%d jobs have not passed, and %d have.\n", len(pending), len(s.names(passedEarlier)))
	return len(pending) == 0, nil
}

func newMachine(out io.Writer, history map[string]record) (*machine, error) {
	dir, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	root, unresolved := filepath.EvalSymlinks(dir)
	skips, unread := os.ReadFile(skipsFile)
	source, unlisted := sourceFiles()
	in, err := newInputs()
	if err = errors.Join(unresolved, unread, unlisted, err, os.MkdirAll(logsDir, 0o755)); err != nil {
		return nil, err
	}
	allowed := parseSkips(string(skips))
	in.settings += strings.Join(allowed, ",")
	return &machine{out: out, root: root, watched: watchedDirectories(source), allowed: allowed, inputs: in, history: history}, nil
}

// takeMachine waits until no other run uses the machine, and removes what a killed one has left.
// Closing the returned file releases the machine.
func takeMachine(ctx context.Context, path string, out io.Writer) (*os.File, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return nil, err
	}
	for waited := false; ctx.Err() == nil; waited = true {
		if err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); !errors.Is(err, unix.EWOULDBLOCK) {
			break
		}
		if !waited {
			fmt.Fprintf(out, "Waiting for the tests that hold %s.\n", path)
		}
		time.Sleep(200 * time.Millisecond)
	}
	if err = errors.Join(err, ctx.Err()); err == nil {
		err = sandbox.RemoveAbandoned()
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}
