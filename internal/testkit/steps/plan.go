package main

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// step is a named command.
type step struct {
	Name string
	Run  string // for the shell
	Gate bool   // a failure ends the run

	// A step with packages is a part: it divides the tests with the others that have the same Run.
	Packages []string // each is ./DIRECTORY or ./DIRECTORY/...
	Tests    string   // a pattern for go test -run; empty for all tests
}

// plan has the steps in the order in which they run.
type plan []step

var stepName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]*$`)

func readPlan(in io.Reader) (plan, error) {
	var p plan
	decoder := yaml.NewDecoder(in)
	decoder.KnownFields(true)
	if err := decoder.Decode(&p); err != nil {
		return nil, err
	}
	if len(p) == 0 {
		return nil, errors.New("it has no steps")
	}
	for i, s := range p {
		switch {
		case !stepName.MatchString(s.Name):
			return nil, fmt.Errorf("invalid step name %q: use lower-case letters, digits and hyphens", s.Name)
		case p.index(s.Name) != i:
			return nil, fmt.Errorf("two steps have the name %s", s.Name)
		case s.Run == "":
			return nil, fmt.Errorf("step %s has no command", s.Name)
		case s.Tests != "" && len(s.Packages) == 0:
			return nil, fmt.Errorf("step %s has tests, but no packages", s.Name)
		}
	}
	return p, nil
}

func (p plan) index(name string) int {
	return slices.IndexFunc(p, func(s step) bool { return s.Name == name })
}

// checkNames returns an error that lists all steps, if one of the names is unknown.
func (p plan) checkNames(names []string) error {
	for _, name := range names {
		if p.index(name) >= 0 {
			continue
		}
		var list strings.Builder
		for _, s := range p {
			list.WriteString("\n  " + s.Name)
		}
		return fmt.Errorf("unknown step %q; the steps are:%s", name, &list)
	}
	return nil
}
