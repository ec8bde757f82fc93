package main

import (
	"strings"
	"testing"
	"time"

	"github.com/mattn/go-runewidth"

	"clusd/failover/query"
	"clusd/internal/api/health"
	"clusd/opnums/client"
)

// exhausted returns the explanation of a group that has used up its failovers.
func exhausted() *explanation {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.Local)
	const cause = `the program ended with exit status 3; last output: "reading config", "cannot open /etc/app.conf"`
	reason := client.Reason{
		Cause: "job failed on NODE2 (" + cause + ")", Rule: "RestartThreshold is used up, so the group fails over", Considered: "NODE1: paused",
	}
	answer := &client.Answer{
		Owner: 3, State: failed, Why: []client.Decision{{What: "failover NODE2 -> NODE3", Reason: reason}},
		Failed: map[string]client.Failure{"r": {Text: cause, Again: time.Hour}},
	}
	return newExplanation("drill", answer, &query.Detail{
		Name: "Drill", Decisions: []time.Time{at.Add(-time.Second)},
		Members: []query.Member{
			{ID: "d", Name: "disk", State: 2, Maintenance: query.InResource},
			{
				ID: "r", Name: "job", State: 4, Failure: &query.LastFailure{Cause: cause, Time: at, Node: 3},
				Recovery: "FailoverThreshold is used up (2 of 2 within 6 hours)", Limit: "FailoverThreshold",
			},
		},
	}, &names{nodes: map[string]string{"3": "NODE3"}})
}

// At 80 columns, why shows the cause first, the output and the threshold, and cuts nothing off.
func TestWhyText(t *testing.T) {
	var out strings.Builder
	s, x := &screen{Writer: &out, width: 80}, exhausted()
	x.writeState(s, false)
	x.writeTrouble(s, true)
	x.writeDecisions(s, false)
	const want = `Group "Drill" is Failed on NODE3.
Resource "disk" is in maintenance mode, so it is not checked or restarted.
Resource "job" failed: the program ended with exit status 3 (on NODE3 at
  2026-01-02 03:04:05), next attempt within 60 min.
  | reading config
  | cannot open /etc/app.conf
  More output: clusctl resource logs job
  No immediate restart or failover: FailoverThreshold is used up (2 of 2 within
    6 hours).
  To allow more failovers: clusctl group set Drill FailoverThreshold=N

2026-01-02 03:04:04  failover NODE2 -> NODE3
    job failed on NODE2 (the program ended with exit status 3); RestartThreshold
    is used up, so the group fails over (NODE1: paused)
`
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", &out, want)
	}
}

// An earlier server sends no detail. The failure is still shown, with the resource's name.
func TestWhyOfEarlierServer(t *testing.T) {
	answer := &client.Answer{State: failed, Failed: map[string]client.Failure{"r": {Text: "exit status 3"}}}
	var out strings.Builder
	newExplanation("Shop", answer, detailOf(answer, map[string]string{"r": "web"}), &names{}).writeTrouble(&screen{Writer: &out}, true)
	if want := "Resource \"web\" failed: exit status 3.\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

// Wrapping keeps every word and respects the width, and control characters stay harmless.
func TestParagraph(t *testing.T) {
	const text = "日本語 words of\x1b several lengths, then a\nbreak and 日本語日本語 more"
	for width := 20; width < 70; width++ {
		var out strings.Builder
		(&screen{Writer: &out, width: width}).paragraph("! ", "  ", text)
		for line := range strings.Lines(out.String()) {
			if runewidth.StringWidth(strings.TrimSuffix(line, "\n")) > width || strings.Contains(line, "\x1b") {
				t.Errorf("width %d: line %q", width, line)
			}
		}
		var whole strings.Builder
		(&screen{Writer: &whole}).paragraph("! ", "  ", text)
		if got := strings.ReplaceAll(out.String(), "\n  ", " "); got != whole.String() || strings.Count(got, "\n") != 1 {
			t.Errorf("width %d: %q, want %q", width, got, &whole)
		}
	}
}

// The history names deleted groups and evicted nodes, and prefers current names.
func TestHistoryNames(t *testing.T) {
	n := &names{groups: map[string]string{"g1": "Renamed"}, nodes: map[string]string{"1": "NODE1"}}
	for group, want := range map[string]string{"g1": "Renamed: no failover", "g2": "Old: no failover", "": "NODE7: no failover"} {
		e := &client.HistoryEntry{Action: client.Action{Kind: "note", Group: group, Node: 7, Text: "no failover"}, NodeNames: map[uint32]string{7: "NODE7"}}
		if group != "" {
			e.GroupName = "Old"
		}
		if got := n.past(e).what; got != want {
			t.Errorf("group %q: %q, want %q", group, got, want)
		}
	}
}

// status quotes the output of a failure below its problem.
func TestStatusQuotes(t *testing.T) {
	r := &report{}
	r.fill(&health.Snapshot{}, &health.Report{Problems: []health.Problem{
		{Text: "first"}, {Text: "second", Output: []string{"reading config", "cannot open /etc/app.conf"}}, {Text: "third"},
	}})
	var out strings.Builder
	r.text(&screen{Writer: &out}, false)
	if want := "  ! second\n    | reading config\n    | cannot open /etc/app.conf\n  ! third\n"; !strings.Contains(out.String(), want) {
		t.Errorf("no %q in\n%s", want, &out)
	}
}
