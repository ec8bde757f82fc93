package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Every supported option of the grammar is used in one of clusctl's transcripts.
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
			args := shellWord.FindAllString(m[1], -1)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "'", "")
			}
			if !Matches(args) {
				continue
			}
			c, parseErr := parse(args[1:])
			if parseErr != nil {
				continue
			}
			for _, s := range c.steps {
				called[c.noun.word+" /"+s.option.word] = true
			}
		}
	}
	for _, noun := range grammar() {
		for _, option := range noun.options {
			if name := noun.word + " /" + option.word; !called[name] && option.unsupported == "" {
				t.Errorf("no transcript in testdata runs cluster %s", name)
			}
		}
	}
}
