package refusal

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"clusd/internal/text/usertext"
)

var client = netip.MustParseAddr("192.0.2.1")

func TestEntriesSurviveARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "refused.json")
	for range 2 {
		l, stop := Open(path, func(err error) { t.Error(err) })
		l.SetClient(client, "Windows 10.0.20348")
		l.Add(Query, `SELECT * FROM A WHERE Key = 'se\'cret' OR B = "other"`, client)
		l.Add(Class, "A", netip.Addr{})
		stop()
	}
	l, err := Load(path)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range l.Entries() {
		got = append(got, fmt.Sprintf("%s|%s|%d|%s", e.Kind, e.What, e.Count, e.Clients))
	}
	want := []string{"class|A|2|[]", `query|SELECT * FROM A WHERE Key = '' OR B = ""|2|[Windows 10.0.20348]`}
	if !slices.Equal(got, want) {
		t.Errorf("entries = %q, want %q", got, want)
	}
}

func TestDamagedFileIsReportedAndReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "refused.json")
	if err := os.WriteFile(path, []byte("[{"), 0o600); err != nil {
		t.Fatal(err)
	}
	var reported error
	l, stop := Open(path, func(err error) { reported = err })
	l.Add(Class, "A", client)
	stop()
	if l, err := Load(path); reported == nil || err != nil || len(l.Entries()) != 1 {
		t.Errorf("reported %v; then loaded %v, %v", reported, l.Entries(), err)
	}
}

func TestOneKindCannotDisplaceAnother(t *testing.T) {
	var l Log
	l.Add(Class, "A", client)
	for i := range 3 * maxEntries {
		l.Add(Interface, fmt.Sprint(i), client)
	}
	if list := l.Entries(); len(list) != maxEntries+1 || list[0].Kind != Class {
		t.Errorf("%d entries, the first is %v", len(list), list[0])
	}
}

func FuzzScrub(f *testing.F) {
	f.Add("a\x1b[2J 'b\\'c' \"d")
	f.Fuzz(func(t *testing.T, s string) {
		got := scrub(s, 20)
		if utf8.RuneCountInString(got) > 20 || strings.ContainsFunc(got, usertext.Unsafe) || scrub(got, 20) != got {
			t.Errorf("scrub(%q) = %q", s, got)
		}
	})
}
