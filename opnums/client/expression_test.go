package client

import (
	"reflect"
	"testing"
)

func TestSets(t *testing.T) {
	for expression, want := range map[string][][]string{
		"":                                     nil,
		"[A] or [B]":                           {{"A", "B"}},
		"([a] or [b]) AND ([Data [SSD]]) ":     {{"A", "B"}, {"Data [SSD]"}},
		"[A] and [Data [SSD]] and [C [x]] and": {{"A"}, {"Data [SSD]"}, {"C [x"}},
	} {
		if got := Sets(expression, []string{"A", "B", "SSD", "data [ssd", "Data [SSD]"}); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q, not %q", expression, got, want)
		}
	}
}

func TestDependencySyntax(t *testing.T) {
	for valid, expressions := range map[bool][]string{
		true:  {"", " ", "[a]", "([a])", "[a] OR [b]", "[a]and([b] or [c]) and ([d])", "[x]] and [#]"},
		false: {"a", "#", "[a", "[a] [b]", "[a] and", "[a] or [b] and [c]", "(([a]))", "([a] and [b])", "[a] and #"},
	} {
		for _, e := range expressions {
			if _, got := ParseDependencies(e, map[string]string{"x]": "x]"}); got != valid {
				t.Errorf("%q: valid is %v", e, got)
			}
		}
	}
}
