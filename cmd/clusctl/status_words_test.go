package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"clusd/opnums/client"
)

// The page of concepts defines each class of objects that status names, and each of its states.
func TestConceptsDefineStates(t *testing.T) {
	const (
		manual   = "docs/explanations/concepts.md"
		maxState = 0xff // the highest number of a state in ClusAPI is 0x82
	)
	page, err := os.ReadFile("../../" + manual)
	if err != nil {
		t.Fatal(err)
	}
	for _, class := range append([]*client.Class{client.Resources}, examined...) {
		var rows []string
		for state := range uint32(maxState + 1) {
			if name := class.StateName(state); !strings.HasPrefix(name, "Unknown") {
				rows = append(rows, fmt.Sprintf("| %s | **%s** |", class.Noun, name))
			}
		}
		if len(rows) == 0 {
			t.Errorf("class %s has no states", class.Noun)
		}
		for _, want := range append(rows, "**"+class.Noun+"**") {
			if !strings.Contains(string(page), want) {
				t.Errorf("%s lacks %s", manual, want)
			}
		}
	}
}
