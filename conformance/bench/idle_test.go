//go:build long

package bench

import (
	"fmt"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// BenchmarkIdle measures clusters that have no clients, with the timing "standard" and two
// networks. It reports the CPU use, wake-ups and memory of the leader and of the average
// follower. Each figure is the sum of clusd, the guardian and the resource hosts.
func BenchmarkIdle(b *testing.B) {
	for _, count := range []int{3, 16} {
		b.Run(fmt.Sprint("nodes=", count), func(b *testing.B) {
			c := nodes.StartForFaults(b, nodes.FaultOptions{Nodes: count, Timing: "standard"})
			leader, err := c.Leader(b.Context())
			if err != nil {
				b.Fatal(err)
			}
			nodes.Sleep(b.Context(), 5*time.Second) // the last node gets its vote and joins gossip
			before, began := usageOfNodes(b, c), time.Now()
			nodes.Sleep(b.Context(), 30*time.Second) // the period of the cluster time's commit
			seconds := time.Since(began).Seconds()
			metrics := map[string]float64{"ns/op": 0}
			for n, u := range usageOfNodes(b, c) {
				role, share := "follower", 1/float64(count-1)
				if n == leader {
					role, share = "leader", 1
				}
				metrics[role+"-%cpu"] += share * 100 * (u.cpuTime - before[n].cpuTime).Seconds() / seconds
				metrics[role+"-wakeups/s"] += share * float64(u.wakeUps-before[n].wakeUps) / seconds
				metrics[role+"-MiB"] += share * float64(u.memory()) / (1 << 20)
			}
			for unit, value := range metrics {
				b.ReportMetric(value, unit)
			}
		})
	}
}

func usageOfNodes(b *testing.B, c *nodes.Cluster) map[*nodes.Node]usage {
	b.Helper()
	all := map[*nodes.Node]usage{}
	for _, n := range c.Nodes {
		u, err := usageOf(n.Process())
		if err != nil {
			b.Fatal(err)
		}
		if u.daemons < 3 {
			b.Fatalf("%s: found %d processes, want clusd, the guardian and a resource host", n.Name, u.daemons)
		}
		all[n] = u
	}
	return all
}
