package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
)

// lane says how a job gets its turn. The jobs of a named lane run one at a time, on the CPU time that
// the others leave. Two compilers at once would compile the same packages.
type lane string

const (
	byCost      lane = ""
	laneInstall lane = "install"
	laneCompile lane = "compile"
	laneVirtual lane = "virtual"
)

// job is one command of a run.
type job struct {
	name     string // of a step, SET:PACKAGE, or SET:PACKAGE:TEST
	tier     string
	lane     lane
	needs    []*job
	prepares bool // it only serves other jobs, so it always runs if they do
	gate     bool // its failure ends the run
	isolated bool // it runs in a sandbox
	args     []string
	env      []string
	dir      string // relative to the root of the source tree
	tests    *testRun
	cost     cost
}

// testRun is the part of a job that runs tests of one package.
type testRun struct {
	set     *testSet
	pkg     testPackage
	names   []string // each of them must report a result
	program string   // the compiled tests, or "" if the set has its own command
	single  bool     // the job is for one test, and not for its package

	seesMachine bool // see sandbox.Command
}

// allJobs returns the checks and tests of both tiers. Their needs are the preparations. It fails if
// a test is in no job.
func (p *plan) allJobs(c *catalog) ([]*job, error) {
	preparations := map[string]*job{}
	needs := func(names []string) (list []*job) {
		for _, name := range names {
			list = append(list, preparations[name])
		}
		return list
	}
	for _, s := range p.Preparations {
		j := s.job(needs(s.Needs))
		j.prepares, preparations[s.Name] = true, j
	}
	var jobs []*job
	for _, s := range p.Checks {
		jobs = append(jobs, s.job(needs(s.Needs)))
	}
	for i := range p.Sets {
		tests, err := p.jobsOfSet(c, &p.Sets[i], needs(p.Sets[i].Needs))
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, tests...)
	}
	return jobs, p.checkCoverage(c, jobs)
}

func (s step) job(needs []*job) *job {
	j := &job{name: s.Name, tier: s.Tier, lane: laneCompile, needs: needs, gate: s.Gate, isolated: s.Isolated, args: shell(s.Run)}
	switch {
	case s.Isolated:
		j.lane = byCost
	case s.Installs:
		j.lane = laneInstall
	}
	return j
}

func shell(command string) []string { return []string{"bash", "-euc", command} }

// buildTags returns the tags that select the set's files.
func (s *testSet) buildTags() string {
	if s.Race {
		return s.Tags + ",race"
	}
	return s.Tags
}

// environment returns the variables with which the set is compiled and run.
func (s *testSet) environment() []string {
	if s.Race {
		return append([]string{"CGO_ENABLED=1"}, s.Env...)
	}
	return s.Env
}

func (p *plan) jobsOfSet(c *catalog, set *testSet, needs []*job) (jobs []*job, err error) {
	packages, err := c.packages(set.buildTags())
	if err != nil {
		return nil, err
	}
	namesakes := map[string]int{} // go test names a program after the last element of its package
	for _, pkg := range packages {
		base := filepath.Base(pkg.importPath)
		run := testRun{set: set, pkg: pkg}
		if set.Run == "" {
			run.program = filepath.Join(testPrograms, set.buildTags(), strconv.Itoa(namesakes[base]), base+".test")
		}
		namesakes[base]++
		if set.Packages.match(pkg.dir) {
			jobs = append(jobs, p.jobsOfPackage(run, needs)...)
		}
	}
	if len(jobs) == 0 {
		return nil, fmt.Errorf("the set %s in %s has no test", set.Name, planFile)
	}
	return jobs, nil
}

// jobsOfPackage returns a job for each test that the plan splits off, and one for the rest.
func (p *plan) jobsOfPackage(run testRun, needs []*job) (jobs []*job) {
	template := job{tier: run.set.Tier, needs: needs, isolated: true}
	if run.program != "" && p.Virtual.match(run.pkg.dir) {
		template.lane = laneVirtual
	}
	var rest []string
	for _, test := range run.pkg.tests {
		single := run
		single.seesMachine = matchesTest(p.SeeMachine, run.pkg.dir, test)
		switch {
		case !run.set.Tests.match(test) || matchesTest(p.Elsewhere, run.pkg.dir, test):
		case matchesTest(p.Split, run.pkg.dir, test):
			jobs = append(jobs, template.withTest(single, test))
		default:
			rest = append(rest, test)
			run.seesMachine = run.seesMachine || single.seesMachine
		}
	}
	if len(rest) > 0 {
		run.names, run.single = rest, false
		jobs = append(jobs, template.with(run))
	}
	return jobs
}

// withTest returns a job like j for one test.
func (j job) withTest(run testRun, test string) *job {
	run.names, run.single = []string{test}, true
	return j.with(run)
}

// with returns a job like j that runs the given tests.
func (j job) with(run testRun) *job {
	j.tests = &run
	j.env = run.set.environment()
	j.name = run.set.Name + ":" + run.pkg.dir
	if run.single {
		j.name += ":" + run.names[0]
	}
	selection := "^(" + strings.Join(run.names, "|") + ")$"
	if run.program == "" {
		j.args, j.env = shell(run.set.Run), append([]string{"PKG=./" + run.pkg.dir, "TESTS=" + selection}, j.env...)
		return &j
	}
	j.dir, j.args = run.pkg.dir, nil
	if run.set.Wrapper != "" {
		j.args = []string{rootVariable + "/" + run.set.Wrapper}
	}
	j.args = append(j.args, rootVariable+"/"+run.program, "-test.v=test2json", "-test.paniconexit0")
	if len(run.names) < len(run.pkg.tests) { // a TestMain may check more if all tests run
		j.args = append(j.args, "-test.run="+selection)
	}
	for _, f := range run.set.Flags {
		if f.Packages.match(run.pkg.dir) {
			j.args = append(j.args, f.Flags...)
		}
	}
	return &j
}

// rootVariable stands for the root of the source tree in the arguments and variables of a job.
const rootVariable = "$ROOT"

// checkCoverage fails for each test that no job runs. CI must run the tier system, and the long tier
// must run every test, whatever its build tags are.
func (p *plan) checkCoverage(c *catalog, jobs []*job) error {
	var errs []error
	for _, tier := range []struct{ name, tags string }{{tierCI, "system"}, {tierLong, "long"}} {
		covered := map[testID]bool{}
		for _, j := range jobs {
			if j.tests != nil && j.tests.set.covers(tier.name, tier.tags) {
				for _, test := range j.tests.names {
					covered[testID{j.tests.pkg.dir, test}] = true
				}
			}
		}
		packages, err := c.packages(tier.tags)
		if tier.name == tierLong {
			packages, err = c.everyFile()
		}
		errs = append(errs, err)
		for _, pkg := range packages {
			for _, test := range pkg.tests {
				if id := (testID{pkg.dir, test}); !covered[id] && !matchesTest(p.Elsewhere, pkg.dir, test) {
					errs = append(errs, fmt.Errorf("%s is in no job of the tier %s: check its build tags and %s", id, tier.name, planFile))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// covers reports whether the set runs its tests in a tier as go test does with the given tags.
func (s *testSet) covers(tier, tags string) bool {
	plain := !s.Race && s.Run == "" && s.Wrapper == ""
	return plain && s.Tier == tier && s.Tags == tags
}
