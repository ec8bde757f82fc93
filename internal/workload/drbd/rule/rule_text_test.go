package rule

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/drbd"
)

func TestDescribe(t *testing.T) {
	for _, c := range []struct {
		given  string
		state  drbd.State
		detail string
	}{
		{"current/current in-sync primary", drbd.Primary, ""},
		{"current/behind attached", drbd.UpToDate, ""},
		{"behind/current target", drbd.Resyncing, ""},
		{"behind/current attached", drbd.Stale, "writes that only NODE2 has"},
		{"lost/current attached", drbd.Waiting, "a full copy from NODE2"},
		{"unproven/current attached unverified", drbd.Waiting, "a full copy from NODE2"},
		{"behind/lost attached", drbd.Waiting, "NODE2 has lost its data"},
		{"attached refused", drbd.Waiting, "name the copy to keep"},
		{"attached", drbd.Waiting, "no record of which is newer"},
		{"unproven/current attached", drbd.Waiting, "did not stop in order"},
		{"current/current", drbd.Waiting, "not attached yet"},
		{"new-record blank", drbd.Waiting, "it is new"},
		{"lost/current blank hears-current", drbd.Waiting, "a full copy from NODE2"},
		{"current/current primary", drbd.Broken, "its disk has failed"},
		{"unreadable", drbd.Broken, "cannot be read"},
		{"behind/current unstamped", drbd.Broken, "holds other data"},
		{"current/behind wiped", drbd.Broken, "was wiped, and no other copy"},
		{"current/behind rolled-back", drbd.Broken, "an earlier state, and no other copy"},
		{"lost/current", drbd.Broken, "given up, and it waits for a current copy on NODE2"},
	} {
		d := situation(c.given)
		if got, detail := Describe(d.record, d.Facts, "NODE2"); got != c.state || !strings.Contains(detail, c.detail) {
			t.Errorf("%s: %s: %s", c.given, got, detail)
		}
	}
}

func TestAwaitsConnection(t *testing.T) {
	for given, want := range map[string]bool{
		"unproven/current attached hears-current": true,
		"unproven/current attached":               false, // the peer does not run
		"attached refused hears-current":          false,
		"behind/lost attached hears-current":      false,
		"current/behind attached hears-current":   false, // it waits for nothing
	} {
		if d := situation(given); AwaitsConnection(d.record, d.Facts) != want {
			t.Errorf("%s: want %t", given, want)
		}
	}
}

// FuzzDescribe checks that only a promotable copy is called usable, and that a wait has a reason.
func FuzzDescribe(f *testing.F) {
	words, standings := slices.Sorted(maps.Keys(traits)), []Standing{Unknown, Current, Unproven, Behind, Lost}
	f.Add(uint(1), uint(3), []byte{1, 2})
	f.Fuzz(func(t *testing.T, own, peer uint, choices []byte) {
		d, count := situation(""), uint(len(standings))
		d.own.Standing, d.peer.Standing = standings[own%count], standings[peer%count]
		for _, choice := range choices {
			traits[words[int(choice)%len(words)]](d)
		}
		var r drbd.Report
		r.State, r.Detail = Describe(d.record, d.Facts, "NODE2")
		if r.Usable() != Promotable(d.record, d.Facts) || (r.Detail == "") != (r.Usable() || r.State == drbd.Resyncing) {
			t.Errorf("%+v is described as %s", d, r.Summary())
		}
	})
}
