package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every option of the grammar is used in one of clusctl's transcripts.
func TestTranscriptsCoverAllOptions(t *testing.T) {
	files, err := filepath.Glob("../../testdata/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	nested, err := filepath.Glob("../../testdata/*/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	command := regexp.MustCompile(`(?m)^(?:! )?exec (cl\w+ .*)`)
	shellWord := regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)
	called := map[string]bool{}
	for _, file := range append(files, nested...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range command.FindAllStringSubmatch(string(text), -1) {
			args := shellWord.FindAllString(strings.ReplaceAll(m[1], "'/", "/"), -1)
			if !Matches(args) {
				continue
			}
			x := &call{env: Env{SetHost: func(string) {}}, given: map[string]string{}}
			if option := x.option(x.words(grammar(), args[1:])); option != nil {
				called[x.noun.word+" /"+option.word] = true
			}
		}
	}
	for _, noun := range grammar() {
		for _, option := range noun.options {
			if name := noun.word + " /" + option.word; !called[name] {
				t.Errorf("no transcript in testdata runs cluster %s", name)
			}
		}
	}
}
