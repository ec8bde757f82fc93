package main

import (
	"slices"
	"strings"
)

// skipList has the tests that may skip, each as "package test".
type skipList []string

// parseSkips reads a list with one test on a line. A comment starts with "# ".
func parseSkips(text string) (list skipList) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, "# ")
		if fields := strings.Fields(line); len(fields) > 0 {
			list = append(list, strings.Join(fields, " "))
		}
	}
	return list
}

// allows reports whether the list has the test or one of its parents.
func (l skipList) allows(t testID) bool {
	return slices.ContainsFunc(l, func(entry string) bool { return strings.HasPrefix(t.String()+"/", entry+"/") })
}
