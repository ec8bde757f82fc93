package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"clusd/internal/api/health"
	"clusd/internal/testkit/advice"
)

// Every command of clusctl that a message or an emergency page names exists, with its flags.
func TestAdviceParses(t *testing.T) { advice.CheckAll(t, "../..", newApp().root()) }

// Each kind of finding has a row in advice.tsv, and the row is true as far as the source shows.
func TestAdviceIsTested(t *testing.T) {
	table, err := os.ReadFile("testdata/advice.tsv")
	texts, errTexts := advice.Texts("../..")
	if err != nil || errTexts != nil {
		t.Fatal(err, errTexts)
	}
	rows := map[string]string{}
	for line := range strings.Lines(string(table)) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		verdict, detail, _ := strings.Cut(rest, "\t")
		if strings.HasPrefix(kind, "#") {
			continue
		}
		rows[kind] = verdict
		switch {
		case verdict == "tested":
			file, name, named := strings.Cut(detail, " ")
			proof := `(?i)follow\W+` + kind + `\b`
			if named {
				proof = `func ` + name + `\(`
			}
			if test, failed := os.ReadFile("../../" + file); !regexp.MustCompile(proof).Match(test) {
				t.Errorf("%s does not follow the advice of %s (%v)", detail, kind, failed)
			}
		case verdict != "none" && (verdict != "except" || detail == ""):
			t.Errorf("the row of %s needs none, tested with a file, or except with a reason", kind)
		}
	}
	for _, text := range texts {
		for _, kind := range text.Kinds {
			if rows[kind] == "none" && regexp.MustCompile(`clusctl |clusd \S+ --`).MatchString(text.Value) {
				t.Errorf("%s: %s names a command: test it, and change its row in testdata/advice.tsv", text.Position, kind)
			}
		}
	}
	for _, kind := range health.Kinds() {
		if rows[string(kind)] == "" {
			t.Errorf("add a row for %s to testdata/advice.tsv", kind)
		}
		delete(rows, string(kind))
	}
	for kind := range rows {
		t.Errorf("testdata/advice.tsv has the unknown kind %s", kind)
	}
}
