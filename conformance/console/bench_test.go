//go:build long

package console

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"clusd/conformance/nodes"
)

// BenchmarkConsole measures the console with 1,000 groups of one resource each. The browser takes
// the times, and shares the machine with the nodes.
func BenchmarkConsole(b *testing.B) {
	const groups = 1000
	c, page := start(b)
	for i := range groups {
		name := fmt.Sprintf("Group %d", i)
		c.Group(b, name, nodes.Resource{Name: name, Type: "Generic Application"})
	}
	page.do(b, "logIn", admin, nodes.Password)

	measure := func(b *testing.B, step string, args ...string) {
		b.Helper()
		var times []float64
		for b.Loop() {
			times = append(times, page.do(b, step, args...))
		}
		slices.Sort(times)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(times[len(times)/2], "ms-median")
		b.ReportMetric(times[len(times)-1], "ms-max")
	}
	// From the start of a navigation with an empty cache until the applications are painted.
	b.Run("FirstPage", func(b *testing.B) {
		measure(b, "timeFirstPage", strconv.Itoa(groups))
		b.ReportMetric(page.do(b, "assetBytes"), "asset-bytes")
	})
	// From sending a request that changes a group until the list of groups is painted with it.
	b.Run("Change", func(b *testing.B) { measure(b, "timeChange", "Group 1") })
	// From a click in the navigation until the list is painted.
	b.Run("Groups", func(b *testing.B) { measure(b, "timeList", "groups", "Group 1") })
	b.Run("Resources", func(b *testing.B) { measure(b, "timeList", "resources", "Group 1") })
	// From a click on Move, with all groups selected, until the forecast is painted.
	b.Run("ForecastAll", func(b *testing.B) { measure(b, "timeForecast") })
}
