package proxy

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/testkit/witnesstest"
	"clusd/internal/witness"
)

// peer is the owner of slot 1, whose writes and reports a test controls.
type peer struct {
	t      *testing.T
	link   *Link
	store  *witnesstest.Memory
	client *witness.Client
}

func withPeer(t *testing.T, f func(p peer)) {
	t.Helper()
	withLink(t, func(t *testing.T, l *Link, m *witnesstest.Memory) {
		t.Helper()
		c, err := witness.NewClient(m.Open(2), l.o.Header, l.o.Key, 1)
		if err != nil {
			t.Fatal(err)
		}
		f(peer{t, l, m, c})
	})
}

// write returns the stamp of a new write.
func (p peer) write() uint64 {
	p.t.Helper()
	if _, err := p.client.Ask(p.t.Context(), witness.Request{Kind: witness.Probe}); err != nil {
		p.t.Fatal(err)
	}
	return p.client.Stamp()
}

func (p peer) report(stamp uint64) {
	p.link.Heard(1, Working, Sharing{Stamp: stamp, Sees: []uint32{0}})
	synctest.Wait()
}

func (p peer) expect(when string, c Condition, proven bool) {
	p.t.Helper()
	if h, s := p.link.Health(), p.link.Sharing(); h.Condition != c || slices.Contains(s.Sees, 1) != proven {
		p.t.Fatalf("%s: %+v, %+v; want condition %d, proven %t", when, h, s, c, proven)
	}
}

// One missed write silences the store. It answers again after three stamps in a row were found.
func TestMissedStamp(t *testing.T) {
	t.Parallel()
	withPeer(t, func(p peer) {
		round := witness.Request{Kind: witness.Round, Term: 1}
		p.report(p.write())
		p.expect("shared", Working, true)
		p.store.SetView(witnesstest.Cached, 1)
		p.report(p.write())
		time.Sleep(1500 * time.Millisecond)
		p.expect("after the read that fills the cache", Working, true)
		p.report(p.write())
		time.Sleep(time.Second)
		p.expect("cached", Unshared, false)
		if err := ask(p.link, round); !errors.Is(err, ErrUnshared) || !strings.Contains(err.Error(), "what NODE2 writes") || p.link.Answers() {
			p.t.Errorf("round: %v", err)
		}
		p.store.SetView(witnesstest.Shared, 1)
		for range streak {
			time.Sleep(2 * time.Second)
			p.expect("too soon after the repair", Unshared, false)
			p.report(p.write())
		}
		p.expect("repaired", Working, true)
		if err := ask(p.link, round); err != nil || !p.link.Answers() {
			p.t.Errorf("round after the repair: %v", err)
		}
	})
}

// A replica that delivers each write a little late never gets the vote back.
func TestLaggingReplica(t *testing.T) {
	t.Parallel()
	withPeer(t, func(p peer) {
		for range 3 * streak {
			before, stamp := p.store.Image(), p.write()
			after := p.store.Image()
			p.store.SetImage(before)
			p.report(stamp)
			p.store.SetImage(after)
			time.Sleep(1500 * time.Millisecond)
			p.expect("lagging", Unshared, false)
			if err := ask(p.link, witness.Request{Kind: witness.Vote, Term: 1}); !errors.Is(err, ErrUnshared) {
				p.t.Fatalf("vote: %v", err)
			}
		}
	})
}

func TestNoFalseAlarm(t *testing.T) {
	t.Parallel()
	withPeer(t, func(p peer) {
		old := p.write()
		p.store.Fail(witnesstest.Fault{Delay: 200 * time.Millisecond}, 1)
		time.Sleep(1150 * time.Millisecond) // the probe has read the store, and has not returned
		p.report(p.write())
		time.Sleep(100 * time.Millisecond)
		p.expect("a read that began before the write", Working, false)
		time.Sleep(200 * time.Millisecond)
		p.expect("the next read", Working, true)

		p.report(old)
		p.report(0)
		p.link.Heard(-1, Working, Sharing{Stamp: 1 << 60})
		p.link.Heard(2, Working, Sharing{Stamp: 1 << 60})
		time.Sleep(2 * time.Second)
		p.expect("a late report, an old release, and replicas without a slot", Working, true)

		p.store.Fail(witnesstest.Fault{Cut: true}, 1)
		for range 2 * streak {
			p.link.Heard(1, Working, Sharing{Stamp: p.write()})
			synctest.Wait()
		}
		p.store.Fail(witnesstest.Fault{}, 1)
		p.expect("many reports during a short fault", Working, true)
	})
}

// A proof needs a stamp that has appeared lately, between two reads.
func TestProofIsFresh(t *testing.T) {
	t.Parallel()
	withPeer(t, func(p peer) {
		p.report(p.write())
		p.expect("fresh", Working, true)
		unreported := p.write()
		time.Sleep((proofProbes + 2) * time.Second)
		p.expect("after a long silence", Working, false)
		p.report(unreported)
		p.expect("a stamp from before the silence", Working, false)
		p.report(p.write())
		p.expect("a new stamp", Working, true)
	})
}

// Every third probe writes, and only while another replica checks the stamps.
func TestCostOfStamps(t *testing.T) {
	t.Parallel()
	withPeer(t, func(p peer) {
		writesInMinute := func(r Sharing) uint64 {
			before := p.link.o.Counters.Writes.Load()
			for range 600 {
				p.link.Heard(1, Working, r)
				time.Sleep(100 * time.Millisecond)
			}
			return p.link.o.Counters.Writes.Load() - before
		}
		if n := writesInMinute(Sharing{}); n != 0 {
			p.t.Errorf("%d writes beside an old release", n)
		}
		if n := writesInMinute(Sharing{Stamp: p.write(), Sees: []uint32{0}}); n < 19 || n > 21 {
			p.t.Errorf("%d writes in a minute, want 20", n)
		}
		if n := writesInMinute(Sharing{}); n > 1 {
			p.t.Errorf("%d writes after the last report", n)
		}
	})
}
