//go:build long

package witness

import (
	"cmp"
	"os"
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/storetest"
)

// benchTiming returns the timing profile of the benchmarks: TIMING, or else "fast".
func benchTiming() string { return cmp.Or(os.Getenv("TIMING"), "fast") }

func median(list []time.Duration) float64 {
	slices.Sort(list)
	return list[len(list)/2].Seconds()
}

// BenchmarkFailover kills a node of two with an SMB share, and a node of three, in turn. It reports
// the median outages, their ratio, and how many applications of the survivor were restarted.
func BenchmarkFailover(b *testing.B) {
	pair, three := start(b, 2, benchTiming()), start(b, 3, benchTiming())
	pair.setWitness(served(storetest.Samba)(pair).Location)
	ofPair, ofThree := newRace(pair, "pair"), newRace(three, "three")
	for _, role := range []fault{killLeader, killFollower} {
		b.Run(string(role), func(b *testing.B) {
			var withShare, withNode []time.Duration
			pair.tb, three.tb, ofPair.restarts, ofThree.restarts = b, b, 0, 0
			for b.Loop() {
				withShare, withNode = append(withShare, ofPair.failOver(role)), append(withNode, ofThree.failOver(role))
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(1000*median(withShare), "share-ms")
			b.ReportMetric(1000*median(withNode), "three-ms")
			b.ReportMetric(median(withShare)/median(withNode), "ratio")
			b.ReportMetric(float64(ofPair.restarts), "share-restarts")
			b.ReportMetric(float64(ofThree.restarts), "three-restarts")
		})
	}
}

// race is a cluster with one group for the node that is killed, and one for a survivor.
type race struct {
	*cluster
	moves, stays *beats.Group
	restarts     int // of the applications of stays
}

func newRace(c *cluster, name string) *race {
	return &race{cluster: c, moves: beats.NewLightGroup(c.tb, c.Cluster, name+"-moves"), stays: beats.NewLightGroup(c.tb, c.Cluster, name+"-stays")}
}

// failOver kills the leader or a follower, and returns the outage of its group.
func (r *race) failOver(role fault) time.Duration {
	r.awaitRedundant()
	ctx, victim := r.tb.Context(), r.WaitLeader(r.tb)
	if role == killFollower {
		victim = r.Next(victim)
	}
	r.check(r.moves.Move(ctx, victim), r.stays.Move(ctx, r.Next(victim)))
	nodes.Sleep(ctx, time.Second)
	_, before, err := r.stays.ShortestGap()
	since := beats.BootTime()
	r.check(err, victim.KillAll())
	took, err := r.moves.AwaitRestart(ctx, since)
	r.check(err)
	_, err = r.stays.AwaitOnline(ctx, r.Next(victim))
	_, after, unread := r.stays.ShortestGap()
	r.check(err, unread, victim.Start())
	r.restarts += after - before
	r.awaitRedundant()
	return took
}

// BenchmarkWrites writes through the leaders of three clusters in turn: two nodes with an SMB share,
// two nodes alone, and three nodes. It reports the median latencies. The benchmark fails if a write
// reaches the share.
func BenchmarkWrites(b *testing.B) {
	clusters := []*cluster{start(b, 2, benchTiming()), start(b, 2, benchTiming()), start(b, 3, benchTiming())}
	samba := storetest.Samba(b, storetest.Host{IP: nodes.ClientAddress(0), Do: clusters[0].Network.Do})
	clusters[0].setWitness(samba.Location)
	clusters[2].awaitRedundant()
	var leaders []*nodes.Node
	for _, c := range clusters {
		leaders = append(leaders, c.WaitLeader(b))
	}
	before, times := contents(clusters[0], samba.Dir), make([][]time.Duration, len(clusters))
	for b.Loop() {
		for i, n := range leaders {
			began := time.Now()
			n.Must(b, func(s *rawrpc.Session) error { return s.SetValue("", "Benchmark", []byte(began.String())) })
			times[i] = append(times[i], time.Since(began))
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, unit := range []string{"share-µs", "alone-µs", "three-µs"} {
		b.ReportMetric(1e6*median(times[i]), unit)
	}
	b.ReportMetric(median(times[0])/median(times[1]), "ratio")
	if contents(clusters[0], samba.Dir) != before {
		b.Error("the nodes have written to the share")
	}
}

// contents returns the bytes of all files in a directory, which must have some.
func contents(c *cluster, dir string) (all string) {
	files, err := os.ReadDir(dir)
	c.check(err)
	for _, f := range files {
		data, err := os.ReadFile(dir + "/" + f.Name())
		c.check(err)
		all += string(data)
	}
	if all == "" {
		c.tb.Fatalf("%s has no witness", dir)
	}
	return all
}
