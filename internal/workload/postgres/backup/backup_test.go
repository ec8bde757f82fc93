package backup

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgwal"
)

func TestArchivedStopsAtPendingSegment(t *testing.T) {
	w := &pgwal.Listing{Size: 16 << 20, Done: segmentsNamed("1.02 1.05"), Ready: segmentsNamed("1.03 1.04 2.05 2.06")}
	if got := w.Archived(); got != segmentsNamed("1.02+")[0] || heldMiB(w, got) != 128 {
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

func TestMissingWAL(t *testing.T) {
	w := &pgwal.Listing{Size: 16 << 20, History: pgwal.ParseHistory(2, "1 0/5000100\n")}
	l := ledger{Archived: segmentsNamed("2.06+")[0], Timeline: 2}
	for archived, want := range map[string]string{
		"1.03 1.04 2.05 2.06": "", "1.03 1.04 1.05 2.06": "2.05", "1.04 2.05": "1.03 2.06", "1.03 1.04 1.04 2.05 2.06": "1.04",
	} {
		files := []string{"15-1/00000002.history"}
		for i, name := range segmentsNamed(archived) {
			files = append(files, fmt.Sprintf("15-1/%s/%s-%040d.zst", name[:16], name, i))
		}
		from := segmentsNamed("1.03")[0]
		if got := missingWAL(w, from, l, files); !slices.Equal(got, segmentsNamed(want)) {
			t.Errorf("%s: got %v, want %s", archived, got, want)
		}
		if got := missingWAL(w, from, l, files[1:]); !slices.Contains(got, "00000002.history") {
			t.Errorf("%s without the history: got %v", archived, got)
		}
	}
}

func TestDelayOfArchive(t *testing.T) {
	const prefix = "the archive falls behind: the oldest segment of WAL has waited for more than "
	w := &pgwal.Listing{Dir: ownDirectory(t), Size: 16 << 20}
	succeed(t, w.Dir.Renew(), w.Statuses().Make())
	for index := range uint64(100) {
		w.Ready = append(w.Ready, pgwal.SegmentFile(1, index, w.Size))
	}
	succeed(t, w.Mark(w.Ready[0], true))
	for waited, want := range map[time.Duration]string{0: "", 30 * time.Second: "", 2 * time.Minute: prefix + "a minute", 2 * time.Hour: prefix + "an hour"} { //nolint:exhaustive // the keys are ages, not units
		if got := describeDelay(w.LongestWait(time.Now().Add(waited))); got != want {
			t.Errorf("after %v: got %q", waited, got)
		}
	}
}

type silentInstance struct{ Instance }

func (silentInstance) Log(string) {}

func TestBacklogLimit(t *testing.T) {
	waiting := segmentsNamed("1.03 1.04 1.05 1.06 1.07")
	for _, c := range []struct {
		mib      uint64
		segments int
		want     bool
	}{{0, 5, false}, {80, 5, false}, {79, 5, true}, {1, 4, false}} {
		a := &archivist{s: &Service{instance: silentInstance{}}}
		now := &situation{config: &Settings{BacklogLimit: c.mib << 20}}
		got := a.limitBacklog(now, waiting[:c.segments], 16<<20)
		if got != c.want || got != (a.ledger.Unbroken == pgwal.BoundAfter(waiting[4])) || a.ledger.Hole.has(waiting[0]) {
			t.Errorf("%+v: got %t and %+v", c, got, a.ledger)
		}
	}
}

// An idle database runs no program for its properties.
func TestUnchangedPropertiesAreNotStored(t *testing.T) {
	own := &Settings{Properties: "first"}
	c := backrest.Catalog{
		Backups: []postgres.Backup{{Label: "A", Kind: "full"}},
		Details: map[string]backrest.Details{"A": {Notes: map[string]string{backrest.NoteProperties: own.Properties}}},
	}
	unusable := backrest.Tool{Work: ownDirectory(t).Below("missing")}
	keep := func() error { return keepProperties(t.Context(), &situation{config: own}, unusable, c) }
	succeed(t, keep())
	own.Properties = "second"
	if keep() == nil {
		t.Error("it has not tried to store a change")
	}
}

func FuzzLedger(f *testing.F) {
	f.Add(`{"archived":"000000010000000000000002+"}`)
	f.Fuzz(func(t *testing.T, text string) {
		if bound := decodeLedger(text).Archived; strings.Trim(bound, "0123456789ABCDEF+") != "" {
			t.Errorf("%q is no bound", bound)
		}
	})
}
