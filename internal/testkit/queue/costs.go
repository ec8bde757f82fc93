package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// cost is what a job takes when it need not wait for a CPU.
type cost struct {
	seconds float64
	cpu     float64 // seconds
}

// unknownCost is assumed for a job that has not been measured: one core, for longer than most tests.
var unknownCost = cost{seconds: 30, cpu: 30}

// minLoad is the least part of a core that a job counts for. Even a test that mostly waits needs a
// core at times, so this limits the number of jobs at once.
const minLoad = 0.25

// load returns the number of cores for which a job is admitted. A test on real nodes gets all that it
// uses, because a starved node loses its lease. The job of a package can share its second core.
//
// On a slower machine, the CPU time grows by the factor slowness, and the job's waits stay the same.
func (j *job) load(slowness float64) float64 {
	load := j.cost.cpu / max(j.cost.seconds, 0.1)
	if load < 1 {
		busy, waiting := load*slowness, 1-load
		load = busy / (busy + waiting)
	}
	load = max(load, minLoad)
	if j.tests != nil && !j.tests.single && j.tests.program != "" {
		return min(load, 1)
	}
	return load
}

// costs has the cost of jobs by their names.
type costs map[string]cost

const costsHeader = "# What each job takes when it need not wait for a CPU. `make costs` writes this file.\n# job\tseconds\tCPU seconds\n"

func readCosts() (costs, error) {
	text, err := os.ReadFile(costsFile)
	if err != nil {
		return nil, err
	}
	return parseCosts(string(text))
}

func parseCosts(text string) (costs, error) {
	all := costs{}
	for i, line := range strings.Split(text, "\n") {
		if strings.HasPrefix(line, "#") || strings.TrimSpace(line) == "" {
			continue
		}
		var name string
		var c cost
		if _, err := fmt.Sscanln(line, &name, &c.seconds, &c.cpu); err != nil || !(c.seconds >= 0 && c.cpu >= 0) {
			return nil, fmt.Errorf("%s:%d: want a job and two numbers of seconds, got %q", costsFile, i+1, line)
		}
		all[name] = c
	}
	return all, nil
}

func (all costs) String() string {
	var text strings.Builder
	text.WriteString(costsHeader)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		fmt.Fprintf(&text, "%s\t%.1f\t%.1f\n", name, all[name].seconds, all[name].cpu)
	}
	return text.String()
}

// of returns the cost of a job. If the file has none, it takes the job's last pass on this machine.
func (all costs) of(name string, last record) cost {
	if c, listed := all[name]; listed {
		return c
	}
	if c, measured := last.cost(); measured {
		return c
	}
	return unknownCost
}

// cpuOfTier returns the CPU seconds of a tier's isolated jobs, which the budget limits.
func (all costs) cpuOfTier(jobs []*job, tier string) (seconds float64) {
	for _, j := range jobs {
		if j.tier == tier && j.isolated {
			seconds += all.of(j.name, record{}).cpu
		}
	}
	return seconds
}

// updated returns the costs of the isolated jobs. A job takes the cost of its last pass if it had no
// cost, or if it is among the chosen ones. The others keep theirs, because machines differ in speed.
func (all costs) updated(jobs, chosen []*job, history map[string]record) costs {
	next := costs{}
	for _, j := range jobs {
		c, known := all[j.name]
		if last, measured := history[j.name].cost(); measured && (!known || slices.Contains(chosen, j)) {
			c, known = last, true
		}
		if known && j.isolated {
			next[j.name] = c
		}
	}
	return next
}
