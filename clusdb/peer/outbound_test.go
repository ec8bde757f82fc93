package peer

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// While a firewall blocks new connections, the old ones outlast outages, and CheckDial fails.
func TestSilentConnectionIsKept(t *testing.T) {
	for name, fail := range map[string]func(ctx context.Context) error{
		"dropped":  func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"rejected": func(context.Context) error { return syscall.ECONNREFUSED },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var blocked atomic.Bool
				m := newMemCluster(t, 2, 1, func(id ID, c *Config) {
					rareProbes(id, c)
					dial := c.Dial
					c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
						if blocked.Load() {
							return nil, fail(ctx)
						}
						return dial(ctx, addr)
					}
				})
				a, b := m.nodes[1], m.nodes[2]
				<-a.up
				if err := a.CheckDial(t.Context(), 2); err != nil {
					t.Fatal(err)
				}
				blocked.Store(true)
				if a.CheckDial(t.Context(), 2) == nil {
					t.Error("CheckDial misses the firewall")
				}
				for _, outage := range []time.Duration{400 * time.Millisecond, time.Second, 5 * time.Second, time.Minute} {
					m.cut(0, 2, true)
					a.SendUrgent(2, []byte("in flight"))
					if time.Sleep(outage); a.Reaches(2) || a.CheckDial(t.Context(), 2) != nil {
						t.Errorf("outage of %v: the peer counts as connected", outage)
					}
					m.cut(0, 2, false)
					receive(t, b.frames, "1:in flight")
					if time.Sleep(10 * memDelay); len(a.up) != 1 {
						t.Fatalf("outage of %v: %d calls of OnReachable", outage, len(a.up))
					}
					<-a.up
					for _, send := range []func(*node, ID, []byte) bool{(*node).Send, (*node).SendUrgent} {
						send(a, 2, []byte("there"))
						receive(t, b.frames, "1:there")
						send(b, 1, []byte("back"))
						receive(t, a.frames, "2:back")
					}
					m.staysConnected(t, 5*time.Second)
				}
			})
		})
	}
}

// The lane works, and keeps the order, at whichever step of the replacement the old network returns.
func TestRecoveryDuringReplacement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMemCluster(t, 2, 2, rareProbes)
		a, b := m.nodes[1], m.nodes[2]
		for late := memDelay / 4; late < 12*memDelay; late += memDelay / 2 {
			time.Sleep(2500 * time.Millisecond)
			k := 0
			if a.to(2).urgent.addr() == m.peers[2][1] {
				k = 1
			}
			m.cut(k, 2, true)
			for a.Reaches(2) {
				<-a.lost
			}
			a.SendUrgent(2, []byte("first"))
			time.Sleep(late)
			m.cut(k, 2, false)
			a.SendUrgent(2, []byte("second"))
			receive(t, b.frames, "1:first")
			receive(t, b.frames, "1:second")
		}
	})
}

// replace switches to a new connection only if the peer admits it.
func TestReplace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refuses atomic.Bool
		m := newMemCluster(t, 2, 1, func(_ ID, c *Config) {
			c.Admit = func(Hello) error {
				if refuses.Load() {
					return ErrBusy
				}
				return nil
			}
		})
		time.Sleep(time.Second)
		l := m.nodes[1].to(2).normal
		for _, refused := range []bool{true, false, false} {
			refuses.Store(refused)
			before := l.connection()
			l.replace()
			if time.Sleep(20 * memDelay); (l.connection() == before) != refused {
				t.Errorf("refused: %t, but replaced: %[1]t", refused)
			}
			m.nodes[1].Send(2, []byte("x"))
			receive(t, m.nodes[2].frames, "1:x")
		}
	})
}

// stalledListener accepts connections whose writes wait while the gate is taken.
type stalledListener struct {
	net.Listener
	gate chan struct{}
}

type stalledConn struct {
	net.Conn
	gate chan struct{}
}

func (l stalledListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return stalledConn{c, l.gate}, err
}

func (c stalledConn) Write(p []byte) (int, error) {
	c.gate <- struct{}{}
	<-c.gate
	return c.Conn.Write(p)
}

// A peer whose kernel acknowledges keeps its connection without a handshake, until maxBusy.
func TestBusyPeer(t *testing.T) {
	var limit atomic.Int64
	limit.Store(int64(time.Hour))
	ca, gate := testAuthority(), make(chan struct{}, 1)
	a := newNode(t, ca, 1, func(c *Config) {
		c.Dial, c.DialTimeout = dialTCP, patience
		c.MaxSilence = func() time.Duration { return time.Duration(limit.Load()) }
	})
	defer a.stop()
	b, ln := newNode(t, ca, 2, nil), must(Listen(t.Context(), "127.0.0.1:0"))
	b.serve(stalledListener{ln, gate})
	defer b.stop()
	a.SetPeers(map[ID]Addrs{2: {ln.Addr().String()}})
	<-a.up
	gate <- struct{}{}
	defer func() { <-gate }()
	defer a.flow(2)()
	if time.Sleep(3 * a.cfg.DeadAfter); len(a.lost) > 0 {
		t.Fatalf("gave up a busy peer: %v", <-a.lost)
	}
	limit.Store(1)
	if err := <-a.lost; !errors.Is(err, ErrSilent) {
		t.Errorf("lost because of %v", err)
	}
}
