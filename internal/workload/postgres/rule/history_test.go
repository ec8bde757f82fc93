package rule

import (
	"fmt"
	"testing"
	"time"

	"clusd/internal/api/postgres"
)

// restoredTimes returns a record of the epoch "e0" after some restores, each an hour after the
// last.
func restoredTimes(count int) Record {
	r := Record{System: "1", Major: 15, Epoch: "e0", Term: 1, Primary: Member{"a", "m0"}, Standbys: []Member{{"b", "s0"}}, Floor: 50, Final: 100}
	for i := 1; i <= count; i++ {
		made := Data{Member: Member{"a", fmt.Sprint("m", i)}, System: "1", Major: 15, Epoch: fmt.Sprint("e", i), Since: hour(i)}
		r = r.Ordered(Replacement{ID: made.Epoch, Action: postgres.RestoreInPlace}).Replaced(made, nil, "")
	}
	return r
}

func hour(n int) time.Time { return time.Date(2030, 1, 1, n, 0, 0, 0, time.UTC) }

func TestEveryEarlierStateCanBeJudged(t *testing.T) {
	r := restoredTimes(3)
	for _, c := range []struct {
		epoch, member string
		end           LSN
		want          bool
	}{
		{"e0", "m0", 100, true},
		{"e0", "s0", 100, true},
		{"e0", "s0", 99, false},
		{"e0", "stranger", 100, false},
		{"e1", "m1", 1, true},
		{"e1", "m0", 100, false},
		{"e3", "m3", 100, false},
	} {
		if got := r.IsComplete(c.epoch, Member{ID: c.member}, Point{LSN: c.end}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestBackupsExpireOnlyAfterDiscard(t *testing.T) {
	r := restoredTimes(maxPast + 2)
	if r.MayExpire("e0", hour(0)) || r.MayExpire("e11", hour(11)) {
		t.Error("backups may expire before a discard")
	}
	r = r.WithoutWayBack(Discard{Token: "a", At: hour(13)})
	r = r.Forced(Data{Member: Member{"b", "f"}, System: "1", Epoch: "forced", Since: hour(14)})
	if !r.MayExpire("e0", hour(0)) {
		t.Error("a discarded series stays")
	}
	if r.MayExpire("e12", hour(12)) {
		t.Error("a discard covers a state that has ended after it")
	}
}

func TestHistoryOrdersStates(t *testing.T) {
	directories := []postgres.KeptDirectory{{State: "e1", Major: 15}, {State: "unknown", Major: 13, Written: hour(0)}}
	backups := []postgres.Backup{
		{Stanza: postgres.StanzaOf("e0"), Major: 15, Ended: hour(-2), Unusable: "it lacks files"},
		{Stanza: postgres.StanzaOf("e0"), Major: 15, Ended: hour(0)},
	}
	got := ""
	for _, s := range restoredTimes(2).History(directories, backups) {
		got += fmt.Sprintln(s.ID, s.Major, s.Present, len(s.Directories), s.Backups, s.Earliest.Equal(hour(0)))
	}
	if want := "unknown 13 false 1 0 false\ne0 15 false 0 2 true\ne1 15 false 1 0 false\ne2 15 true 0 0 false\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
