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

// A node whose disk fills up refuses changes while reads go on, and takes them
// again when there is space.
func TestDiskFullRefusesChanges(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	n := c.WaitLeader(t)
	n.Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Faults"); return err })
	kept, tries := "", 0
	var unanswered []string     // since kept: they may have happened
	write := func(want error) { // until that is the answer
		t.Helper()
		n.Must(t, func(s *rawrpc.Session) error {
			tries++
			value := fmt.Sprint(tries)
			err := s.SetValue("Faults", "v", encode(value))
			switch {
			case err == nil:
				kept, unanswered = value, nil
			case !errors.Is(err, win32.ErrDiskFull):
				unanswered = append(unanswered, value)
			}
			if !errors.Is(err, want) {
				return cmp.Or(err, errors.New("changes are still taken"))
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
	may := append(unanswered, kept)
	for range 10 {
		n.Must(t, func(s *rawrpc.Session) error {
			data, err := s.QueryValue("Faults", "v")
			if err != nil {
				return err
			}
			got := decode(data)
			if !slices.Contains(may, got) {
				t.Fatalf("read %q with a full disk, want one of %q", got, may)
			}
			may = []string{got} // from then on
			return nil
		})
	}
	if err := n.Disk.Empty(); err != nil {
		t.Fatal(err)
	}
	write(nil)
}

// With not one octet left a node may go down, also while it starts: nothing
// acknowledged is lost by that.
func TestDiskFullToTheBrim(t *testing.T) {
	seed := newSeed(t)
	r := rand.New(rand.NewPCG(seed, 3))
	c := start(t, nodes.FaultOptions{Disks: true})
	ctx := t.Context()
	for round := range soak.Rounds(t, 2, 30) {
		l := startLoad(t, c, fmt.Sprint("brim", round), seed+uint64(round))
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
		t.Logf("full disk, it was %s: %s", was, summary(l.check(t)))
		if t.Failed() {
			return
		}
	}
	c.unchanged(t)
}
