package agent

import (
	"strings"
	"testing"
	"unicode/utf8"
)

const failedUpgradeCheck = `Performing Consistency Checks
-----------------------------
Checking cluster versions                                     ok
Checking for presence of required libraries                   fatal

Your installation references loadable libraries.  A list of problem libraries is in the file:
    /new/loadable_libraries.txt
Failure, exiting
`

func TestUpgradeFailure(t *testing.T) {
	files := map[string]string{
		"/new/loadable_libraries.txt": "could not load library \"$libdir/postgis-3\"\nIn database: maps\n",
		"/new/server.log":             "LOG:  starting\nFATAL:  first\nFATAL:  could not access file \"x\"\n",
	}
	for output, want := range map[string]string{
		"killed": "",
		failedUpgradeCheck: `Checking for presence of required libraries: Your installation references loadable libraries. ` +
			`could not load library "$libdir/postgis-3" In database: maps`,
		"Checking cluster versions   ok\nCreating dump\n*failure*\n\nConsult the last few lines of \"/new/server.log\" for\nit.\nFailure, exiting\n": `Creating dump: could not access file "x"`,
	} {
		if got := upgradeFailure(output, func(path string) string { return files[path] }); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func FuzzUpgradeFailure(f *testing.F) {
	f.Add(failedUpgradeCheck, "ERROR:  é")
	f.Fuzz(func(t *testing.T, output, file string) {
		got := upgradeFailure(output, func(string) string { return file })
		if len(got) > maxUpgradeFailure || !utf8.ValidString(got) || strings.Contains(got, "\n") {
			t.Errorf("%q is no clause", got)
		}
	})
}
