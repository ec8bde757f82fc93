package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"
)

// slowestShown is the number of jobs that the summary lists by their duration.
const slowestShown = 20

func (o *outcome) String() string {
	word := "ok"
	if o.failed() {
		word = "FAILED"
	} else if o.state == interrupted {
		word = "STOPPED"
	}
	return fmt.Sprintf("%-7s %6.1f s %6.1f s CPU  %s", word, o.Took.Seconds(), o.CPU.Seconds(), o.name)
}

// notablySlow is the slowness from which the summary mentions it.
const notablySlow = 1.5

// summary describes a run.
type summary struct {
	outcomes []*outcome
	took     time.Duration
	busy     float64 // the part of all cores' time in which they were not idle
	slowness float64 // see pace
}

// names returns the names of the jobs in a state, without the preparations.
func (s summary) names(state state) (names []string) {
	for _, o := range s.outcomes {
		if o.state == state && !o.prepares {
			names = append(names, o.name)
		}
	}
	return names
}

// print writes the summary, and reports whether the run has passed.
func (s summary) print(out io.Writer) bool {
	var total tally
	var earlier []string
	var isolatedCPU, otherCPU time.Duration
	for _, o := range s.outcomes {
		total.Passed += o.Passed
		total.Skipped += o.Skipped
		total.Failures = append(total.Failures, prefixed(o.name, o.Failures)...)
		total.Messages = append(total.Messages, o.Messages...)
		earlier = append(earlier, prefixed(o.name, o.earlier)...)
		if o.isolated {
			isolatedCPU += o.CPU
		} else {
			otherCPU += o.CPU
		}
	}
	unfinished := len(s.names(notRun)) + len(s.names(interrupted))
	if unfinished > 0 && len(total.Failures) == 0 {
		total.Failures = []string{"the run was interrupted"}
	}
	printList(out, "Slowest jobs", s.slowest())
	fmt.Fprintf(out, "\nJobs: %d passed, %d passed earlier on the same inputs, %d failed, %d did not finish, %d are left for a later slice.\n",
		len(s.names(passed)), len(s.names(passedEarlier)), len(s.names(failed)), unfinished, len(s.names(leftOver)))
	fmt.Fprintf(out, "The run took %.0f s, and the cores were %.0f%% busy. CPU time: %.0f s for tests, %.0f s for builds and static checks.\n",
		s.took.Seconds(), 100*s.busy, isolatedCPU.Seconds(), otherCPU.Seconds())
	if s.slowness >= notablySlow {
		fmt.Fprintf(out, "The tests needed %.1f times their recorded CPU time, so fewer ran at once.\n", s.slowness)
	}
	printList(out, "Failures of earlier runs on the same inputs", earlier)
	printList(out, "First messages of the failed tests", total.Messages)
	printList(out, "Failures", total.Failures)
	printList(out, "Failures of repeated jobs", s.repetitions())
	fmt.Fprintf(out, "\n%d passed, %d failed, %d skipped\n", total.Passed, len(total.Failures), total.Skipped)
	return len(total.Failures) == 0
}

func (s summary) slowest() (lines []string) {
	sorted := slices.SortedStableFunc(slices.Values(s.outcomes), func(a, b *outcome) int { return cmp.Compare(b.Took, a.Took) })
	for _, o := range sorted[:min(len(sorted), slowestShown)] {
		if o.Took > 0 {
			lines = append(lines, o.String())
		}
	}
	return lines
}

// repetitions counts the failures of each job that the run has repeated.
func (s summary) repetitions() (lines []string) {
	var names []string
	counts := map[string]map[state]int{}
	for _, o := range s.outcomes {
		name, _, repeated := strings.Cut(o.name, repetitionMark)
		if !repeated {
			continue
		}
		if counts[name] == nil {
			names, counts[name] = append(names, name), make(map[state]int)
		}
		counts[name][o.state]++
	}
	for _, name := range names {
		lines = append(lines, fmt.Sprintf("%d of %d  %s", counts[name][failed], counts[name][failed]+counts[name][passed], name))
	}
	return lines
}

func prefixed(job string, failures []string) (list []string) {
	for _, failure := range failures {
		list = append(list, job+": "+failure)
	}
	return list
}

func printList(out io.Writer, title string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(out, "\n%s:\n  %s\n", title, strings.Join(lines, "\n  "))
	}
}

// cpuTicks returns for how many ticks the machine's cores have been busy, and how many have passed.
// Time that a hypervisor has taken away counts as neither.
func cpuTicks() (busy, all float64) {
	text, _ := os.ReadFile("/proc/stat") // without it, both are 0
	var user, nice, system, idle, wait, irq, softIRQ float64
	_, _ = fmt.Sscanf(string(text), "cpu %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &wait, &irq, &softIRQ)
	busy = user + nice + system + irq + softIRQ
	return busy, busy + idle + wait
}
