//go:build long

package faults

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// Changes, an election and a restart work while the nodes lose large packets. The filter of a host
// sees packets before segmentation offload has divided them.
func TestSmallPackets(t *testing.T) {
	for _, size := range []int{1450, 1000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			c := startBusy(t, false)
			for _, n := range c.Nodes {
				noError(t, n.Host.Drop(fmt.Sprint("ip saddr != ", nodes.ClientAddress(0), " meta length > ", size)))
			}
			c.undisturbed(t)
			c.pauseLeader(t, 1500*time.Millisecond)
			c.undisturbed(t)
			n := c.WaitLeader(t)
			noError(t, n.Stop(), n.Start(), n.Ready(t.Context()))
			c.sameTrees(t)
		})
	}
}

// When ten of 32 nodes start at once and catch up, the others keep their leases. The leader has a
// quarter of a core. Without that reserve, the start of 30 programs would leave it a twentieth.
func TestMassStart(t *testing.T) {
	const size, restarted = 32, 10
	began := time.Now()
	c := &busyCluster{start(t, nodes.FaultOptions{Nodes: size, Timing: "standard", Interconnects: 1}), map[*beats.Group]int{}}
	lost, others := c.Nodes[size-restarted:], c.Nodes[:size-restarted]
	for _, n := range others[:2] { // each group costs CPU time
		c.addGroup(t, n)
	}
	t.Logf("formed after %v", time.Since(began))
	noError(t, nodes.Each(lost, (*nodes.Node).Crash))
	for _, n := range lost {
		others[0].WaitNodeState(t, n, rawrpc.NodeDown)
	}
	for i := range 100 {
		others[0].Must(t, func(s *rawrpc.Session) error { return s.SetValue("", fmt.Sprint("missed", i), make([]byte, 10_000)) })
	}
	c.WaitLeader(t).ReserveCPU(t, 25)
	began = time.Now()
	noError(t, nodes.Each(lost, (*nodes.Node).Restart))
	for _, n := range lost { // ten clients that keep logging on would take a core
		noError(t, n.Ready(t.Context()))
	}
	t.Logf("all nodes serve after %v", time.Since(began))
	nodes.Sleep(t.Context(), 10*time.Second) // the unused lanes connect
	c.undisturbed(t)
	for _, n := range others {
		if log, err := os.ReadFile(n.LogFile()); err != nil || bytes.Contains(log, []byte("revoked; joining again")) {
			t.Errorf("%s has lost its lease (error %v)", n.Name, err)
		}
	}
}

// BenchmarkSlowFollower measures ten changes a second through a healthy follower, while a client
// reads from the other one.
func BenchmarkSlowFollower(b *testing.B) {
	for name, impair := range map[string]func(*busyCluster, *nodes.Node) error{
		"disk": func(_ *busyCluster, n *nodes.Node) error { return n.Disk.Throttle(n.Process(), 1) },
		"loss": func(c *busyCluster, n *nodes.Node) error {
			return c.Network.SetPorts(0, nodes.PortFault{Loss: 15}, n.Host)
		},
	} {
		b.Run(name, func(b *testing.B) {
			c := startBusy(b, true)
			healthy := c.Next(c.WaitLeader(b))
			slow := c.Next(healthy)
			s, err := healthy.Connect(b.Context(), nodes.LongTimeout)
			noError(b, err, impair(c, slow))
			defer s.Close()
			ctx, cancel := context.WithCancel(b.Context())
			var wg sync.WaitGroup
			defer wg.Wait()
			defer cancel()
			defer slow.Disk.Unthrottle()
			wg.Go(func() {
				for ; ctx.Err() == nil; nodes.Sleep(ctx, 100*time.Millisecond) {
					slow.Try(ctx, func(r *rawrpc.Session) error { _, e := r.NodeState(slow.Name); return e })
				}
			})
			var took []time.Duration
			for b.Loop() {
				began := time.Now()
				noError(b, s.SetNumber(s.Root, "n", uint32(len(took))))
				took = append(took, time.Since(began))
				nodes.Sleep(ctx, 100*time.Millisecond)
			}
			slices.Sort(took)
			for unit, percent := range map[string]int{"median-ms": 50, "p99-ms": 99, "max-ms": 100} {
				b.ReportMetric(took[(len(took)-1)*percent/100].Seconds()*1000, unit)
			}
		})
	}
}
