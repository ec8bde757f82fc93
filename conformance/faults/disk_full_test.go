//go:build system || long

package faults

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/opnums/win32"
)

// A node with a full disk refuses writes but serves reads. It accepts writes again when there is
// space. Every node names the full disk, and the last node names the loss of quorum.
func TestDiskFullRefusesChanges(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	n := c.WaitLeader(t)
	n.Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Faults"); return err })
	acked, tries := "", 0
	var unanswered []string     // written since acked, with unknown outcomes
	write := func(want error) { // writes until the result is want
		t.Helper()
		n.Must(t, func(s *rawrpc.Session) error {
			tries++
			value := fmt.Sprint(tries)
			err := s.SetValue("Faults", "v", encode(value))
			switch {
			case err == nil:
				acked, unanswered = value, nil
			case !errors.Is(err, win32.ErrDiskFull):
				unanswered = append(unanswered, value)
			}
			if !errors.Is(err, want) {
				return cmp.Or(err, errors.New("writes are still accepted"))
			}
			return nil
		})
	}
	write(nil)
	const belowReserve = 300 << 20
	if err := n.Disk.Fill(belowReserve); err != nil {
		t.Fatal(err)
	}
	write(win32.ErrDiskFull)
	if err := c.each(func(asked *nodes.Node) error { return asked.AwaitProblem(t.Context(), "disk full: "+n.Name) }); err != nil {
		t.Fatal(err)
	}
	possible := append(unanswered, acked)
	for range 10 {
		n.Must(t, func(s *rawrpc.Session) error {
			data, err := s.QueryValue("Faults", "v")
			if err != nil {
				return err
			}
			got := decode(data)
			if !slices.Contains(possible, got) {
				t.Fatalf("read %q with a full disk, want one of %q", got, possible)
			}
			possible = []string{got} // later reads must agree
			return nil
		})
	}
	if err := n.Disk.Empty(); err != nil {
		t.Fatal(err)
	}
	write(nil)

	c.WaitVoters(t, n)
	others := slices.DeleteFunc(slices.Clone(c.Nodes), func(o *nodes.Node) bool { return o == n })
	if err := nodes.Each(others, (*nodes.Node).Crash); err != nil {
		t.Fatal(err)
	}
	lost := "no quorum on " + n.Name + ": it cannot reach " + others[0].Name + ", " + others[1].Name
	if err := errors.Join(n.AwaitStatus(t.Context(), lost, "without a lease", "unreachable, last known up"), n.AwaitProblem(t.Context(), lost)); err != nil {
		t.Fatal(err)
	}
}

// With no free byte a node may exit, also during its start. It must lose no acknowledged write.
func TestDiskCompletelyFull(t *testing.T) {
	seed := newSeed(t)
	r := rand.New(rand.NewPCG(seed, 3))
	c := start(t, nodes.FaultOptions{Disks: true})
	ctx := t.Context()
	for round := range soak.Rounds(t, 2, 30) {
		l := startLoad(t, c, fmt.Sprint("full", round), seed+uint64(round))
		if err := l.more(ctx, 50+r.Int64N(200)); err != nil {
			t.Fatal(err)
		}
		n := c.Nodes[r.IntN(len(c.Nodes))]
		if err := n.Disk.Fill(0); err != nil {
			t.Fatal(err)
		}
		nodes.Sleep(ctx, time.Duration(r.Int64N(int64(500*time.Millisecond))))
		was := "down"
		if n.Running() {
			was = "up"
		}
		if err := errors.Join(n.Kill(), n.Start()); err != nil {
			t.Fatal(err)
		}
		nodes.Sleep(ctx, time.Duration(r.Int64N(int64(500*time.Millisecond))))
		if err := errors.Join(n.Disk.Empty(), n.Revive(ctx), c.Ready(ctx), l.more(ctx, 50)); err != nil {
			t.Fatal(err)
		}
		t.Logf("full disk, the node was %s: %s", was, summary(l.check(t)))
		if t.Failed() {
			return
		}
	}
	c.expectSameAfterRestart(t)
}
