package clustersim

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"clusd/internal/testkit/sequence"
)

// ciSeeds is how many seeds, from 1, every run of the tests tries.
const ciSeeds = 20

func ofSeed(seed uint64) sequence.Sequence {
	return sequence.Draw(seed, sequence.DrawShape(seed), sequence.Simulation)
}

func parse(t *testing.T, text string) sequence.Sequence {
	t.Helper()
	s, err := sequence.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// mustHold runs a sequence, and fails the test if a check fails.
func mustHold(t *testing.T, s sequence.Sequence) Counts {
	t.Helper()
	t.Logf("SEQUENCE='%s'", s) // first, in case clusd panics
	return wantNoViolation(t, Run(t, s, NoMutant)).Counts
}

func wantNoViolation(t *testing.T, r Result) Result {
	t.Helper()
	for _, v := range r.Violations {
		t.Errorf("at %.3f s it is not true that %s: %s", v.At.Seconds(), v.Check, v.Text)
	}
	if len(r.Violations) > 0 {
		t.Logf("the steps were\n%s\nthe log and the traces are in %s", strings.Join(r.Actions, "\n"), r.Evidence)
	}
	return r
}

func fromEnvironment(t *testing.T, name string, fallback uint64) uint64 {
	t.Helper()
	if os.Getenv(name) == "" {
		return fallback
	}
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// TestSeeds runs $SEEDS seeds from $SEED on. $SEQUENCE replaces their sequences.
func TestSeeds(t *testing.T) {
	t.Parallel()
	playSeeds(t, defaultSeeds, ofSeed)
}

// TestNetworkSeeds is TestSeeds with the verbs that need networks=1.
func TestNetworkSeeds(t *testing.T) {
	t.Parallel()
	playSeeds(t, defaultSeeds/4, func(seed uint64) sequence.Sequence {
		shape := sequence.DrawShape(seed)
		shape.Networks = 1
		return sequence.Draw(seed, shape, sequence.Simulation)
	})
}

func playSeeds(t *testing.T, count uint64, draw func(seed uint64) sequence.Sequence) {
	t.Helper()
	if testing.Short() {
		count = 3
	}
	if os.Getenv("SEED")+os.Getenv("SEQUENCE") != "" {
		count = 1
	}
	first, count := fromEnvironment(t, "SEED", 1), fromEnvironment(t, "SEEDS", count)
	var mu sync.Mutex
	var sum Counts
	t.Cleanup(func() {
		t.Logf("%d seeds: %v simulated, %d elections, %d failovers, %d writes, %d reads; the longest healing took %v",
			count, sum.Simulated.Round(time.Second), sum.Elections, sum.Failovers, sum.Writes, sum.Reads, sum.Healing.Round(time.Millisecond))
		if count >= ciSeeds && min(sum.Elections, sum.Failovers, sum.Writes, sum.Reads) < int(count)/2 {
			t.Error("the faults have hardly exercised the cluster")
		}
	})
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("SEED=", seed), func(t *testing.T) {
			t.Parallel()
			s := draw(seed)
			if text := os.Getenv("SEQUENCE"); text != "" {
				s = parse(t, text)
			}
			c := mustHold(t, s)
			mu.Lock()
			defer mu.Unlock()
			sum = Counts{
				sum.Simulated + c.Simulated, max(sum.Healing, c.Healing), sum.Elections + c.Elections, sum.Failovers + c.Failovers,
				sum.Writes + c.Writes, sum.Reads + c.Reads, 0, 0,
			}
		})
	}
}

func TestRegressions(t *testing.T) {
	t.Parallel()
	list, err := sequence.Regressions(sequence.Simulation)
	if err != nil {
		t.Fatal(err)
	}
	if testing.Short() {
		list = list[:1]
	}
	for i, s := range list {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			mustHold(t, s)
		})
	}
}

// mutants lists each mutant with a check that must notice it, and a sequence that is aimed at it.
var mutants = []struct {
	Mutant
	Check
	aimed string
}{
	{LyingDisk, NothingLost, "nodes=2: wait 1s; power-off all; start all; wait 3s; power-off all; start all; wait 3s; power-off all"},
	{LateGuardian, NeverTwice, "nodes=3: cut owner; wait 3s"},
	{EarlyDown, NeverTwice, "nodes=3: cut owner; wait 3s"},
	{NoDemotion, OnePrimary, "nodes=2: switchover 1; wait 2s; switchover 2; wait 2s"},
	{StaleReads, Linearizable, "nodes=3: cut follower; wait 15s"},
	{LeaseOnDisk, NoOwnOutage, "nodes=2: stall-disk all; wait 2s"},
	{SilentFailure, Heals, "nodes=2: fail g1"},
	{LostKey, NoCrash, "nodes=2: kill 2"},
	{StuckWitness, EqualReplicas, "nodes=2 witness=machine: wait 2s"},
	{BlindToCopies, OneMachine, "nodes=2 networks=1: copy follower"},
	{AlwaysWell, TrulyWell, "nodes=2 witness=store: drain 2; wait 1s; power-off 1; judge"},
	{NeverWell, JudgedWell, "nodes=2: wait 1s"},
	{BlindToOwners, Survives, "nodes=2 witness=store: drain 2; judge"},
	{BlindToVotes, Survives, "nodes=2: judge"},
	{HopefulAdvice, SoundAdvice, "nodes=3: power-off 3; judge"},
}

// notices reports whether a check fails when a sequence runs with a mutant.
func notices(t *testing.T, s sequence.Sequence, mutant Mutant, check Check) bool {
	t.Helper()
	r := Run(t, s, mutant)
	if err := os.RemoveAll(r.Evidence); err != nil {
		t.Error(err)
	}
	return slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Check == check })
}

// Each check can fail.
func TestMutants(t *testing.T) {
	t.Parallel()
	list := mutants
	if testing.Short() {
		list = list[:1]
	}
	for _, m := range list {
		t.Run(string(m.Mutant), func(t *testing.T) {
			t.Parallel()
			if !notices(t, parse(t, m.aimed), m.Mutant, m.Check) {
				t.Errorf("with %s, it still seems that %s", m.aimed, m.Check)
			}
		})
	}
}
