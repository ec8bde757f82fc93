//go:build long

package bench

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// BenchmarkEvacuate measures how long the applications of one node of three need to run elsewhere,
// after a drain and after the node is killed. Each has a group of its own. Use -benchtime 1x.
func BenchmarkEvacuate(b *testing.B) {
	drain := func(s *rawrpc.Session, n *nodes.Node) error {
		var open wire.OpenNodeOut
		if err := s.Call(66, &wire.OpenNodeIn{NodeName: n.Name}, &open, &open.Status); err != nil {
			return err
		}
		var out wire.Result
		return s.Call(126, &wire.PauseNodeExIn{Node: open.Node, Drain: 1}, &out, &out.Status)
	}
	kill := func(_ *rawrpc.Session, n *nodes.Node) error { return n.KillAll() }
	b.Run("drain-100", func(b *testing.B) { evacuate(b, 100, drain) })
	b.Run("drain-1000", func(b *testing.B) { evacuate(b, 1000, drain) })
	b.Run("kill-1000", func(b *testing.B) { evacuate(b, 1000, kill) })
}

func evacuate(b *testing.B, count int, begin func(*rawrpc.Session, *nodes.Node) error) {
	b.Helper()
	c := nodes.StartForFaults(b, nodes.FaultOptions{Timing: "standard"})
	from := c.Next(c.WaitLeader(b))
	s, err := from.Connect(b.Context(), nodes.LongTimeout)
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	if err := startApplications(s, count); err != nil {
		b.Fatal(err)
	}
	awaitScopes(b, count, from)
	began := time.Now()
	if err := begin(s, from); err != nil && !errors.Is(err, win32.ErrIOPending) {
		b.Fatal(err)
	}
	awaitScopes(b, count, c.Next(from), c.Next(c.Next(from)))
	took := time.Since(began)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(took.Seconds(), "s")
	b.ReportMetric(1000*took.Seconds()/float64(count), "ms/group")
}

// awaitScopes waits until the nodes have count cgroups of resources in all. A cgroup appears when
// its program starts. Asking the cluster instead would add to the load that is measured.
func awaitScopes(b *testing.B, count int, on ...*nodes.Node) {
	b.Helper()
	for began := time.Now(); ; nodes.Sleep(b.Context(), 20*time.Millisecond) {
		found := 0
		for _, n := range on {
			scopes, _ := filepath.Glob(n.Host.Group + "/clusd-*/*-*") // only a bad pattern is an error
			found += len(scopes)
		}
		if found >= count {
			return
		}
		if time.Since(began) > nodes.Patience {
			b.Fatalf("%d of %d applications run", found, count)
		}
	}
}
