package postgres

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestRestoreToLSN(t *testing.T) {
	list := []Backup{
		{Label: "a", Stanza: StanzaOf("old"), EndLSN: 0x100},
		{Label: "b", Stanza: StanzaOf("new"), EndLSN: 0x200},
		{Label: "c", Stanza: StanzaOf("new"), EndLSN: 0x400},
	}
	for _, c := range []struct{ state, target, want string }{
		{target: "0/200", want: "b <nil>"},
		{target: " 0/3ff ", want: "b <nil>"},
		{target: "1/0", want: "c <nil>"},
		{target: "0/150", want: "the earliest LSN to restore is 0/200"},
		{target: "0/150", state: "OLD", want: "a <nil>"},
		{state: "other", want: "no backup of the state"},
	} {
		target, err := ParseRestoreTarget(c.target)
		if err != nil {
			t.Fatal(err)
		}
		own, b := list, Backup{}
		if c.state != "" {
			own, err = BackupsOf(list, c.state)
		}
		if err == nil {
			b, err = ChooseBackup(own, target, time.Now())
		}
		if got := fmt.Sprint(b.Label, " ", err); !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestParseKeepTime(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, " Off": 0, "30D": 30 * day, "36h": 36 * time.Hour, "0": -1, "-1h": -1, "40000d": -1, "a month": -1} {
		if got, err := ParseKeepTime(text); got != max(want, 0) || (err != nil) != (want < 0) {
			t.Errorf("%q gives %v, %v", text, got, err)
		}
	}
}

func FuzzRestoreTarget(f *testing.F) {
	for _, seed := range []string{"0/16B3748", "2030-01-31T14:05:00Z", "30d", "0/0"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		target, err := ParseRestoreTarget(text)
		if err == nil && target.IsEnd() && strings.TrimSpace(text) != "" {
			t.Errorf("%q is taken for the end of the archive", text)
		}
		if ParseLSN(target.LSN.String()) != target.LSN {
			t.Errorf("the LSN of %q is printed as %s", text, target.LSN)
		}
		if keep, invalid := ParseKeepTime(text); invalid == nil && keep < 0 {
			t.Errorf("%q keeps backups for %v", text, keep)
		}
	})
}
