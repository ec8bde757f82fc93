// Package clustersim simulates a whole cluster in virtual time.
//
// Each node runs the real database with its leases and TLS transport, the real failover engine and
// the real package admin. The network, the disks' timing, the clocks and the resources are models.
// So are the resource monitor and the guardian, but their decisions come from package guardrules.
// docs/contributing/testing.md describes the checks and the limits.
package clustersim

import (
	"testing"
	"testing/synctest"
	"time"

	"clusd/internal/testkit/sequence"
)

// Check names something that must hold in every run.
type Check string

// The checks.
const (
	NeverTwice    Check = "a resource runs on one node"
	OnePrimary    Check = "a clone has one primary"
	FreshMemory   Check = "a guest resumes only from its last memory"
	OneMachine    Check = "a copied node gets no vote"
	Linearizable  Check = "clients see one history"
	NothingLost   Check = "every acknowledged write is kept"
	NoOwnOutage   Check = "harmless faults interrupt no resource"
	NoCrash       Check = "clusd does not exit by itself"
	Heals         Check = "the cluster becomes whole by itself"
	EqualReplicas Check = "all replicas end equal"

	TrulyWell   Check = "everything runs when all is said to be well"
	Survives    Check = "all groups survive the loss of a node that is said to be dispensable"
	SoundAdvice Check = "an advised command is accepted"
	JudgedWell  Check = "a whole cluster is said to be well"
)

// Violation is a check that has failed.
type Violation struct {
	Check Check
	At    time.Duration // since the first step
	Text  string
}

// Result is the outcome of a run.
type Result struct {
	Violations     []Violation // the first of each check
	Evidence       string      // after a violation: the directory with the log and the engine's traces
	Actions        []string    // the steps as they ran, with their times
	Boots, Resumes int         // of guests, after the cluster was formed
	Counts
}

// Counts show that a run has exercised the cluster.
type Counts struct {
	Simulated time.Duration
	Healing   time.Duration // from the end of the last fault until the cluster was whole
	Elections int
	Failovers int // starts of a resource on another node than before
	Writes    int // acknowledged
	Reads     int
	Losses    int // of nodes that a health report called dispensable
	Commands  int // that a health report advised
}

// Mutant is a defect that is built into a run, to prove that a check can fail.
type Mutant string

// The mutants.
const (
	NoMutant      Mutant = ""
	LateGuardian  Mutant = "the guardian acts a lease late"
	EarlyDown     Mutant = "a node is declared Down when a third of its lease has passed"
	NoDemotion    Mutant = "demote leaves the instance promoted"
	LyingDisk     Mutant = "a disk acknowledges writes before it has synced them"
	StaleReads    Mutant = "reads do not check the lease"
	LeaseOnDisk   Mutant = "a lease reaches the guardian through the disk"
	SilentFailure Mutant = "the monitor does not report stopped resources"
	LostKey       Mutant = "a crash loses the key of the database"
	BlindToCopies Mutant = "the database does not check its machine"
	StuckWitness  Mutant = "the witness machine stops writing"
	AlwaysResumes Mutant = "every start of a guest uses the memory that it finds"
	SentTooEarly  Mutant = "a send whose last reply is lost counts as a success"
	ThawsExpired  Mutant = "the guardian thaws the suspended groups that it should kill"
	ThawsUnasked  Mutant = "the next clusd continues the guests that it finds frozen"
	NoDrain       Mutant = "a guest whose requests are still in flight counts as frozen"

	AlwaysWell    Mutant = "the judge says that all is well"
	NeverWell     Mutant = "the judge never says that all is well"
	BlindToOwners Mutant = "the judge assumes that every group finds a new owner"
	BlindToVotes  Mutant = "the judge assumes that quorum is kept"
	HopefulAdvice Mutant = "the judge advises to start every group that is offline"
)

// Run forms the cluster of a sequence, carries the sequence out, and waits for the cluster to heal.
// The text of the sequence seeds all delays. It does not fix the order in which Go runs goroutines,
// or raft's election timeouts, so two runs can differ.
func Run(t *testing.T, s sequence.Sequence, mutant Mutant) Result {
	t.Helper()
	return runWith(t, s, mutant, nil)
}

// runWith is Run with guests in two of the groups, unless g is nil.
func runWith(t *testing.T, s sequence.Sequence, mutant Mutant, g *guests) (r Result) {
	t.Helper()
	if !sequence.Simulation.CanRun(s) {
		t.Fatalf("only real nodes can run %s", s)
	}
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, s)
		w.guests = g
		defer func() { r = w.end() }()
		if err := w.form(); err != nil {
			w.fail(Heals, "form the cluster: %v", err)
			return
		}
		w.play(mutant)
	})
	return r
}

// play runs the sequence under the load of clients, and then makes the final checks.
func (w *world) play(mutant Mutant) {
	w.locked(func() { w.mutant, w.begun, w.playing = mutant, time.Now(), true })
	term := w.term()
	stopClients := w.startClients()
	err := sequence.Run(w.Sequence, w, w.logAction)
	repaired := time.Now()
	if err == nil {
		err = w.awaitWhole()
	}
	healing := time.Since(repaired)
	stopClients()
	if err != nil {
		w.fail(Heals, "%v", err)
	} else {
		w.checkWrites()
		w.checkReplicas()
		w.checkJudgedWell()
	}
	elections := int(w.term() - min(term, w.term()))
	w.locked(func() {
		w.playing = false
		w.result.Healing, w.result.Simulated, w.result.Elections = healing, time.Since(w.begun), elections
	})
}
