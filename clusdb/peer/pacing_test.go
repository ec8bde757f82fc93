package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// newLargePair returns two connected nodes that have 30 further peers without an address.
func newLargePair(t *testing.T, change func(ID, *Config)) (m *memCluster, a, b *node) {
	t.Helper()
	m = newMemCluster(t, 2, 1, change)
	for id := ID(3); id <= 32; id++ {
		m.peers[id] = nil
	}
	for _, n := range m.nodes {
		n.SetPeers(m.peers)
	}
	time.Sleep(10 * time.Second)
	return m, m.nodes[1], m.nodes[2]
}

// A large cluster keeps a used connection through a stall, but only as long as the owner can wait.
func TestMaxSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = time.Second
		m, a, _ := newLargePair(t, func(_ ID, c *Config) { c.MaxSilence = func() time.Duration { return limit } })
		l := a.to(2).urgent
		before := l.connection()
		m.cut(0, 2, true)
		a.SendUrgent(2, []byte("renew"))
		if time.Sleep(limit - 100*time.Millisecond); l.addr() == "" || l.connection() != before {
			t.Fatal("the connection went out of use before the limit")
		}
		if time.Sleep(200 * time.Millisecond); l.addr() != "" {
			t.Fatal("the connection is in use after the limit")
		}
	})
}

// A frame for an unused lane that gives way is sent at once.
func TestFrameEndsGivingWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := newLargePair(t, nil)
		for range 10 {
			a.to(2).normal.drop(errors.New("test"))
			synctest.Wait()
			began := time.Now()
			if !a.Send(2, []byte("vote")) {
				t.Fatal("the frame was dropped")
			}
			if receive(t, b.frames, "1:vote"); time.Since(began) > 30*memDelay {
				t.Fatalf("the frame took %v", time.Since(began))
			}
			time.Sleep(10 * time.Second)
		}
	})
}

// A peer that is too slow for handshakes gets few of them, although frames are waiting. Both lanes
// return when it has recovered.
func TestSlowHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var slow atomic.Bool
		var attempts atomic.Int32
		m, a, _ := newLargePair(t, func(id ID, c *Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if !slow.Load() {
					return dial(ctx, addr)
				}
				if id == 1 {
					attempts.Add(1)
				}
				unread, _ := net.Pipe()
				return unread, nil
			}
		})
		slow.Store(true)
		m.breakAll()
		for range 1200 {
			a.Send(2, []byte("append"))
			a.SendUrgent(2, []byte("vote"))
			time.Sleep(100 * time.Millisecond)
		}
		// In two minutes, each lane makes an attempt of 3 s and then pauses for about 2 s.
		if n := attempts.Load(); n < 30 || n > 70 {
			t.Errorf("%d attempts, want about 50", n)
		}
		slow.Store(false)
		if time.Sleep(7 * time.Second); a.to(2).urgent.addr() == "" || a.to(2).normal.addr() == "" {
			t.Error("the lanes are not back")
		}
	})
}

// A node of a large cluster dials its unused lanes in turn, and a lane with a frame at once.
func TestUnusedLanesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int32
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			if dial := c.Dial; id == 1 {
				c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
					dials.Add(1)
					return dial(ctx, addr)
				}
			}
		})
		a := m.nodes[1]
		time.Sleep(5 * time.Second)
		for id := ID(3); id <= 32; id++ {
			m.peers[id] = Addrs{memHost(0, id) + ":3344"}
		}
		dials.Store(0)
		a.SetPeers(m.peers)
		if time.Sleep(9*a.turnInterval() + memDelay); dials.Load() != 10 {
			t.Errorf("%d dials in 10 turns", dials.Load())
		}
		a.to(2).urgent.drop(errors.New("test"))
		synctest.Wait()
		a.SendUrgent(2, []byte("renew"))
		if time.Sleep(30 * memDelay); len(m.nodes[2].frames) != 1 {
			t.Error("a frame waits for the unused lanes")
		}
	})
}

// A lane that waits for its turn accepts a frame, even if its last attempt has failed.
func TestPostponedLaneAcceptsFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, b := newLargePair(t, nil)
		a.dialTurn <- struct{}{} // another lane has the turn
		a.to(2).urgent.drop(errors.New("test"))
		if time.Sleep(10 * time.Second); a.Reaches(2) || !a.Postpones(2) {
			t.Fatal("the lane does not wait for its turn")
		}
		if a.to(2).urgent.giveUp(); a.Postpones(2) {
			t.Error("a lane that has failed counts as only postponed")
		}
		if !a.SendUrgent(2, []byte("vote")) {
			t.Fatal("the frame was dropped")
		}
		receive(t, b.frames, "1:vote")
	})
}

func TestReplacementNeedsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, a, _ := newLargePair(t, nil)
		a.dialTurn <- struct{}{}
		l := a.to(2).normal
		old := l.connection()
		l.replace()
		if time.Sleep(30 * memDelay); l.connection() == old {
			t.Error("the connection was not replaced")
		}
	})
}
