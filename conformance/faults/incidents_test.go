//go:build long

package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/api/application"
)

// gap returns the last answer before a time, and the first one after it.
func (u *tcpClient) gap(around time.Time) (began, ended time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, a := range u.answers {
		if a.at.After(around) {
			return began, a.at
		}
		began = a.at
	}
	return began, ended
}

// awaitIncident returns the ended incident of the served group that covers a time.
func awaitIncident(t *testing.T, n *nodes.Node, at time.Time) (found application.Incident, all []application.Incident) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, err := n.Clusctl(t.Context(), "incidents", served, "-o", "json")
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		all = nil
		if err = json.Unmarshal([]byte(out), &all); err != nil {
			return err
		}
		if len(all) == 0 || all[0].Lasts() || all[0].Ended.Before(at) {
			return fmt.Errorf("no incident has ended since %v: %s", at, out)
		}
		return nil
	})
	return all[0], all
}

// The recorded times of an outage are those that a client sees: after the loss of the owner, and after a
// power cut of all nodes. The earlier incidents and the history outlast that.
func TestIncidentsMatchClient(t *testing.T) {
	const tolerance = 2 * time.Second
	f := start(t, nodes.FaultOptions{Timing: "standard"})
	ctx := t.Context()
	all := goClients{}
	for _, n := range f.Nodes {
		all = append(all, &goClient{n: n})
	}
	t.Cleanup(func() {
		for _, c := range all {
			c.close(context.WithoutCancel(ctx))
		}
	})
	newServed(t, all[0])
	u := newTCPClient(t, f.Nodes[0])
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	process, err := u.served(ctx, 0)
	must(err)

	const rounds = 6
	for round := range rounds {
		must(f.ThreeVotes(ctx))
		victim := f.WaitLeader(t)
		if round%2 == 1 {
			victim = f.Next(victim)
		}
		if all.owner(t, f.Nodes) != victim {
			all[0].move(t, served, victim)
			process, err = u.served(ctx, process)
			must(err)
		}
		awaitRecorded(t, victim)
		must(victim.Crash())
		cut := time.Now()
		process, err = u.served(ctx, process)
		must(err)
		began, ended := u.gap(cut.Add(askTimeout))
		i, _ := awaitIncident(t, f.Next(victim), cut)
		t.Logf("%s; the client waited %v, start %+v, end %+v", i.Text, ended.Sub(began), i.Began.Sub(began), i.Ended.Sub(ended))
		if i.Cause != application.NodeLost || i.From != victim.Name || i.Began.Sub(began).Abs() > tolerance || i.Ended.Sub(ended).Abs() > tolerance {
			t.Errorf("the client had no answer from %v to %v: %+v", began, ended, i)
		}
		must(errors.Join(victim.Restart(), f.Ready(ctx)))
	}

	must(f.ThreeVotes(ctx))
	awaitRecorded(t, f.Nodes[0])
	must(f.each((*nodes.Node).Crash))
	cut := time.Now()
	nodes.Sleep(ctx, 5*time.Second) // longer than a lease
	must(f.each((*nodes.Node).Restart))
	_, err = u.served(ctx, process)
	must(err)
	began, ended := u.gap(cut.Add(askTimeout))
	i, list := awaitIncident(t, f.Nodes[0], cut)
	t.Logf("%s; the client waited %v", i.Text, ended.Sub(began))
	if i.Cause != application.ClusterDown || i.Began.After(began.Add(tolerance)) || i.BeganBy.Before(began) || i.Ended.Sub(ended).Abs() > tolerance {
		t.Errorf("the client had no answer from %v to %v: %+v", began, ended, i)
	}
	if len(list) != rounds+1 {
		t.Errorf("want %d incidents, got %+v", rounds+1, list)
	}
	history, err := f.Nodes[0].Clusctl(ctx, "history", "--limit", "1000")
	if err != nil || !strings.Contains(history, "joined") {
		t.Errorf("the history lacks the joins: %v\n%s", err, history)
	}
}

// awaitRecorded waits until the served group is known to have served, and its incidents have settled.
func awaitRecorded(t *testing.T, n *nodes.Node) {
	t.Helper()
	nodes.Wait(t, func() error {
		shown, err := n.Clusctl(t.Context(), "application", "show", served, "-o", "json")
		listed, failed := n.Clusctl(t.Context(), "incidents", "-o", "json")
		if err != nil || failed != nil || !strings.Contains(shown, `"availability"`) || strings.Contains(listed, `"settled": false`) {
			return fmt.Errorf("not recorded yet (%w):\n%s\n%s", errors.Join(err, failed), shown, listed)
		}
		return nil
	})
}
