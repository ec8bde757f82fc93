package peer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/peer/memnet"
)

func TestLoopback(t *testing.T) {
	ca := testAuthority()
	a, b := newNode(t, ca, 1, nil), newNode(t, ca, 2, nil)
	peers := map[ID]Addrs{1: {tcpNode(t, a)}, 2: {tcpNode(t, b)}}
	a.SetPeers(peers)
	b.SetPeers(peers)
	big := strings.Repeat("x", 5<<20)
	if !a.Send(2, []byte("hello")) || !a.Send(2, []byte(big)) || !b.Send(1, nil) {
		t.Fatal("not queued")
	}
	receive(t, b.frames, "1:hello")
	receive(t, b.frames, "1:"+big)
	receive(t, a.frames, "2:")
	if a.Send(3, nil) || a.Send(1, nil) || a.Send(2, make([]byte, 8<<20+1)) || a.SendUrgent(2, make([]byte, 64<<10+1)) {
		t.Error("queued for a stranger, for itself, or too large")
	}
}

func TestOrderBothPriorities(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const frames = 500
		m := newMemCluster(t, 3, 1, nil)
		synctest.Wait()
		for i := range frames {
			for _, from := range []ID{1, 3} {
				if !m.nodes[from].Send(2, fmt.Appendf(nil, "n%d", i)) || !m.nodes[from].SendUrgent(2, fmt.Appendf(nil, "u%d", i)) {
					t.Fatal("not queued")
				}
			}
		}
		next := make(map[string]int)
		for range 4 * frames {
			s := <-m.nodes[2].frames
			var n int
			if _, err := fmt.Sscanf(s[3:], "%d", &n); err != nil || n != next[s[:3]] {
				t.Fatalf("received %q, want number %d", s, next[s[:3]])
			}
			next[s[:3]]++
		}
	})
}

func TestReconnectAfterBreak(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 1, nil)
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		for i := range 20 {
			time.Sleep(2 * time.Second)
			m.breakAll()
			synctest.Wait()
			began := time.Now()
			a.Send(2, fmt.Appendf(nil, "%d", i))
			receive(t, b.frames, fmt.Sprintf("1:%d", i))
			if d := time.Since(began); d > 10*memDelay { // delays: dial 2, TLS 3, hello 2, frame 1, plus slack
				t.Errorf("a reset connection was reopened after %v", d)
			}
		}
		if n := len(a.lost); a.to(2).normal.addr() == "" || n != 2*20 {
			t.Errorf("lost %d connections", n)
		}
	})
}

// Frames for a peer that is down are dropped, so it gets no stale frames when it returns. Its
// incoming connection triggers an immediate redial.
func TestPeerDownAndBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 1, nil)
		a := m.nodes[1]
		<-a.up
		m.nodes[2].stop()
		time.Sleep(time.Minute)
		if a.Send(2, []byte("old")) || a.SendUrgent(2, []byte("old")) {
			t.Error("queued for a peer that is down")
		}
		if err := a.lastLoss(); a.to(2).normal.addr() != "" || err == nil || !strings.Contains(err.Error(), "refused") {
			t.Errorf("not connected because: %v", err)
		}
		b := m.start(t, 2, nil)
		b.SetPeers(m.peers)
		began := time.Now()
		<-a.up
		if d := time.Since(began); d > 20*memDelay {
			t.Errorf("the peer is back, but was reconnected only after %v", d)
		}
		eventually(t, "queued", func() bool { return a.Send(2, []byte("new")) })
		receive(t, b.frames, "1:new")
	})
}

// One of two interconnects goes silent. Later frames arrive over the other, and only frames in
// flight are lost.
func TestInterconnectCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 2, nil)
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		time.Sleep(10 * time.Second)
		var worst time.Duration
		for round := range 20 {
			k := round % 2
			time.Sleep(time.Duration(round) * 7 * time.Millisecond)
			m.cut(k, 1, true)
			began, next := time.Now(), 0
			for i := 0; ; i++ { // a frame each millisecond
				if !a.Send(2, fmt.Appendf(nil, "%d", i)) {
					t.Fatal("not queued: the peer is considered down")
				}
				time.Sleep(time.Millisecond)
				if len(b.frames) > 0 {
					if _, err := fmt.Sscanf(<-b.frames, "1:%d", &next); err != nil {
						t.Fatal(err)
					}
					break
				}
			}
			worst = max(worst, time.Since(began))
			time.Sleep(time.Second) // all frames have arrived
			for n := len(b.frames); n > 0; n-- {
				next++
				receive(t, b.frames, fmt.Sprintf("1:%d", next)) // no gap after the first
			}
			m.cut(k, 1, false)
			time.Sleep(2 * time.Second)
		}
		t.Logf("frames flow again %v after the cut, at worst", worst)
		if worst > 300*time.Millisecond+20*memDelay {
			t.Errorf("failing over took %v", worst)
		}
	})
}

// Seven of eight interconnects are dead, and the last one goes silent briefly. When it returns, the
// dead ones do not delay the reconnect.
func TestInterconnectBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 8, nil)
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		for k := 1; k < 8; k++ {
			m.cut(k, 2, true)
		}
		time.Sleep(10 * time.Second)
		m.cut(0, 2, true)
		time.Sleep(a.cfg.DeadAfter + 2*memDelay + 10*time.Millisecond) // until it is abandoned and another is tried
		m.cut(0, 2, false)
		began := time.Now()
		eventually(t, "queued", func() bool { return a.Send(2, []byte("x")) })
		receive(t, b.frames, "1:x")
		if d := time.Since(began); d > 50*time.Millisecond+10*memDelay {
			t.Errorf("frames flow again %v after that", d)
		}
	})
}

// Nodes keep their connections even if the round trip takes longer than the silence timeout.
func TestLongWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemClusterOn(t, memnet.New(160*time.Millisecond, 64<<10), testAuthority(), 2, 1, nil)
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		for i := range 100 {
			a.Send(2, fmt.Appendf(nil, "%d", i))
			receive(t, b.frames, fmt.Sprintf("1:%d", i))
			time.Sleep(time.Duration(i) * 20 * time.Millisecond)
		}
		if err := a.lastLoss(); err != nil {
			t.Errorf("the connection was dropped: %v", err)
		}
	})
}

// An unresponsive address delays the next one only by DialStagger. An address that refuses does not
// delay it.
func TestFirstAddressDead(t *testing.T) {
	for name, c := range map[string]struct {
		kill func(*memCluster)
		most time.Duration
	}{
		"silent":  {func(m *memCluster) { m.cut(0, 2, true) }, 50*time.Millisecond + 10*memDelay},
		"refused": {func(m *memCluster) { m.peers[2][0] = memHost(0, 2) + ":1" }, 10 * memDelay},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 2, 2, nil)
				a := m.nodes[1]
				<-a.up
				a.SetPeers(nil)
				c.kill(m)
				began := time.Now()
				a.SetPeers(m.peers)
				a.Send(2, []byte("x")) // waits for the first round of attempts
				receive(t, m.nodes[2].frames, "1:x")
				if d := time.Since(began); d > c.most {
					t.Errorf("took %v", d)
				}
			})
		})
	}
}

// flow sends urgent frames as often as a leader does, until stop is called.
func (n *node) flow(to ID) (stop func()) {
	end := make(chan struct{})
	go func() {
		for {
			select {
			case <-end:
				return
			case <-time.After(40 * time.Millisecond):
				n.SendUrgent(to, []byte("heartbeat"))
			}
		}
	}()
	return func() { close(end) }
}

// A path that fails in only one direction is abandoned too, whichever direction that is.
func TestOneWayCut(t *testing.T) {
	for _, dir := range []string{"there", "back"} {
		t.Run(dir, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 2, 2, nil)
				a, b := m.nodes[1], m.nodes[2]
				<-a.up
				time.Sleep(time.Second)
				from, to := memHost(0, 1), memHost(0, 2)
				if dir == "back" {
					from, to = to, from
				}
				defer a.flow(2)()
				m.net.Cut(from, to)
				time.Sleep(400 * time.Millisecond)
				a.Send(2, []byte("x"))
				began := time.Now()
				for f := range b.frames {
					if f == "1:x" {
						break
					}
				}
				if d := time.Since(began); d > 5*memDelay {
					t.Errorf("took %v", d)
				}
				if addr := a.to(2).normal.addr(); addr != memHost(1, 2)+":3344" {
					t.Errorf("uses %s", addr)
				}
			})
		})
	}
}

func TestQueueOverflow(t *testing.T) {
	for name, limits := range map[string]Limits{
		"frames": {QueueFrames: 10},
		"bytes":  {QueueOctets: 10_000, MaxFrame: 1000, MaxUrgent: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				handling, block := make(chan struct{}, 1000), make(chan struct{})
				m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
					c.Limits = limits
					if id == 2 {
						c.Handler = func(ID, []byte) {
							handling <- struct{}{}
							<-block
						}
					}
				})
				a := m.nodes[1]
				<-a.up
				queued := 0
				for range 2000 { // more than all buffers on the way hold
					if a.Send(2, make([]byte, 1000)) {
						queued++
					}
					time.Sleep(time.Millisecond)
				}
				<-handling
				if left := len(a.to(2).normal.queue); queued == 2000 || queued < 50 || left == 0 || left > 10 {
					t.Errorf("queued %d, %d are left", queued, left)
				}
				// The handler has been blocked for 2 s, which must not make the peer count as dead.
				if err := a.lastLoss(); err != nil {
					t.Errorf("the connection was dropped: %v", err)
				}
				// Urgent frames are not delayed either.
				a.SendUrgent(2, []byte("u"))
				<-handling
				close(block)
			})
		})
	}
}

// The handler never runs concurrently for one peer. A frame that is still being handled when its
// connection drops delays the next connection.
func TestHandlerNeverTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most, calls atomic.Int32
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			if id == 2 {
				c.Handler = func(ID, []byte) {
					most.Store(max(most.Load(), running.Add(1)))
					time.Sleep(700 * time.Millisecond)
					calls.Add(1)
					running.Add(-1)
				}
			}
		})
		a := m.nodes[1]
		<-a.up
		for i := range 100 {
			a.Send(2, []byte("x"))
			time.Sleep(130 * time.Millisecond)
			if i%10 == 0 {
				m.breakAll()
			}
		}
		time.Sleep(10 * time.Second)
		a.Send(2, []byte("x"))
		time.Sleep(10 * time.Second)
		if most.Load() != 1 || calls.Load() < 5 {
			t.Errorf("handler ran %d times at once, %d in all", most.Load(), calls.Load())
		}
	})
}

// Where frames flow, as between a leader and its followers, a cut is detected within DeadAfter,
// also for the idle connection to the same peer. Between other nodes it is detected on the next
// send.
func TestSilentPeerIsNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		flows bool
		most  time.Duration
	}{"in use": {true, 340 * time.Millisecond}, "idle": {false, 1300*time.Millisecond + 5*memDelay}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMemCluster(t, 2, 1, nil)
				a := m.nodes[1]
				<-a.up
				if c.flows {
					defer a.flow(2)()
				}
				time.Sleep(time.Minute) // nothing lost
				if len(a.lost) > 0 {
					t.Fatalf("lost a connection without reason: %v", <-a.lost)
				}
				m.cut(0, 2, true)
				began := time.Now()
				for range 2 {
					if err := <-a.lost; !errors.Is(err, ErrSilent) {
						t.Errorf("lost because of %v", err)
					}
				}
				if d := time.Since(began); d > c.most {
					t.Errorf("noticed after %v", d)
				}
				time.Sleep(time.Minute)
				m.cut(0, 2, false)
				began = time.Now()
				for len(a.up) > 0 {
					<-a.up
				}
				<-a.up
				t.Logf("connected %v after the network recovered", time.Since(began))
				// In the worst case an attempt starts just before the network recovers, times out,
				// and is followed by a pause.
				if d := time.Since(began); d > time.Second+500*time.Millisecond+10*memDelay {
					t.Errorf("connected after %v", d)
				}
			})
		})
	}
}

// A pending connection attempt does not delay the redial after the peer has connected to this node.
func TestHeardWhileDialling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 1, func(_ ID, c *Config) { c.DialTimeout = 10 * time.Second })
		a, b := m.nodes[1], m.nodes[2]
		<-a.up
		a.SetPeers(nil)
		b.SetPeers(nil)
		m.cut(0, 1, true)
		a.SetPeers(m.peers)
		time.Sleep(3*time.Second + 100*time.Millisecond) // the network tries again each second
		m.cut(0, 1, false)
		b.SetPeers(m.peers)
		began := time.Now()
		<-a.up
		if d := time.Since(began); d > 20*memDelay {
			t.Errorf("connected after %v", d)
		}
	})
}

func TestSetPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 3, 2, nil)
		a := m.nodes[1]
		<-a.up
		<-a.up
		a.SetPeers(map[ID]Addrs{2: m.peers[2][1:]})
		if a.Send(3, nil) {
			t.Error("queued for a former peer")
		}
		eventually(t, "connected by the address that is left", func() bool { return a.to(3) == nil && a.to(2).normal.addr() == m.peers[2][1] })
		a.Send(2, []byte("x"))
		receive(t, m.nodes[2].frames, "1:x")
		a.SetPeers(m.peers)
		eventually(t, "queued for a new peer", func() bool { return a.Send(3, []byte("y")) })
		receive(t, m.nodes[3].frames, "1:y")
	})
}

// A node can answer an unknown peer while that peer is connected, because the peer announces its
// address. The peer may be a leader that joined while the node was away.
func TestAnswerToUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 3, 2, nil)
		a, away := m.nodes[1], m.nodes[3]
		away.stop()
		away = m.start(t, 3, nil)
		away.SetPeers(map[ID]Addrs{2: m.peers[2], 3: m.peers[3]})
		eventually(t, "queued for who is not known", func() bool { return away.Send(1, []byte("x")) })
		receive(t, a.frames, "3:x")
		away.SetPeers(map[ID]Addrs{2: m.peers[2], 3: m.peers[3]}) // every membership change does this
		if !away.SendUrgent(1, []byte("y")) {
			t.Error("not queued after a change of other peers")
		}
		receive(t, a.frames, "3:y")
		a.stop()
		eventually(t, "forgotten", func() bool { return away.to(1) == nil })
	})
}

// A node whose address changed while it was down is found through its own connection.
func TestAddressChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 1, nil)
		a := m.nodes[1]
		<-a.up
		m.nodes[2].stop()
		recorded := m.peers[2][0]
		m.peers[2] = Addrs{memHost(0, 9) + ":3344"}
		b := m.start(t, 2, func(_ ID, c *Config) { c.Dial = m.net.Dialer(memHost(0, 9)) })
		b.SetPeers(m.peers)
		eventually(t, "connected to the new address", func() bool {
			return a.to(2).normal.addr() == m.peers[2][0] && a.to(2).urgent.addr() == m.peers[2][0]
		})
		a.SetPeers(map[ID]Addrs{2: {recorded}}) // every membership change does this
		a.Send(2, []byte("x"))
		receive(t, b.frames, "1:x")
		b.stop()
		eventually(t, "the new address is forgotten", func() bool {
			err := a.lastLoss()
			return err != nil && strings.Contains(err.Error(), recorded) && !strings.Contains(err.Error(), m.peers[2][0])
		})
	})
}

func TestCloseWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		block := make(chan struct{})
		done := false
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			if id == 2 {
				c.Handler = func(ID, []byte) {
					<-block
					time.Sleep(time.Second)
					done = true
				}
			}
		})
		m.nodes[1].Send(2, []byte("x"))
		time.Sleep(time.Second)
		close(block)
		m.nodes[2].stop()
		if !done {
			t.Error("Close returned while a handler ran")
		}
		if m.nodes[2].Send(1, nil) {
			t.Error("queued after Close")
		}
		if err := m.nodes[2].SendBulk(t.Context(), 1, nil, zeros(1), nil); !errors.Is(err, ErrClosed) {
			t.Errorf("SendBulk after Close: %v", err)
		}
	})
}

// A peer's address is not dialled if this node lists the same address as its own, as happens with
// container bridges.
func TestOwnAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bridge = "127.0.0.1:3344"
		var dialled atomic.Int64
		m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
			dial := c.Dial
			c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if id == 1 && addr == bridge {
					dialled.Add(1)
				}
				return dial(ctx, addr)
			}
		})
		a := m.nodes[1]
		for _, own := range []string{bridge, "127.0.0.1:1"} {
			a.SetPeers(map[ID]Addrs{1: {own, m.peers[1][0]}, 2: {bridge, m.peers[2][0]}})
			time.Sleep(time.Second)
			m.breakAll()
			time.Sleep(time.Second)
			if n := dialled.Load(); (n > 0) != (own != bridge) || a.to(2).normal.addr() == "" {
				t.Errorf("with %s: %d connections to it; connected to %q", own, n, a.to(2).normal.addr())
			}
		}
	})
}
