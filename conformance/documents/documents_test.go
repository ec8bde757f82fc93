package documents

import (
	"os"
	"path/filepath"
	"regexp"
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
