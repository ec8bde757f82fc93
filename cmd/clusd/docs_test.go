package main

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"clusd/internal/testkit/testnode"
)

// Every path that the documents mention exists.
func TestDocumentsNameFiles(t *testing.T) {
	documents, err := filepath.Glob("../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("`((?:msrpc|opnums|clusdb|cmd|conformance|docs)/[a-z0-9_/.]+)`")
	linked := regexp.MustCompile(`\]\(([a-zA-Z][^):#]*)(?:#[^)]*)?\)`)
	found := 0
	for _, d := range append(documents, "../../README.md", "../../CONTRIBUTING.md") {
		text := testnode.ReadFile(t, d)
		var paths []string
		for _, m := range named.FindAllStringSubmatch(text, -1) {
			paths = append(paths, filepath.Join("../..", m[1]))
		}
		for _, m := range linked.FindAllStringSubmatch(text, -1) {
			paths = append(paths, filepath.Join(filepath.Dir(d), m[1]))
		}
		for _, p := range paths {
			found++
			if _, err := os.Stat(p); err != nil {
				t.Errorf("%s: %v", d, err)
			}
		}
	}
	if found < 30 {
		t.Errorf("only %d files are named", found)
	}
}
