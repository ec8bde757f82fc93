package cmdlets

import (
	"cmp"
	"encoding/csv"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/clusdb/schema"
	"clusd/opnums"
	"clusd/opnums/admin"
)

var update = flag.Bool("update", false, "rewrite the tables in docs/reference/windows-cmdlets.md")

const (
	root   = "../../../"
	page   = root + "docs/reference/windows-cmdlets.md"
	script = root + "packaging/windows/Test-Clusd.ps1"
)

// cmdlet is a row of cmdlets.csv.
type cmdlet struct {
	name, since, served string
	calls               []string
	client, test, note  string
}

func read(t *testing.T, pattern string, keep func(file string) bool) string {
	t.Helper()
	files, _ := filepath.Glob(pattern) // only a bad pattern is an error
	var all strings.Builder
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if keep == nil || keep(file) {
			all.Write(b)
		}
	}
	return all.String()
}

func load(t *testing.T) (list []cmdlet) {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(read(t, "cmdlets.csv", nil))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows[1:] {
		list = append(list, cmdlet{r[0], r[1], r[2], strings.Fields(r[3]), r[4], r[5], r[6]})
	}
	return list
}

func count(list []cmdlet, is func(cmdlet) bool) int {
	return len(slices.DeleteFunc(slices.Clone(list), func(c cmdlet) bool { return !is(c) }))
}

func TestRows(t *testing.T) {
	list := load(t)
	if n := count(list, func(c cmdlet) bool { return c.since == "2022" }); n != 109 {
		t.Errorf("Windows Server 2022 has 109 cmdlets, and the table %d", n)
	}
	for _, c := range list {
		refused := slices.ContainsFunc(c.calls, func(call string) bool { return call[0] == '!' })
		switch {
		case count(list, func(other cmdlet) bool { return other.name == c.name }) > 1:
			t.Errorf("%s has several rows", c.name)
		case len(c.calls) == 0 || !slices.Contains([]string{"yes", "partly", "no"}, c.served) || refused == (c.served == "yes"):
			t.Errorf("%s: served is %q, and the calls are %q", c.name, c.served, c.calls)
		case refused && c.note == "":
			t.Errorf("%s: no note says why it is refused", c.name)
		}
	}
}

// clusAPI returns the names of the methods and control codes that the server has.
func clusAPI(t *testing.T) map[string]bool {
	t.Helper()
	methods, err := opnums.Coverage()
	if err != nil {
		t.Fatal(err)
	}
	served := map[string]bool{}
	for _, m := range methods {
		served[m.Name] = m.Done
	}
	source := read(t, root+"opnums/admin/*.go", nil) // some codes have a row only to refuse them
	for class := range schema.ClassAffinityRule {
		for _, code := range admin.Controls(class) {
			served[code.Name] = !strings.Contains(source, `"`+code.Name+`", run: refuse(`)
		}
	}
	return served
}

// The server has every call that the table does not mark as refused. ClusAPI's tables are asked.
// The other protocols export none, so their source files must have the name.
func TestCallsAreServed(t *testing.T) {
	served := clusAPI(t)
	code := func(dir string) string {
		return read(t, root+dir+"/*.go", func(file string) bool { return !strings.HasSuffix(file, "_test.go") })
	}
	sources := map[string]string{"svcctl": code("opnums/svcctl"), "csvp": code("internal/frontend/csvp"), "wmi": code("internal/frontend/mscluster")}
	for _, c := range load(t) {
		for _, call := range c.calls {
			protocol, name, other := strings.Cut(call, ":")
			ok := call[0] == '!' || protocol == "other" || served[call]
			if other && !ok {
				ok = !slices.ContainsFunc(strings.Split(name, "."), func(word string) bool {
					return !regexp.MustCompile(`\b` + word + `\b`).MatchString(sources[protocol])
				})
			}
			if !ok {
				t.Errorf("%s: %s is not served", c.name, call)
			}
		}
	}
}

func TestProofsExist(t *testing.T) {
	for _, c := range load(t) {
		if c.test == "" && c.client == "" {
			continue
		}
		dir, function, _ := strings.Cut(c.test, ".")
		source := read(t, root+dir+"/*_test.go", nil)
		switch {
		case c.client == "" || !strings.Contains(source, "\nfunc "+function+"(t *testing.T)"):
			t.Errorf("%s: the client is missing, or there is no test %s", c.name, c.test)
		case strings.HasPrefix(function, "TestWindows") && !regexp.MustCompile(`\{"[^"]*\b`+c.name+`[ "]`).MatchString(source):
			t.Errorf("%s: no step of %s has its name", c.name, c.test)
		}
	}
}

// The script has one step for each served cmdlet, and that step runs the cmdlet.
func TestScriptCoversServedCmdlets(t *testing.T) {
	text := read(t, script, nil)
	if strings.ContainsFunc(text, func(r rune) bool { return r > '~' }) {
		t.Error("the script is not ASCII, so Windows PowerShell would read it in the wrong code page")
	}
	steps := map[string]string{}
	for _, step := range strings.Split(text, "Step '")[1:] {
		name, body, _ := strings.Cut(step, "'")
		steps[name] = body
	}
	for _, c := range load(t) {
		if runs := regexp.MustCompile(`\b` + c.name + `\b`).MatchString(steps[c.name]); runs != (c.served == "yes") {
			t.Errorf("%s: served is %q, and a step runs it: %v", c.name, c.served, runs)
		}
	}
}

func summary(list []cmdlet) string {
	served := func(c cmdlet) bool { return c.since == "2022" && c.served == "yes" }
	return fmt.Sprintf("clusd serves every known call of **%d of the 109 cmdlets** of Windows Server 2022. For %d of those, a test makes the calls with an independent client.",
		count(list, served), count(list, func(c cmdlet) bool { return served(c) && c.test != "" }))
}

// describe returns a call as the page shows it.
func describe(call string) string {
	call = strings.TrimPrefix(call, "!")
	if protocol, name, ok := strings.Cut(call, ":"); ok {
		return map[string]string{"svcctl": "svcctl ", "csvp": "MS-CSVP ", "wmi": "WMI "}[protocol] + name
	}
	return strings.TrimPrefix(strings.TrimPrefix(call, "RESOURCE_TYPE_"), "RESOURCE_")
}

func tables(list []cmdlet) string {
	var served, refused strings.Builder
	var reasons []string
	names := map[string][]string{} // by reason
	for _, c := range list {
		var calls []string
		for _, call := range c.calls {
			calls = append(calls, describe(call))
		}
		name := "`" + c.name + "`"
		if c.since != "2022" {
			name += " (" + c.since + ")"
		}
		if c.served != "yes" {
			reason := fmt.Sprintf("%s | %s | %s", strings.Join(calls, ", "), c.served, c.note)
			if names[reason] = append(names[reason], name); len(names[reason]) == 1 {
				reasons = append(reasons, reason)
			}
			continue
		}
		fmt.Fprintf(&served, "| %s | %s | %s | %s |\n", name, strings.Join(calls, ", "), cmp.Or(c.client, "none"), c.note)
	}
	for _, reason := range reasons {
		fmt.Fprintf(&refused, "| %s | %s |\n", strings.Join(names[reason], ", "), reason)
	}
	return summary(list) + "\n\n## Served\n\n| cmdlet | calls | independent client | notes |\n|---|---|---|---|\n" + served.String() +
		"\n## Not served\n\n(2025) marks a cmdlet that is new in Windows Server 2025.\n\n| cmdlets | calls | served | why |\n|---|---|---|---|\n" + refused.String()
}

func TestPage(t *testing.T) {
	const begin, end = "<!-- Generated from internal/frontend/cmdlets/cmdlets.csv. -->\n", "<!-- End of the generated part. -->\n"
	list := load(t)
	t.Log(summary(list))
	text := read(t, page, nil)
	before, _, _ := strings.Cut(text, begin)
	_, after, ok := strings.Cut(text, end)
	switch want := before + begin + "\n" + tables(list) + "\n" + end + after; {
	case !ok:
		t.Fatal("the page lacks the marks around its tables")
	case *update:
		if err := os.WriteFile(page, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	case text != want:
		t.Error("docs/reference/windows-cmdlets.md is stale: run go test ./internal/frontend/cmdlets -update")
	}
}
