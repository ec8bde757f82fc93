package main

import (
	"os"
	"strings"
	"testing"
)

func TestInvalidPlans(t *testing.T) {
	for text, want := range map[string]string{
		"[]":                                     "no steps",
		"[{name: ../a, run: x}]":                 "invalid step name",
		"[{name: a, run: x}, {name: a, run: z}]": "two steps",
		"[{name: a}]":                            "no command",
		"[{name: a, run: x, tests: T}]":          "no packages",
		"[{name: a, run: x, gait: true}]":        "gait",
	} {
		if _, err := readPlan(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", text, err, want)
		}
	}
}

func TestUnknownName(t *testing.T) {
	err := plan{{Name: "a"}, {Name: "b"}}.checkNames([]string{"b", "c"})
	if err == nil || err.Error() != "unknown step \"c\"; the steps are:\n  a\n  b" {
		t.Errorf("got %v", err)
	}
}

// The parts of the long tier leave out no package and no test. TestPartsDivideTests shows that no
// test is in two parts.
func TestLongTierIsComplete(t *testing.T) {
	t.Chdir("../../..")
	text, err := os.ReadFile(".ci/long.yaml")
	must(t, err)
	p, err := readPlan(strings.NewReader(string(text)))
	must(t, err)
	packages, err := listPackages()
	must(t, err)
	for _, command := range []string{"make long-part", "make race-packages", "make fuzz TAGS=long"} {
		for _, pkg := range packages {
			if _, all := p.taken(command, pkg); !all {
				t.Errorf("the parts with %q leave out tests of %s", command, pkg)
			}
		}
	}
	for _, s := range p {
		if len(s.Packages) == 0 {
			continue
		}
		if _, err := p.selections(s, packages); err != nil {
			t.Errorf("%s: %v", s.Name, err)
		}
		if s.Tests != "" && !strings.HasSuffix(s.Run, "-part") {
			t.Errorf("%s: %q cannot select tests", s.Name, s.Run)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
