//go:build long

package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// BenchmarkStandby measures what the repeated checks of 1,000 resources add to the CPU use of a
// standby, with all the programs that it starts. The resources are offline, so that their owner's
// work does not disturb the measurement. Use -benchtime 1x.
func BenchmarkStandby(b *testing.B) {
	script := filepath.Join(b.TempDir(), "script")
	if err := os.WriteFile(script, []byte("#!/bin/sh\ntest $1 != isalive\n"), 0o700); err != nil {
		b.Fatal(err)
	}
	b.Run("programs", func(b *testing.B) { standby(b, "Generic Application", "CommandLine", "/bin/sleep 1000") })
	b.Run("scripts", func(b *testing.B) { standby(b, "Generic Script", "ScriptFilepath", script) })
}

func standby(b *testing.B, kind, property, value string) {
	b.Helper()
	c := nodes.StartForFaults(b, nodes.FaultOptions{Timing: "standard"})
	leader := c.WaitLeader(b)
	s, err := leader.Connect(b.Context(), nodes.LongTimeout)
	if err != nil {
		b.Fatal(err)
	}
	defer s.Close()
	measured := c.Next(leader)
	nodes.Sleep(b.Context(), 5*time.Second) // the last node gets its vote and joins gossip
	idle := percentOfCore(b, measured, 30*time.Second)
	var owner wire.OpenNodeOut
	if err = s.Call(66, &wire.OpenNodeIn{NodeName: leader.Name}, &owner, &owner.Status); err != nil {
		b.Fatal(err)
	}
	for i := range 10 {
		var g wire.CreateGroupOut
		name := fmt.Sprint("group", i)
		err = s.Call(42, &wire.CreateGroupIn{GroupName: name}, &g, &g.Status)
		for j := 0; j < 100 && err == nil; j++ {
			_, err = s.CreateResource(g.Group, fmt.Sprint(name, "-", j), kind, property, value)
		}
		if err != nil {
			b.Fatal(err)
		}
		var moved wire.Result
		err = s.Call(52, &wire.MoveGroupToNodeIn{Group: g.Group, Node: owner.Node}, &moved, &moved.Status)
		if err != nil && !errors.Is(err, win32.ErrIOPending) {
			b.Fatal(err)
		}
	}
	nodes.Sleep(b.Context(), 75*time.Second) // the first round opens the resources
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(idle, "idle-%cpu")
	b.ReportMetric(percentOfCore(b, measured, time.Minute)-idle, "added-%cpu")
}

// percentOfCore measures the CPU use of a node's control group for a period.
func percentOfCore(b *testing.B, n *nodes.Node, period time.Duration) float64 {
	b.Helper()
	used := func() (microseconds float64) {
		text, errRead := os.ReadFile(filepath.Join(n.Host.Group, "cpu.stat"))
		_, errScan := fmt.Sscanf(string(text), "usage_usec %f", &microseconds)
		if err := errors.Join(errRead, errScan); err != nil {
			b.Fatal(err)
		}
		return microseconds
	}
	before := used()
	nodes.Sleep(b.Context(), period)
	return 100 * (used() - before) / float64(period.Microseconds())
}
