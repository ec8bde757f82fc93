package detect

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// verdicts returns the flaws that any node finds, as "kind node network".
func (w *world) verdicts() (list []string) {
	for _, n := range w.nodes {
		for kind, name := range []string{PacketLoss: "loss", LargePacketsLost: "mtu", UDPBlocked: "udp"} {
			for _, f := range n.d.Flaws(FlawKind(kind)) {
				list = append(list, fmt.Sprint(name, " ", f.Node, " ", f.Link.Own[:1]))
			}
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// All nodes name the one port that is flawed, after a delay, and only while the flaw lasts.
func TestFlaws(t *testing.T) {
	port := address(1, 2)
	for name, c := range map[string]struct {
		drops func(count, size int) bool // count numbers the heartbeats of one link
		cut   bool                       // TCP fails too
		old   bool                       // no node sends padded copies
		want  string
	}{
		"packet loss":     {drops: func(count, _ int) bool { return count%3 == 0 }, want: "[loss 2 1]"},
		"MTU hole":        {drops: func(_, size int) bool { return size > 1500-28-1 }, want: "[mtu 2 1]"},
		"blocked UDP":     {drops: func(int, int) bool { return true }, want: "[udp 2 1]"},
		"exact MTU":       {drops: func(_, size int) bool { return size > 1500-28 }, want: "[]"},
		"rare gaps":       {drops: func(count, _ int) bool { return count%20 < 2 }, want: "[]"},
		"dead port":       {cut: true, want: "[]"},
		"earlier version": {old: true, want: "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := settled(t, 3, 2)
				defer w.stopAll()
				if !c.old {
					w.setMTU(1500)
				}
				counts := map[[2]netip.Addr]int{}
				w.f.disturb(0, func(from, to netip.Addr) bool { return c.cut && (from == port || to == port) })
				w.f.filter(func(from, to netip.Addr, size int) bool {
					link := [2]netip.Addr{from, to}
					if size == beatSize {
						counts[link]++
					}
					return c.drops != nil && slices.Contains(link[:], port) && c.drops(counts[link], size)
				})
				expect := func(after time.Duration, want string) {
					t.Helper()
					if time.Sleep(after); fmt.Sprint(w.verdicts()) != want {
						t.Errorf("after %v the flaws are %v, want %s", after, w.verdicts(), want)
					}
				}
				expect(time.Second, "[]")
				expect(15*time.Second, c.want)
				expect(time.Minute, c.want)
				w.f.filter(nil)
				expect(17*time.Second, "[]")
			})
		})
	}
}

func (w *world) setMTU(mtu int) {
	for _, n := range w.nodes {
		peers := w.peers(n.id)
		for _, p := range peers {
			for i := range p.Links {
				p.Links[i].MTU, p.Links[i].PeerPads = mtu, true
			}
		}
		n.d.SetPeers(peers)
	}
}

func TestReorderingIsNoLoss(t *testing.T) {
	var q quality
	for seq := uint64(1000); seq < 1200; seq++ {
		if q.record(time.Time{}, seq^1, false); q.lossy {
			t.Fatalf("lossy at %d", seq)
		}
	}
}

// The kernel accepts connections for a process that hangs. That is no sign of blocked UDP.
func TestHungPeerDoesNotAnswer(t *testing.T) {
	network := machine()
	l, err := network.Listen(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	at := netip.MustParseAddrPort(l.Addr().String())
	if d := (&Detector{cfg: Config{Network: network}, ctx: t.Context()}); d.answersTCP(Link{Local: at, Remote: at}) {
		t.Error("a listener that accepts nothing has answered")
	}
}
