package sourcecheck

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Every file of the two largest packages matches a row of its map, and every pattern matches a file.
func TestMapsNameAllFiles(t *testing.T) {
	root := os.DirFS("../../..")
	filePattern := regexp.MustCompile("`([^`]+\\.go)`")
	for dir, page := range map[string]string{"failover": "failover/DESIGN.md", "opnums/admin": "opnums/DESIGN.md"} {
		text, err := fs.ReadFile(root, page)
		_, table, found := strings.Cut(string(text), "| files | subject |")
		if !found {
			t.Fatalf("%s has no table of files: %v", page, err)
		}
		table, _, _ = strings.Cut(table, "\n\n")
		unlisted := sourceFiles(t, root, dir+"/*.go")
		for _, match := range filePattern.FindAllStringSubmatch(table, -1) {
			listed := sourceFiles(t, root, dir+"/"+match[1])
			if len(listed) == 0 {
				t.Errorf("%s lists %s, which matches no file", page, match[1])
			}
			unlisted = slices.DeleteFunc(unlisted, func(file string) bool { return slices.Contains(listed, file) })
		}
		for _, file := range unlisted {
			t.Errorf("%s needs a place in the table of %s", file, page)
		}
	}
}

func sourceFiles(t *testing.T, root fs.FS, pattern string) []string {
	t.Helper()
	files, err := fs.Glob(root, pattern)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(files, func(file string) bool { return strings.HasSuffix(file, "_test.go") })
}
