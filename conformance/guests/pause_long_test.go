//go:build long

package guests

import (
	"slices"
	"testing"
	"time"

	"clusd/conformance/internal/guestlab"
	"clusd/internal/api/migration"
)

// BenchmarkPause measures the gap in a guest's output during a move. Each round moves one guest with
// plain virsh, and then its twin live and quickly with clusd, between the same two hypervisors. Plain
// virsh sends the memory over a Unix socket, without a tunnel.
func BenchmarkPause(b *testing.B) {
	l := startLab(b)
	options := guestlab.GuestOptions{Name: "Clustered", MemoryMiB: 64, FilledMiB: 32, Hz: 100}
	clustered := l.AddGuest(b, options)
	options.Name = "Plain"
	plain := l.NewGuest(b, options)
	from, to := l.Nodes[0], l.Nodes[1]
	virsh(b, l.On(from), "create", plain.ConfigFile)
	plain.WaitCounting(b, l.On(from))
	pauses := map[string][]time.Duration{}
	for b.Loop() {
		virsh(b, l.On(from), "migrate", "--live", "--p2p", "--unsafe", plain.Name, l.On(to).URI(), "--migrateuri", "unix://"+l.Shared+"/memory")
		plain.WaitCounting(b, l.On(to))
		pauses["plain"] = append(pauses["plain"], plain.LastPause(b))
		for _, kind := range []migration.Kind{migration.Live, migration.Quick} {
			_, owner, err := l.Owner(clustered.Name)
			check(b, err)
			other := l.Nodes[1-owner.Index]
			l.ctl(b, "group", "move", clustered.Name, other.Name, "--migration", string(kind), "--wait")
			l.wantMigrated(b, clustered, kind, other)
			pauses[string(kind)] = append(pauses[string(kind)], clustered.LastPause(b))
		}
		from, to = to, from
	}
	for name, list := range pauses {
		slices.Sort(list)
		b.Logf("%s: %v", name, list)
		b.ReportMetric((list[(len(list)-1)/2]+list[len(list)/2]).Seconds()/2, name+"-median-s")
		b.ReportMetric(list[len(list)-1].Seconds(), name+"-max-s")
	}
	b.ReportMetric(0, "ns/op")
	virsh(b, l.On(from), "destroy", plain.Name)
	clustered.Remove(b)
}
