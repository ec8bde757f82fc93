package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestPlanRestore(t *testing.T) {
	at := func(hour int) time.Time { return time.Date(2030, 1, 1, hour, 0, 0, 0, time.UTC) }
	list := []Backup{
		{Label: "a", Stanza: "old", Ended: at(1)},
		{Label: "b", Stanza: "old", Ended: at(3)},
		{Label: "c", Stanza: "new", Ended: at(5)},
		{Label: "d", Stanza: "new", Ended: at(7), Unusable: "it lacks files"},
		{Label: "e", Stanza: "new", Ended: at(9), Damaged: true},
	}
	for _, c := range []struct {
		newest       string
		target       time.Time
		labels, text string
	}{
		{labels: "ced"},
		{newest: "new", target: at(8), labels: "cd"},
		{target: at(2), labels: "a"},
		{target: at(4), labels: "ba", text: "the next backup is of 2030-01-01T05:00:00Z"},
		{newest: "old", labels: "ba", text: "the next backup"},
		{newest: "newer", text: "give the time 2030-01-01T09:00:00Z"},
		{newest: "newer", target: at(9), labels: "ced", text: "no backup has followed"},
	} {
		plan, err := PlanRestore(list, c.newest, RestoreTarget{Time: c.target}, at(10))
		labels, text := "", plan.Successor
		for _, b := range plan.Backups {
			labels += b.Label
		}
		if err != nil {
			text = err.Error()
		}
		if labels != c.labels || !strings.Contains(text, c.text) || c.text == "" && text != "" {
			t.Errorf("%+v: got %q and %q", c, labels, text)
		}
	}
}

func FuzzSavedProperties(f *testing.F) {
	f.Add((&SavedProperties{Allow: []string{"192.0.2.0/24"}, Secrets: []string{PropPassword}}).Encode(), "Sun 02:30", "a=' b'")
	f.Add("", "24h", "a='''b'")
	f.Add("e30", "7d", "a=")
	f.Add("", "90m", "a='")
	f.Add("", "2:30", "a=b")
	f.Fuzz(func(t *testing.T, encoded, schedule, parameter string) {
		if p, err := DecodeProperties(encoded); err == nil {
			if again, failed := DecodeProperties(p.Encode()); failed == nil && fmt.Sprint(again) != fmt.Sprint(p) {
				t.Errorf("%+v returns as %+v", p, again)
			}
		}
		if s, err := ParseSchedule(schedule); err == nil {
			if again, _ := ParseSchedule(s.Text()); again != s {
				t.Errorf("%q returns as %q", schedule, s.Text())
			}
		}
		if s, err := ParseParameter(parameter); err == nil {
			var p SavedProperties
			p.AddParameter(s)
			for _, text := range p.Parameters {
				if again, _ := ParseParameter(text); again != s {
					t.Errorf("%q returns as %q", parameter, text)
				}
			}
		}
	})
}
