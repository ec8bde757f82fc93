package clustersim

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"clusd/internal/testkit/memdir"
	"clusd/internal/testkit/sequence"
	"clusd/internal/testkit/witnesstest"
)

// world is one run. A single lock guards all of the model, and is never held during a call into
// clusd's own code. Methods expect the lock unless they say that they take it.
type world struct {
	sequence.Sequence
	t        *testing.T
	dir      string
	machines []*machine // the nodes in order, and then a witness machine if there is one
	store    witnesstest.Memory
	log      eventLog
	wg       sync.WaitGroup // all goroutines of the model

	// Variants of the estate that the vocabulary does not name.
	diskWitness      bool    // the store has room for a copy of the database
	suspendableAgent bool    // the clone's agent has AllowSuspend
	instances        int     // the clone is limited to so many nodes; 0: it runs on all
	guests           *guests // nil unless groups 1 and 2 have one

	mu        sync.Mutex
	random    *rand.Rand
	mutant    Mutant
	begun     time.Time // of the first step
	playing   bool      // between the first step and the last check
	judging   bool      // the clients pause, which makes the long waits cheap
	excused   bool      // a harmless fault has hit an election
	network   network
	counter   counter
	processes uint64              // how many have been started
	lastRan   map[string]*machine // by resource ID
	result    Result
}

func newWorld(t *testing.T, s sequence.Sequence) *world {
	t.Helper()
	seed := fnv.New64a()
	_, _ = seed.Write([]byte(s.String())) // never fails
	w := &world{Sequence: s, t: t, random: rand.New(rand.NewPCG(seed.Sum64(), 0)), begun: time.Now(), lastRan: map[string]*machine{}}
	w.diskWitness, w.suspendableAgent = w.random.IntN(3) == 0, w.random.IntN(2) == 0
	w.dir = memdir.New(t) // virtual time does not wait for a disk, but the test would
	w.network = newNetwork()
	for number := 1; number <= s.Nodes; number++ {
		w.machines = append(w.machines, newMachine(w, number, fmt.Sprint("NODE", number)))
	}
	if s.Witness == sequence.MachineWitness {
		w.machines = append(w.machines, newMachine(w, s.Nodes+1, "WITNESS"))
	}
	return w
}

// nodes returns the machines without the witness.
func (w *world) nodes() []*machine { return w.machines[:w.Nodes] }

// locked takes the lock and runs f.
func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// unlocked runs f without the lock.
func (w *world) unlocked(f func()) {
	w.mu.Unlock()
	defer w.mu.Lock()
	f()
}

// spawn runs f in a new goroutine that holds the lock.
func (w *world) spawn(f func()) { w.wg.Go(func() { w.locked(f) }) }

// sleep releases the lock for a time.
func (w *world) sleep(d time.Duration) { w.unlocked(func() { time.Sleep(d) }) }

// upTo returns a random time below limit.
func (w *world) upTo(limit time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(max(1, int64(limit))))
}

// violate records that a check has failed.
func (w *world) violate(check Check, format string, args ...any) {
	if slices.ContainsFunc(w.result.Violations, func(v Violation) bool { return v.Check == check }) {
		return
	}
	v := Violation{check, time.Since(w.begun), fmt.Sprintf(format, args...)}
	w.result.Violations = append(w.result.Violations, v)
	w.log.printf("", "VIOLATION of %q: %s", check, v.Text)
}

// fail takes the lock and calls violate.
func (w *world) fail(check Check, format string, args ...any) {
	w.locked(func() { w.violate(check, format, args...) })
}

// logAction takes the lock and records a step.
func (w *world) logAction(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	w.log.printf("", "STEP %s", line)
	w.locked(func() { w.result.Actions = append(w.result.Actions, line) })
}

// end takes the lock, switches all machines off, and keeps the evidence of a violation.
func (w *world) end() Result {
	w.locked(func() {
		w.playing, w.network.lossy = false, false
		clear(w.network.ports)
		for _, m := range w.machines {
			m.switchOff()
		}
	})
	w.wg.Wait()
	if len(w.result.Violations) == 0 {
		return w.result
	}
	evidence, err := w.keepEvidence()
	if err != nil {
		w.t.Errorf("keep the evidence: %v", err)
	}
	w.result.Evidence = evidence
	return w.result
}
