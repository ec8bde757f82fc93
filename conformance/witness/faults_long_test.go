//go:build long

package witness

import (
	"slices"
	"sync"
	"testing"

	"clusd/conformance/soak"
)

// Every kind of witness meets every single fault, and its share of the other cases.
func TestFaults(t *testing.T) {
	always, shared := scenarios()
	var wg sync.WaitGroup // the kinds mostly wait, so the number of CPUs must not limit them
	for i, k := range kinds() {
		list := slices.Clone(always)
		for j, s := range shared {
			if soak.Wanted() || j%len(kinds()) == i {
				list = append(list, s)
			}
		}
		wg.Go(func() { t.Run(k.name, func(t *testing.T) { runScenarios(t, k, list) }) })
	}
	wg.Wait()
}
