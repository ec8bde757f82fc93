package main

import (
	"fmt"
	"slices"
	"strings"
)

// selection is the work of one go test: its packages, and its flags -run and -skip.
type selection struct {
	packages  []string
	run, skip string
}

// environment returns the variables from which the Makefile takes the selection.
func (s selection) environment() []string {
	return []string{"PKG=" + strings.Join(s.packages, " "), "PART_RUN=" + s.run, "PART_SKIP=" + s.skip}
}

// listPackages returns the packages of all tiers, each as ./DIRECTORY.
func listPackages() ([]string, error) {
	out, err := output("go", "list", "-e", "-tags", "long", "-f", ".{{slice .ImportPath (len .Module.Path)}}", "./...")
	return strings.Fields(out), err
}

// matches reports whether a pattern of step.Packages covers a package.
func matches(pattern, pkg string) bool {
	prefix, below := strings.CutSuffix(pattern, "...")
	return pattern == pkg || below && strings.HasPrefix(pkg+"/", prefix)
}

func (s step) covers(pkg string) bool {
	return slices.ContainsFunc(s.Packages, func(pattern string) bool { return matches(pattern, pkg) })
}

// selections returns the tests of a part that no earlier part has taken. It needs several
// selections if its packages must skip different tests.
func (p plan) selections(part step, packages []string) ([]selection, error) {
	for _, pattern := range part.Packages {
		if !slices.ContainsFunc(packages, func(pkg string) bool { return matches(pattern, pkg) }) {
			return nil, fmt.Errorf("no package matches %s", pattern)
		}
	}
	var list []selection
	for _, pkg := range packages {
		skip, all := p[:p.index(part.Name)].taken(part.Run, pkg)
		if all || !part.covers(pkg) {
			continue
		}
		i := slices.IndexFunc(list, func(s selection) bool { return s.skip == skip })
		if i < 0 {
			i = len(list)
			list = append(list, selection{run: part.Tests, skip: skip})
		}
		list[i].packages = append(list[i].packages, pkg)
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("earlier parts have taken all tests of %s", strings.Join(part.Packages, " "))
	}
	return list, nil
}

// taken returns a pattern for the tests of a package that the parts with a command run, or reports
// that they run all.
func (p plan) taken(command, pkg string) (pattern string, all bool) {
	var patterns []string
	// go test uses the first alternative that matches, so a test must precede its subtests.
	for _, s := range slices.Backward(p) {
		if s.Run == command && s.covers(pkg) {
			patterns = append(patterns, s.Tests)
		}
	}
	return strings.Join(patterns, "|"), slices.Contains(patterns, "")
}
