//go:build system || long

package resmon

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"clusd/resmon/guard"
)

// Only failures that the guardian causes are blameless.
func TestBlame(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	r := app("kept", "sleep")
	n.Lease(1, 0)
	e := n.run(Online, r, OnlineFailed)
	if !e.Blameless && !slices.ContainsFunc(n.seen, func(seen Event) bool { return seen.Kind == Halting }) {
		t.Errorf("a start without a lease: %+v", e)
	}
	n.Lease(2, guard.Now()+int64(time.Hour))
	n.run(Online, r, Onlined)

	own := shellApp(`echo "` + guard.LeaseOver + `"; exit 1`)
	n.do(Online, own)
	e = n.wait("its own failure", func(e Event) bool { return e.Resource == own.ID && (e.Kind == OnlineFailed || e.Kind == Failed) })
	if e.Blameless {
		t.Errorf("a program that quotes the guardian: %+v", e)
	}

	n.Lease(2, 0)
	if e = n.wait("the forced stop", func(e Event) bool { return e.Resource == r.ID && e.Kind == Failed }); !e.Blameless {
		t.Errorf("a stop at the end of the lease: %+v", e)
	}
}

// A death that the host reports during a forced stop is blameless, unless the resource is spared.
func TestBlameDuringForcedStop(t *testing.T) {
	t.Parallel()
	n := newNode(t, nil)
	gate := filepath.Join(t.TempDir(), "gate")
	r := shellApp("until rm " + gate + " 2>/dev/null; do sleep 0.05; done; exit 1")
	for _, spared := range [][]string{nil, {r.ID}} {
		number := n.run(Online, r, Onlined).Number
		n.mu.Lock()
		n.markHalted(spared)
		n.mu.Unlock()
		if err := os.WriteFile(gate, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if e := n.wait("the failure", func(e Event) bool { return e.Kind == Failed && e.Number == number }); e.Blameless != (spared == nil) {
			t.Errorf("spared %v: %+v", spared, e)
		}
	}
}

func TestRefusalOfOlderGuardian(t *testing.T) {
	const reason = "mount /srv: the run lease is over, or about to be" // as the releases word it
	for _, notifies := range []bool{false, true} {
		m := &Monitor{guardian: &guardian{welcome: guard.Welcome{Refusals: notifies}}}
		if m.olderGuardianRefused(reason) == notifies || m.olderGuardianRefused("exit status 1") {
			t.Errorf("wrong for a guardian with Refusals = %t", notifies)
		}
	}
}
