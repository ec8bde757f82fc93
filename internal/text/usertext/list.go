package usertext

import (
	"slices"
	"strings"
)

// SpellList returns a list as clusctl reads it.
func SpellList(items []string) string {
	items = slices.Clone(items)
	for i, item := range items {
		if strings.ContainsAny(item, `,"`) {
			items[i] = `"` + strings.ReplaceAll(item, `"`, `""`) + `"`
		}
	}
	return strings.Join(items, ",")
}
