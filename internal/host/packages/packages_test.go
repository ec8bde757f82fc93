package packages

import (
	"slices"
	"strings"
	"testing"
)

const searchOutput = `diversion by local-mail from: /lib/systemd/system/postfix.service
local diversion to: /lib/systemd/system/postfix.service.orig
postfix, libsasl2-2:amd64: /lib/systemd/system/postfix.service
`

func TestParseOwners(t *testing.T) {
	if got, want := parseOwners(searchOutput), []string{"postfix", "libsasl2-2:amd64"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Each name becomes an argument of dpkg-query, which must take it for no option and no pattern.
func FuzzParseOwners(f *testing.F) {
	f.Add(searchOutput)
	f.Add("--purge, *: /a\n")
	f.Fuzz(func(t *testing.T, output string) {
		for _, name := range parseOwners(output) {
			if strings.HasPrefix(name, "-") || strings.ContainsAny(name, "*?[ \n") {
				t.Errorf("%q is accepted", name)
			}
		}
	})
}
