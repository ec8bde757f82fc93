//go:build long

package sequences

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// TestRandom runs random sequences for the time in SOAK, by default 5 minutes. It begins with the
// seed in SEED, and always runs that one. With SEQUENCE it runs only the lines of that variable.
func TestRandom(t *testing.T) {
	if text := os.Getenv("SEQUENCE"); text != "" {
		var trials []trial
		for line := range strings.Lines(text) {
			trials = append(trials, trial{fmt.Sprint("line", len(trials)+1), parse(t, line)})
		}
		playByShape(t, trials)
	} else {
		playRandom(t)
	}
}

func playRandom(t *testing.T) {
	t.Helper()
	first, err := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), strconv.FormatInt(time.Now().Unix(), 10)), 10, 64)
	if err != nil {
		t.Fatalf("SEED: %v", err)
	}
	limit, err := time.ParseDuration(os.Getenv("SOAK"))
	if err != nil { // SOAK may also be a mere switch
		limit = 5 * time.Minute
	}
	began, seed := time.Now(), first
	due := func() bool { return seed == first || time.Since(began) < limit }
	for due() {
		shape := draw(seed).Shape
		playAll(t, shape, func() (trial, bool) {
			tr := draw(seed)
			if tr.Shape != shape || !due() {
				return trial{}, false
			}
			seed++
			return tr, true
		})
	}
	t.Logf("seeds %d to %d in %s", first, seed-1, time.Since(began).Round(time.Second))
}

// TestOtherRegressions runs the regressions for which TestSequences has no time.
func TestOtherRegressions(t *testing.T) {
	_, trials := regressions(t)
	playByShape(t, trials)
}
