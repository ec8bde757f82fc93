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
