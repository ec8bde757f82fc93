package survey

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/audit"
)

func second(n int) time.Time { return time.Unix(1e9+int64(n), 0).UTC() }

func line(n int, level, message string) string {
	return fmt.Sprintf(`{"time":%q,"level":%q,"message":%q}`, second(n).Format(time.RFC3339), level, message)
}

func logging(lines ...string) *Source { return &Source{Log: func() []string { return lines }} }

// clusterOf returns the nodes N0, N1 and so on. One without a source does not answer.
func clusterOf(sources ...*Source) *Cluster {
	c := &Cluster{Ask: func(ctx context.Context, node uint32, question []byte) ([]byte, error) {
		if sources[node] == nil {
			return nil, errors.New("no answer")
		}
		sources[node].Node = fmt.Sprint("N", node)
		answer, err := sources[node].Handler(nil)(ctx, question)
		if len(answer) > 1<<20 {
			return nil, errors.New("too large")
		}
		return answer, err
	}}
	for i := range sources {
		c.Nodes = append(c.Nodes, Node{uint32(i), fmt.Sprint("N", i), true, firstVersion})
	}
	return c
}

func TestLogFilters(t *testing.T) {
	c := clusterOf(logging(line(1, "info", "a"), "torn {", line(3, "error", "Ü\n")), logging(line(2, "warn", "b"), line(4, "info", "d")))
	for want, f := range map[string]Filter{
		"d Ü� b a false": {Limit: 4},
		"d Ü� b true":    {Limit: 3},
		"d true":         {Limit: 1},
		"Ü� b false":     {Limit: 2, Level: "WARN"},
		"Ü� false":       {Limit: 1, Text: "ü"},
		"b false":        {Limit: 1, Since: second(2), Until: second(2)},
	} {
		page, missing := c.Log(t.Context(), f)
		got := ""
		for _, e := range page.Entries {
			got += e.Text + " "
		}
		if got += fmt.Sprint(page.More()); got != want || len(missing) > 0 {
			t.Errorf("%+v: got %q without %v, want %q", f, got, missing, want)
		}
	}
}

func TestCutPageHasNoGap(t *testing.T) {
	var long []string
	for i := range 20 {
		long = append(long, line(10+i, "info", strings.Repeat("<", 2*maxTextBytes)))
	}
	page, missing := clusterOf(logging(long...), logging(line(1, "info", "old"))).Log(t.Context(), Filter{Limit: 100})
	if len(missing) > 0 || !page.More() || len(page.Entries) == 0 {
		t.Fatalf("%d entries, more %v, missing %v", len(page.Entries), page.More(), missing)
	}
	for i, e := range page.Entries {
		if !e.Time.Equal(second(29 - i)) {
			t.Errorf("entry %d is from %v", i, e.Time)
		}
	}
}

func TestMissingNodes(t *testing.T) {
	c := clusterOf(logging(), nil, nil, nil)
	c.Nodes[2].Up, c.Nodes[3].Version = false, firstVersion-1
	want := []Missing{{"N1", "no answer"}, {"N2", "the node is down"}, {"N3", "the node runs an earlier release"}}
	if list, missing := c.Processes(t.Context()); len(list) != 1 || !slices.Equal(missing, want) {
		t.Errorf("got %v without %v", list, missing)
	}
}

func TestAuditListsEachChangeOnce(t *testing.T) {
	entry := func(n int, user, outcome, what string) audit.Entry {
		return audit.Entry{Time: second(n), Who: registry.Who{User: user, Remote: "client"}, Outcome: outcome, What: what}
	}
	source := func(file ...audit.Entry) *Source {
		return &Source{
			AuditFiles: func() ([]iter.Seq[audit.Entry], error) { return []iter.Seq[audit.Entry]{slices.Values(file)}, nil },
			History: func(context.Context) ([]audit.Entry, error) {
				return []audit.Entry{entry(3, "ann", "changed", "delete"), entry(1, "ann", "asked", "move")}, nil
			},
		}
	}
	c := clusterOf(source(entry(2, "bob", "denied", "evict")), source(entry(4, "ann", "changed", "delete (app)")))
	for want, f := range map[string]Filter{
		"N1:delete (app) N0:evict :move ": {Limit: 9},
		"N1:delete (app) :move ":          {Limit: 9, Account: "ANN"},
		"N0:evict ":                       {Limit: 9, Refused: true},
	} {
		page, _, err := c.Audit(t.Context(), f)
		got := ""
		for _, e := range page.Entries {
			got += e.Node + ":" + e.What + " "
		}
		if got != want || err != nil {
			t.Errorf("%+v: got %q, %v, want %q", f, got, err, want)
		}
	}
}

func FuzzHandler(f *testing.F) {
	f.Add(`{"kind":"survey-log","filter":{"Limit":1}}`, line(1, "info", "a"))
	f.Add(`{"kind":"survey-audit","filter":{"Limit":-1}}`, "")
	f.Fuzz(func(t *testing.T, question, logged string) {
		s := logging(logged, logged)
		s.AuditFiles = func() ([]iter.Seq[audit.Entry], error) { return nil, nil }
		s.History = func(context.Context) ([]audit.Entry, error) { return nil, nil }
		next := func(context.Context, []byte) ([]byte, error) { return nil, nil }
		if answer, _ := s.Handler(next)(t.Context(), []byte(question)); len(answer) > maxPageBytes {
			t.Errorf("the answer has %d bytes", len(answer))
		}
	})
}
