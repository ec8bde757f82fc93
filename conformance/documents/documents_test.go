package documents

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestBlocks checks that every block for a machine is run: the tests of some package must name the
// page and the machine. An sh block without a machine must say why it is not run.
func TestBlocks(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	tests := map[string]string{} // by directory
	files, err := filepath.Glob("../*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		tests[filepath.Dir(file)] += read(file)
	}
	typed := func(page, machine string) bool {
		for _, text := range tests {
			if strings.Contains(text, page+`"`) && strings.Contains(text, `"`+machine+`"`) {
				return true
			}
		}
		return false
	}
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	block := regexp.MustCompile("(?m)^```(sh|console)\\b ?(.*)$")
	for _, page := range pages {
		for _, m := range block.FindAllStringSubmatch(read(page), -1) {
			switch where := m[2]; {
			case where == "" && m[1] == "console", where != "" && typed(filepath.Base(page), where), strings.HasPrefix(where, "# ") && m[1] == "sh":
			default:
				t.Errorf("%s: no test runs the block %s", page, m[0])
			}
		}
	}
}

// Markdown hides the info string of a block. On the pages that are read in an emergency, each block
// for a machine must therefore name it in its first line.
func TestMachinesAreVisible(t *testing.T) {
	block := regexp.MustCompile("(?m)^```(?:sh|console) \\w+\n(.*)$")
	for _, page := range []string{"backup", "cluster", "quorum", "troubleshooting"} {
		text, err := os.ReadFile("../../docs/" + page + ".md")
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range block.FindAllStringSubmatch(string(text), -1) {
			if !strings.HasPrefix(m[1], "# on ") {
				t.Errorf("%s.md: the reader cannot see the machine of\n%s", page, m[0])
			}
		}
	}
}

// The procedure for forced quorum names its machines in a safe order, and shows --force-quorum only
// for the chosen node.
func TestForcedQuorumOrder(t *testing.T) {
	steps, err := Read("../../docs/cluster.md")
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, s := range steps {
		if s.Section != "When a majority is lost for good" {
			continue
		}
		order = append(order, s.Machine)
		if strings.Contains(s.Command, "--force-quorum") && s.Machine != "CHOSEN" ||
			strings.Contains(s.Command, "--prevent-quorum") && s.Machine != "RETURNING" {
			t.Errorf("the page shows for %q: %s", s.Machine, s.Command)
		}
	}
	if got, want := strings.Join(slices.Compact(order), " "), "SURVIVOR UNCHOSEN CHOSEN RETURNING"; got != want {
		t.Errorf("the machines are %q, want %q", got, want)
	}
}
