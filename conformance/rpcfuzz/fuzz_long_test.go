//go:build long

package rpcfuzz

import (
	"math/rand/v2"
	"os"
	"testing"
	"time"
)

// TestFuzzRPCLong makes enough calls for every method to answer. If RPC_FUZZ is a duration, it runs
// at least that long from a random seed.
func TestFuzzRPCLong(t *testing.T) {
	long, seed := time.Duration(0), uint64(1)
	if text := os.Getenv("RPC_FUZZ"); text != "" {
		var err error
		if long, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
		seed = rand.Uint64()
	}
	for m := range fuzz(t, seed, 130, long) {
		t.Errorf("%s of version %d has never answered", m.api, m.version)
	}
}
