package main

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/application"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/usertext"
	"clusd/opnums/wire"
)

func TestPercentage(t *testing.T) {
	for ratio, want := range map[float64]string{1: "100%", 1 - 1e-9: "99.999%", 0.999: "99.9%", 0.29: "29%", 0.123456: "12.345%", 0: "0%"} {
		if got := percentage(ratio); got != want {
			t.Errorf("%v: got %s, want %s", ratio, got, want)
		}
	}
}

func jsonAnswer(t *testing.T, v any) wire.ClusterControlOut {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return clusterAnswer(string(text))
}

// The list has the applications of all pages.
func TestApplicationPages(t *testing.T) {
	first := jsonAnswer(t, application.Page{Applications: []application.Application{{Name: "Mail"}}, Next: "m"})
	last := jsonAnswer(t, application.Page{Applications: []application.Application{{Name: "Shop"}}})
	s := &server{answers: []any{after(1, first, last)}}
	if out, err := clusctl(t, s.start(t), "app", "list", "-o", "name"); err != nil || out != "Mail\nShop\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

// No text of the server can send commands to the terminal.
func TestApplicationsAreEscaped(t *testing.T) {
	const bad = "a\x1b[2J\u202eb"
	began := time.Date(2027, 1, 31, 10, 0, 0, 0, time.UTC)
	page := jsonAnswer(t, application.Page{Applications: []application.Application{{
		ID: "1", Name: bad, Addresses: []string{bad}, Nodes: []string{bad}, Problems: []string{bad}, Clones: []string{bad},
		Failover: application.Failover{Verdict: application.No, Why: bad}, Groups: []application.Group{{Name: bad}},
		Availability: &application.Availability{Since: began},
	}}})
	list := incidentList{{Name: bad, Why: bad, From: bad, Began: began, BeganBy: began.Add(time.Minute)}}
	past := jsonAnswer(t, list)
	check := func(what, out string, err error) {
		t.Helper()
		if err != nil || !strings.Contains(out, "[2J") || strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && usertext.Unsafe(r) }) {
			t.Errorf("%s: got %q, %v", what, out, err)
		}
	}
	for _, format := range formats {
		for command, answer := range map[string]any{"app list": page, "app show 1": after(1, page, past), "incidents": past} {
			s := &server{answers: []any{answer}}
			out, err := clusctl(t, s.start(t), append(strings.Fields(command), "-o", format)...)
			check(command+" -o "+format, out, err)
		}
	}
	var terminal strings.Builder
	err := list.print(&screen{Writer: &terminal, width: 200}, "table")
	check("incidents on a terminal", terminal.String(), err)
	if want := "since a time between " + humanTime(began); !strings.Contains(terminal.String(), want) {
		t.Errorf("no %q in %q", want, terminal.String())
	}
}

func TestIncidentsUsage(t *testing.T) {
	host := new(server).start(t)
	for _, args := range [][]string{{"--limit", "0"}, {"--limit", "4097"}, {"--since", "-1h"}, {"--since", "0s"}, {"--since", "7"}, {""}, {"a", "b"}} {
		if out, err := clusctl(t, host, append([]string{"incidents"}, args...)...); exit.Code(err) != exit.Usage {
			t.Errorf("%q: %v\n%s", args, err, out)
		}
	}
}

// A sentence says where an application runs only if that is known.
func TestOldIncidentsDoNotClaimThePresent(t *testing.T) {
	list := []application.Incident{{To: "N1", Ended: time.Now()}, {To: "N2", Ended: time.Now(), Settled: true}}
	for _, c := range []struct {
		now           *application.Application
		first, second string
	}{
		{nil, "now runs on N1.", "then ran on N2."},
		{&application.Application{Nodes: []string{"N2"}}, "then ran on N1.", "now runs on N2."},
		{&application.Application{Nodes: []string{"N2"}, Failover: application.Failover{Verdict: application.NotRunning}}, "then ran on N1.", "then ran on N2."},
	} {
		if got := describeIncidents(list, c.now); !strings.HasSuffix(got[0], c.first) || !strings.HasSuffix(got[1], c.second) {
			t.Errorf("with %+v: %q", c.now, got)
		}
	}
}
