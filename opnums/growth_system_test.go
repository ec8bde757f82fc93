//go:build system || long

package opnums

import (
	"runtime"
	"slices"
	"testing"
)

// The work for one change does not grow with the number of groups. It is counted in allocations of
// the whole server, which do not depend on the speed of the machine. The median leaves out
// compactions. BenchmarkGrowth has the times.
func TestGrowth(t *testing.T) {
	allocations := func() float64 {
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return float64(m.Mallocs)
	}
	measure := func(groups int) map[string][]float64 {
		c, all := newLargeCluster(t, groups), map[string][]float64{}
		for range 5 {
			lifeCycle(t, c, 4, allocations, func(kind string, each float64) { all[kind] = append(all[kind], each) })
		}
		return all
	}
	median := func(list []float64) float64 { return slices.Sorted(slices.Values(list))[len(list)/2] }
	const few, many = 20, 2000
	small, large := measure(few), measure(many)
	for kind := range small {
		a, b := median(small[kind]), median(large[kind])
		if t.Logf("%s: %.0f and %.0f", kind, a, b); b > a+many/2 {
			t.Errorf("%s: %.0f allocations among %d groups, %.0f among %d", kind, a, few, b, many)
		}
	}
}
