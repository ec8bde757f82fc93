package documents

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../.."

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func pages(t *testing.T) []string {
	t.Helper()
	list, err := Pages(root)
	if err != nil || len(list) < 2 {
		t.Fatalf("%d pages, %v", len(list), err)
	}
	return list
}

// TestBlocks checks that every block for a machine is run: the tests of some package must name the
// page and the machine. An sh block without a machine must say why it is not run.
func TestBlocks(t *testing.T) {
	tests := map[string]string{} // by directory
	files, err := filepath.Glob("../*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		tests[filepath.Dir(file)] += read(t, file)
	}
	typed := func(page, machine string) bool {
		for _, text := range tests {
			if strings.Contains(text, page+`"`) && strings.Contains(text, `"`+machine+`"`) {
				return true
			}
		}
		return false
	}
	block := regexp.MustCompile("(?m)^```(sh|console|yaml|xml)\\b ?(.*)$")
	for _, page := range pages(t) {
		for _, m := range block.FindAllStringSubmatch(read(t, page), -1) {
			switch where := m[2]; {
			case where == "" && m[1] != "sh", where != "" && typed(filepath.Base(page), where), strings.HasPrefix(where, "# ") && m[1] == "sh":
			default:
				t.Errorf("%s: no test runs the block %s", page, m[0])
			}
		}
	}
}

// Markdown hides the info string of a block, so a block for a machine names it in its first line.
func TestMachinesAreVisible(t *testing.T) {
	block := regexp.MustCompile("(?m)^```(?:sh|console) \\w+\n(.*)$")
	for _, page := range pages(t) {
		for _, m := range block.FindAllStringSubmatch(read(t, page), -1) {
			if !strings.HasPrefix(m[1], "# on ") {
				t.Errorf("%s: the reader cannot see the machine of\n%s", page, m[0])
			}
		}
	}
}

// The procedure for forced quorum names its machines in a safe order, and shows --force-quorum only
// for the chosen node.
func TestForcedQuorumOrder(t *testing.T) {
	steps, err := Read("../../docs/guides/quorum-lost.md")
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, s := range steps {
		order = append(order, s.Machine)
		if strings.Contains(s.Command, "--force-quorum") && s.Machine != "CHOSEN" ||
			strings.Contains(s.Command, "--prevent-quorum") && s.Machine != "RETURNING" {
			t.Errorf("the page shows for %q: %s", s.Machine, s.Command)
		}
	}
	if got, want := strings.Join(slices.Compact(order), " "), "SURVIVOR UNCHOSEN CHOSEN RETURNING RECOVERED"; got != want {
		t.Errorf("the machines are %q, want %q", got, want)
	}
}

// The emergency pages repeat the command that takes db.key out of a TPM, so that the reader needs
// no other page. A test runs only the original, so the copies must not differ from it.
func TestKeyCommandIsTheSame(t *testing.T) {
	command := regexp.MustCompile("(?ms)^test -L /var/lib/clusd/db.key .*?^```$")
	found := map[string][]string{} // the pages by their command
	for _, page := range pages(t) {
		for _, text := range command.FindAllString(read(t, page), -1) {
			found[text] = append(found[text], page)
		}
	}
	if len(found) != 1 {
		t.Errorf("the pages must show one command, but show %q", found)
	}
}
