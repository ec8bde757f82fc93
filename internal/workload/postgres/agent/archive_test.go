package agent

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
)

// segmentsNamed expands names such as 1.FE, which has the timeline and the number.
func segmentsNamed(text string) (names []string) {
	for word := range strings.FieldsSeq(text) {
		names = append(names, "0000000"+strings.Replace(word, ".", "00000000000000", 1))
	}
	return names
}

func TestPendingSegmentsFollowTheHistory(t *testing.T) {
	w := &walListing{size: 16 << 20, history: parseHistory(5, "1 0/5000100\n2 0/5000200\n4 0/8000000\n")}
	for bound, want := range map[string]string{
		"1.03": "1.03 1.04 4.05 4.06 4.07", "1.03+": "1.04 4.05 4.06 4.07", "1.09+": "4.05 4.06 4.07", "4.06+": "4.07", "4.0A": "",
	} {
		if got := slices.Collect(w.between(segmentsNamed(bound)[0], "00000005")); !slices.Equal(got, segmentsNamed(want)) {
			t.Errorf("after %s: got %v, want %s", bound, got, want)
		}
	}
}

func TestArchivedStopsAtPendingSegment(t *testing.T) {
	w := &walListing{size: 16 << 20, done: segmentsNamed("1.02 1.05"), ready: segmentsNamed("1.03 1.04 2.05 2.06")}
	if got := w.archived(); got != segmentsNamed("1.02+")[0] || heldMiB(w, got) != 128 {
		t.Errorf("got %s and %d MiB", got, heldMiB(w, got))
	}
}

func TestLedgersMerge(t *testing.T) {
	own := ledger{Epoch: "e", Term: 2, Serial: 5, Archived: "b"}
	for other, want := range map[ledger]string{
		{Epoch: "e", Term: 2, Serial: 4, Archived: "c"}: "c",
		{Epoch: "e", Term: 2, Serial: 6, Archived: "a"}: "b",
		{Epoch: "e", Term: 1, Serial: 9, Archived: "c"}: "b",
		{Epoch: "e", Term: 3, Serial: 1, Archived: "a"}: "a",
		{Epoch: "f", Term: 3, Serial: 9, Archived: "c"}: "b",
	} {
		if got := own.merged(other).Archived; got != want {
			t.Errorf("%+v: got %s, want %s", other, got, want)
		}
	}
}

// No member learns of a bound beyond a hole without the hole, whatever the serials are.
func TestLedgersMergeTheLaterHole(t *testing.T) {
	passed := ledger{Epoch: "e", Term: 2, Serial: 5, Archived: "d+", Hole: hole{First: "c", Last: "c"}, Unbroken: "c+"}
	for _, serial := range []uint64{4, 5, 6} {
		stale := ledger{Epoch: "e", Term: 2, Serial: serial, Archived: "c", Hole: hole{First: "a", Last: "a"}, Unbroken: "a+"}
		want := passed
		want.Serial = max(serial, passed.Serial)
		for _, got := range []ledger{stale.merged(passed), passed.merged(stale)} {
			if got != want {
				t.Errorf("serial %d: got %+v", serial, got)
			}
		}
	}
}

func TestOwnArchiveCommandKeepsItsMeaning(t *testing.T) {
	line := ownCommandLine(`echo '%p' "%f" 100%% %%p %x '$1' # }`)
	out, err := exec.Command("sh", "-c", "f() { "+line+"; }; f pg_wal/A A").CombinedOutput()
	if want := "pg_wal/A A 100% %p %x $1\n"; string(out) != want {
		t.Errorf("got %q, %v; want %q", out, err, want)
	}
}

func TestBackupIsOverdue(t *testing.T) {
	b, daily := backupAge{Began: 3600, Ended: 2 * 3600}, postgres.Schedule{Every: 24 * time.Hour}
	for hour, want := range map[int64]bool{26: false, 39: false, 40: true} {
		if got := b.overdue(daily, time.Unix(hour*3600, 0)); (got != "") != want {
			t.Errorf("hour %d: got %q", hour, got)
		}
	}
}

func TestBackRestVersion(t *testing.T) {
	for printed, want := range map[string]bool{"": false, "pgBackRest 2.45": false, "pgBackRest 2.56.0": true, "pgBackRest 3.0": true} {
		if err := checkBackRestVersion(printed, 18); (err == nil) != want {
			t.Errorf("%q: got %v", printed, err)
		}
	}
}

func FuzzBackupOutputs(f *testing.F) {
	f.Add(`[{"name":"clusd-1","db":[{"version":"15"}],"backup":[{"label":"F"}]}]`)
	f.Add(`{"archived":"000000010000000000000002+"}`)
	f.Fuzz(func(t *testing.T, text string) {
		c, _ := parseCatalog(text)
		for _, b := range c.backups {
			if !ownStanza.MatchString(b.Stanza) {
				t.Errorf("the stanza %q is not clusd's", b.Stanza)
			}
		}
		if bound := decodeLedger(text).Archived; strings.Trim(bound, "0123456789ABCDEF+") != "" {
			t.Errorf("%q is no bound", bound)
		}
		new(transcript).add(text)
		if cause := backRestCause(text, postgres.Repository{}); strings.Contains(cause, "\n") {
			t.Errorf("%q is no clause", cause)
		}
	})
}
