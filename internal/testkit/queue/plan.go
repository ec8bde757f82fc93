package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// The files of the queue, relative to the root of the source tree.
const (
	planFile     = ".ci/jobs.yaml"
	costsFile    = ".ci/costs.tsv"
	skipsFile    = ".ci/skips.txt"
	recordsDir   = ".cache/results"
	logsDir      = ".cache/logs"
	testPrograms = ".cache/tests"
)

// The tiers that the queue runs.
const (
	tierCI   = "ci"
	tierLong = "long"
)

// plan is the content of planFile, which explains each field.
type plan struct {
	Budget       float64
	Preparations []step
	Checks       []step
	Sets         []testSet
	Split        []testPattern
	Virtual      packagePatterns
	SeeMachine   []testPattern `yaml:"see-machine"`
	Elsewhere    []testPattern
}

// step is a named shell command.
type step struct {
	Name, Run, Tier string
	Needs           []string
	Installs        bool
	Gate, Isolated  bool
}

// testSet is one way to compile and run the tests of some packages.
type testSet struct {
	Name, Tier, Tags string
	Race             bool
	Packages         packagePatterns
	Tests            pattern
	Needs            []string
	Env              []string
	Flags            []packageFlags
	Wrapper          string
	Run              string
}

// packageFlags are flags for the test programs of some packages.
type packageFlags struct {
	Packages packagePatterns
	Flags    []string
}

// testPattern selects top-level tests.
type testPattern struct {
	Packages packagePatterns
	Tests    pattern
}

func matchesTest(patterns []testPattern, dir, test string) bool {
	return slices.ContainsFunc(patterns, func(p testPattern) bool { return p.Packages.match(dir) && p.Tests.match(test) })
}

// pattern is a regular expression. The zero value matches everything.
type pattern struct{ expression *regexp.Regexp }

func (p *pattern) UnmarshalText(text []byte) (err error) {
	p.expression, err = regexp.Compile(string(text))
	return err
}

func (p pattern) match(name string) bool {
	return p.expression == nil || p.expression.MatchString(name)
}

// packagePatterns select packages by DIRECTORY, DIRECTORY/... or "...". A pattern that begins with "!"
// takes packages away again.
type packagePatterns []string

func (patterns packagePatterns) match(dir string) (found bool) {
	for _, text := range patterns {
		p, negated := strings.CutPrefix(text, "!")
		if prefix, below := strings.CutSuffix(p, "..."); p == dir || below && strings.HasPrefix(dir+"/", prefix) {
			found = !negated
		}
	}
	return found
}

func readPlan() (*plan, error) {
	text, err := os.ReadFile(planFile)
	if err != nil {
		return nil, err
	}
	p, err := parsePlan(string(text))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", planFile, err)
	}
	return p, nil
}

func parsePlan(text string) (*plan, error) {
	var p plan
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&p); err != nil {
		return nil, err
	}
	return &p, p.check()
}

var validName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

// check refuses the mistakes that would silently leave something out.
func (p *plan) check() error {
	var errs []error
	var names, preparations []string
	add := func(name string, needs []string) {
		if !validName.MatchString(name) || slices.Contains(names, name) {
			errs = append(errs, fmt.Errorf("invalid name %q: use lower-case letters, digits and hyphens, and each name once", name))
		}
		names = append(names, name)
		for _, need := range needs {
			if !slices.Contains(preparations, need) {
				errs = append(errs, fmt.Errorf("%s needs %s, which is no earlier preparation", name, need))
			}
		}
	}
	checkTier := func(name, tier string) {
		if tier != tierCI && tier != tierLong {
			errs = append(errs, fmt.Errorf("%s has the tier %q: use %s or %s", name, tier, tierCI, tierLong))
		}
	}
	for i, s := range slices.Concat(p.Preparations, p.Checks) {
		add(s.Name, s.Needs)
		if s.Run == "" {
			errs = append(errs, fmt.Errorf("%s has no command", s.Name))
		}
		if i < len(p.Preparations) {
			preparations = append(preparations, s.Name)
		} else {
			checkTier(s.Name, s.Tier)
		}
	}
	for _, s := range p.Sets {
		add(s.Name, s.Needs)
		checkTier(s.Name, s.Tier)
	}
	return errors.Join(errs...)
}
