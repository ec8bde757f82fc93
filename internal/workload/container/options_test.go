package container

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"

	"clusd/internal/text/usertext"
)

// The spelling that a refusal suggests reads back as the separate options.
func FuzzSeparateOptions(f *testing.F) {
	f.Add(`-p 80:80 -v /a:/b:ro,z --env 'A="b c"'`)
	f.Fuzz(func(t *testing.T, item string) {
		options, err := separateOptions(item)
		if err != nil || strings.ContainsAny(item, "\r\n") {
			return
		}
		got, err := csv.NewReader(strings.NewReader(usertext.SpellList(options))).Read()
		if err != nil || !slices.Equal(got, options) {
			t.Errorf("%q reads back as %q: %v", options, got, err)
		}
	})
}
