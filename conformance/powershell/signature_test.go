//go:build system || long

package powershell

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// parameter has the columns of testdata/parameters.tsv.
type parameter struct{ Type, Position, Aliases, Mandatory, Pipeline, Help string }

type cmdlet struct {
	Synopsis   string
	Examples   int
	Parameters map[string]parameter
}

// lines returns the lines of a file in testdata, without comments and empty lines.
func lines(t *testing.T, name string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	must(t, err)
	return slices.DeleteFunc(strings.Split(string(text), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}

// reference returns the parameters of Microsoft's cmdlets.
func reference(t *testing.T) map[string]map[string]parameter {
	t.Helper()
	all := map[string]map[string]parameter{}
	for _, line := range lines(t, "parameters.tsv") {
		f := strings.Split(line, "\t")
		if all[f[0]] == nil {
			all[f[0]] = map[string]parameter{}
		}
		all[f[0]][f[1]] = parameter{Type: f[2], Position: f[3], Aliases: f[4], Mandatory: f[5], Pipeline: f[6]}
	}
	return all
}

// sameList compares lists with commas as PowerShell does, in which order and case do not count.
func sameList(a, b string) bool {
	sorted := func(s string) []string { return slices.Sorted(strings.SplitSeq(strings.ToLower(s), ",")) }
	return slices.Equal(sorted(a), sorted(b))
}

// sameType reports whether a script can pass the same arguments. An array of strings stands for a
// StringCollection. PowerShell has no CIM client on Linux, so other types stand for those of CIM.
func sameType(got, want parameter) bool {
	return got.Type == want.Type || got.Type == "String[]" && want.Type == "StringCollection" || strings.HasPrefix(want.Type, "Cim")
}

// differences compares the parameters of one cmdlet. Any cmdlet may add -WhatIf and -Confirm.
func differences(name string, ours, theirs map[string]parameter) (list []string) {
	if theirs == nil {
		return []string{name + " has no reference page"}
	}
	for p := range ours {
		if ours[p].Help == "" {
			list = append(list, fmt.Sprintf("%s -%s has no help", name, p))
		}
		if _, ok := theirs[p]; !ok && p != "WhatIf" && p != "Confirm" {
			list = append(list, fmt.Sprintf("%s -%s is added", name, p))
		}
	}
	for p, want := range theirs {
		got, ok := ours[p]
		if !ok {
			list = append(list, fmt.Sprintf("%s -%s is missing", name, p))
			continue
		}
		if sameType(got, want) {
			got.Type = want.Type
		}
		if p == "CimSession" { // the examples on Microsoft's pages also call it -Cluster
			want.Aliases += ",Cluster"
		}
		for fact, v := range map[string][2]string{
			"type": {got.Type, want.Type}, "position": {got.Position, want.Position}, "aliases": {got.Aliases, want.Aliases},
			"mandatory": {got.Mandatory, want.Mandatory}, "pipeline": {got.Pipeline, want.Pipeline},
		} {
			if !sameList(v[0], v[1]) {
				list = append(list, fmt.Sprintf("%s -%s has %s %s, not %s", name, p, fact, v[0], v[1]))
			}
		}
	}
	return list
}

// sameLines fails the test unless a file in testdata has exactly the given lines.
func sameLines(t *testing.T, file string, got []string) {
	t.Helper()
	want := lines(t, file)
	for _, line := range slices.Sorted(slices.Values(got)) {
		if !slices.Contains(want, line) {
			t.Errorf("%s lacks: %s", file, line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("%s is wrong about: %s", file, line)
		}
	}
}

func TestSignatures(t *testing.T) {
	var ours map[string]cmdlet
	must(t, json.Unmarshal([]byte(mustOutput(t, pwsh(t, exec.Command, "& testdata/signatures.ps1"))), &ours))
	theirs := reference(t)
	var found []string
	for _, name := range slices.Sorted(maps.Keys(ours)) {
		c := ours[name]
		if c.Synopsis == "" || c.Examples == 0 {
			t.Errorf("the help of %s lacks a synopsis or an example", name)
		}
		if _, ok := c.Parameters["WhatIf"]; !ok && !strings.HasPrefix(name, "Get-") {
			found = append(found, name+" has no -WhatIf")
		}
		found = append(found, differences(name, c.Parameters, theirs[name])...)
	}
	sameLines(t, "differences.txt", found)
	table, err := os.ReadFile(inRepository(t, "internal/frontend/cmdlets/cmdlets.csv"))
	must(t, err)
	served := regexp.MustCompile(`(?m)^([\w-]+),\w*,yes,`).FindAllStringSubmatch(string(table), -1)
	if len(served) < 81 {
		t.Errorf("the server's table has only %d served cmdlets", len(served))
	}
	for _, row := range served {
		if _, ok := ours[row[1]]; !ok {
			t.Errorf("the module lacks %s", row[1])
		}
	}
}
