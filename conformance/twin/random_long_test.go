//go:build long

package twin

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// draw returns every chore once, in the order and with the workloads that a seed gives.
func draw(seed uint64) string {
	random := rand.New(rand.NewPCG(seed, 0))
	names := slices.Sorted(maps.Keys(chores))
	random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	for i, name := range names {
		if chores[name].targets {
			names[i] += " " + workloads[random.IntN(len(workloads))].name
		}
	}
	return strings.Join(names, "; ")
}

// TestRandom plays the round of SEED. With SOAK it goes on with the next seeds for that time, or for
// an hour if SOAK is no duration.
func TestRandom(t *testing.T) {
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	soak, err := time.ParseDuration(cmp.Or(os.Getenv("SOAK"), "0"))
	if err != nil {
		soak = time.Hour
	}
	began := time.Now()
	for first := seed; seed == first || time.Since(began) < soak; seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) { playRound(t, draw(seed)) })
	}
}
