package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
)

// choose returns the jobs of a tier that the patterns select, or all without a pattern. A pattern is
// the name of a job, or else a regular expression for names. If that matches only SET:PACKAGE:TEST for
// a test in the job of a package, the test becomes a job of its own.
func choose(all []*job, tier string, patterns []string) ([]*job, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(j *job) bool { return j.tier != tier })
	if len(patterns) == 0 {
		return all, nil
	}
	var chosen []*job
	for _, text := range patterns {
		expression := text
		if slices.ContainsFunc(all, func(j *job) bool { return j.name == text }) {
			expression = "^" + regexp.QuoteMeta(text) + "$"
		}
		matcher, err := regexp.Compile(expression)
		if err != nil {
			return nil, fmt.Errorf("invalid pattern for jobs: %w", err)
		}
		matches := matching(all, matcher)
		if len(matches) == 0 {
			return nil, fmt.Errorf("no job of the tier %s matches %q; the flag -list names them", tier, text)
		}
		for _, j := range matches {
			if !slices.ContainsFunc(chosen, func(other *job) bool { return other.name == j.name }) {
				chosen = append(chosen, j)
			}
		}
	}
	return chosen, nil
}

func matching(all []*job, matcher *regexp.Regexp) (matches []*job) {
	for _, j := range all {
		switch {
		case matcher.MatchString(j.name):
			matches = append(matches, j)
		case j.tests != nil && !j.tests.single:
			for _, test := range j.tests.names {
				if matcher.MatchString(j.name + ":" + test) {
					matches = append(matches, j.withTest(*j.tests, test))
				}
			}
		}
	}
	return matches
}

// sortJobs puts the jobs that failed last time first. Then come the longest, because a long job that
// starts late leaves cores idle at the end. A slice takes those first whose last pass is oldest.
func sortJobs(jobs []*job, history map[string]record, slice bool) {
	slices.SortStableFunc(jobs, func(a, b *job) int {
		first, second := history[a.name], history[b.name]
		age := 0
		if slice {
			age = first.LastPass.Compare(second.LastPass)
		}
		return cmp.Or(compareBool(second.failed(), first.failed()), age, cmp.Compare(b.cost.seconds, a.cost.seconds))
	})
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// batchSize is the number of test programs that one go command compiles. The command needs about a
// second to load the packages, and no job can start before its whole batch is compiled.
const batchSize = 16

// withPreparations returns the jobs, each after all that it needs. It adds the jobs that compile the
// test programs. The gates follow the first of those: the tests then run while the gates do.
func withPreparations(jobs []*job) (list []*job) {
	addCompilers(jobs)
	var add func(j *job)
	add = func(j *job) {
		if !slices.Contains(list, j) {
			for _, need := range j.needs {
				add(need)
			}
			list = append(list, j)
		}
	}
	if first := slices.IndexFunc(jobs, func(j *job) bool { return j.tests != nil }); first >= 0 {
		add(jobs[first])
	}
	for _, j := range jobs {
		if j.gate {
			add(j)
		}
	}
	for _, j := range jobs {
		add(j)
	}
	return list
}

// addCompilers adds to the needs of each job the one that compiles its test program.
func addCompilers(jobs []*job) {
	type batch struct {
		job  *job
		size int
	}
	open := map[string]*batch{} // by the directory of its programs
	compilers := map[string]*job{}
	count := 0
	for _, j := range jobs {
		if j.tests == nil || j.tests.program == "" {
			continue
		}
		if program, dir := j.tests.program, filepath.Dir(j.tests.program); compilers[program] == nil {
			if open[dir] == nil || open[dir].size == batchSize {
				count++
				open[dir] = &batch{job: newCompiler("compile-"+strconv.Itoa(count), j.tests.set, dir)}
			}
			b := open[dir]
			b.job.args, b.size, compilers[program] = append(b.job.args, j.tests.pkg.importPath), b.size+1, b.job
		}
		j.needs = append(slices.Clip(j.needs), compilers[j.tests.program])
	}
}

// newCompiler returns a job that compiles into dir the tests of the packages that are added to its
// arguments. Like go test itself, it leaves out the symbols.
func newCompiler(name string, set *testSet, dir string) *job {
	args := []string{"go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-tags", set.Tags, "-race=" + strconv.FormatBool(set.Race), "-o", dir + "/"}
	// Fewer garbage collections save 20% of the compiler's time.
	return &job{name: name, lane: laneCompile, prepares: true, args: args, env: append([]string{"GOGC=300"}, set.environment()...)}
}
