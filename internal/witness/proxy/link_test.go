//nolint:thelper // these functions are the bodies of tests, whose own lines must be reported
package proxy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/testkit/witnesstest"
	"clusd/internal/witness"
)

// withLink runs a test in virtual time, on a link that has probed its store.
func withLink(t *testing.T, f func(t *testing.T, l *Link, m *witnesstest.Memory)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		m := &witnesstest.Memory{}
		target := Target{
			Open:   func(context.Context) (witness.Store, error) { return m.Open(1), nil },
			Header: witness.Header{ID: 3, Slots: 2, SectorSize: witnesstest.SectorSize}, Key: []byte("key"),
		}
		l, err := NewLink(LinkOptions{
			Target: target, Interval: time.Second, Lease: func() time.Duration { return time.Second }, Changed: func() {}, Counters: &Counters{},
			Peer: func(int) (string, bool) { return "NODE2", true },
		})
		if err = errors.Join(err, witness.Format(t.Context(), m.Open(1), target.Header, target.Key)); err != nil {
			t.Fatal(err)
		}
		go l.Run(t.Context())
		synctest.Wait()
		f(t, l, m)
	})
}

func ask(l *Link, r witness.Request) error {
	done := make(chan error)
	l.Submit(Question{Request: r}, func(_ witness.Answer, err error) { done <- err })
	return <-done
}

// A round that arrives during a read gets a read of its own, and only the newest one waits.
func TestEachRoundHasItsOwnRead(t *testing.T) {
	withLink(t, func(t *testing.T, l *Link, m *witnesstest.Memory) {
		m.Fail(witnesstest.Fault{Delay: 100 * time.Millisecond})
		var mu sync.Mutex
		var answered []string
		began := time.Now()
		for _, round := range []string{"a", "a", "b", "c"} {
			l.Submit(Question{witness.Request{Kind: witness.Round, Term: 1}, round}, func(witness.Answer, error) {
				mu.Lock()
				defer mu.Unlock()
				answered = append(answered, round+" "+time.Since(began).String())
			})
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(500 * time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		if want := []string{"a 100ms", "c 200ms"}; !slices.Equal(answered, want) {
			t.Errorf("answers %q, want %q", answered, want)
		}
	})
}

// Reads that succeed do not hide that a store is full.
func TestFullStore(t *testing.T) {
	withLink(t, func(t *testing.T, l *Link, m *witnesstest.Memory) {
		m.Fail(witnesstest.Fault{Full: true})
		if ask(l, witness.Request{Kind: witness.Vote, Term: 1}) == nil || l.Health().Condition != Working {
			t.Errorf("after one failure: %+v", l.Health())
		}
		for range 10 {
			time.Sleep(300 * time.Millisecond)
			if err := ask(l, witness.Request{Kind: witness.Round, Term: 1}); err != nil {
				t.Fatal(err)
			}
		}
		if h := l.Health(); h.Condition != Failing || h.Error != "the store is full" {
			t.Errorf("full: %+v", h)
		}
		m.Fail(witnesstest.Fault{})
		time.Sleep(4 * time.Second)
		if h := l.Health(); h.Condition != Working {
			t.Errorf("with space: %+v", h)
		}
	})
}

// A store that was rolled back is never asked again, even if it looks right later.
func TestRollbackIsFinal(t *testing.T) {
	withLink(t, func(t *testing.T, l *Link, m *witnesstest.Memory) {
		old := m.Image()
		if err := ask(l, witness.Request{Kind: witness.Vote, Term: 1}); err != nil {
			t.Fatal(err)
		}
		for _, image := range [][]byte{old, m.Image()} {
			m.SetImage(image)
			time.Sleep(5 * time.Second)
			if err := ask(l, witness.Request{Kind: witness.Round, Term: 1}); !errors.Is(err, witness.ErrWentBack) || l.Health().Condition != RolledBack {
				t.Errorf("round: %v; %+v", err, l.Health())
			}
		}
	})
}

// A refused account is tried once a minute, however often raft asks.
func TestRefusedLogon(t *testing.T) {
	withLink(t, func(t *testing.T, l *Link, m *witnesstest.Memory) {
		m.Fail(witnesstest.Fault{Logon: true})
		for range 450 {
			if err := ask(l, witness.Request{Kind: witness.PreVote, Term: 1}); !errors.Is(err, witness.ErrLogon) {
				t.Fatal(err)
			}
			time.Sleep(200 * time.Millisecond)
		}
		if n := l.o.Counters.Failures.Load(); n != 2 || l.Health().Condition != Failing {
			t.Errorf("%d attempts in 90 s; %+v", n, l.Health())
		}
		m.Fail(witnesstest.Fault{})
		time.Sleep(LogonPause)
		if h := l.Health(); h.Condition != Working {
			t.Errorf("after the pause: %+v", h)
		}
	})
}
