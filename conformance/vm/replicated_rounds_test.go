//go:build long

package vm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// effect is what the cluster must do about a fault that comes alone and lasts.
type effect int

const (
	passes   effect = iota // nothing is asked until the fault has ended
	degrades               // one of the nodes serves the clients
	disables               // the other node serves them
)

// fault is something that happens to one machine.
type fault struct {
	name   string
	effect effect
	begin  func(r *round, m *machine) (end func())
}

// faults can begin at any time.
var faults = []fault{
	{"cut replication of", degrades, cutting(replicationTraffic)},
	{"cut cluster traffic of", disables, cutting(clusterTraffic)},
	{"cut both networks of", disables, cutting(replicationTraffic, clusterTraffic)},
	{"flap replication of", passes, flapping(replicationTraffic)},
	{"flap both networks of", passes, flapping(replicationTraffic, clusterTraffic)},
	{"power off", disables, func(r *round, m *machine) func() { return m.powerOff(r.t) }},
	{"pause", disables, func(r *round, m *machine) func() { return m.pause(r.t) }},
	{"fail the disk of", disables, func(r *round, m *machine) func() { return m.failDisk(r.t) }},
	{"reset", passes, (*round).reset},
	{"reset both nodes, and delay", passes, (*round).resetBoth},
	{"kill clusd on", passes, running("systemctl kill --kill-whom=main --signal=KILL clusd")},
	{"move the group, asking", passes, running("clusctl group move Files --yes --timeout 10s")},
}

// openings need two current copies, so they can only begin a round.
var openings = []fault{
	{"wipe", passes, func(r *round, m *machine) func() { return r.restore(m, make([]byte, m.size(r.t, m.data))) }},
	{"roll back", passes, func(r *round, m *machine) func() { return r.restore(m, r.oldCopy(r.t, m)) }},
}

// slowResync makes the other faults of a round begin during a resync.
var slowResync = fault{"start a resync to", passes, (*round).resync}

// step is a fault in the plan of a round.
type step struct {
	fault
	onPrimary bool          // by the roles at the start of the round
	wait      time.Duration // until the next step
	lasts     bool          // the next step waits for the effect instead
}

func (s step) String() string {
	return s.name + map[bool]string{true: " the primary", false: " the secondary"}[s.onPrimary]
}

// plan draws the steps of a round. Rounds take turns at the first fault, so a run has every kind.
func plan(random *rand.Rand, number int) (steps []step) {
	const maxFaults, resyncEvery = 3, 5
	add := func(f fault) {
		// The next step comes before or after the end of a lease. The primary has more to lose.
		steps = append(steps, step{fault: f, onPrimary: random.IntN(3) > 0, wait: time.Duration(random.Float64() * 1.5 * float64(*leaseFlag))})
	}
	switch turn := number % (len(faults) + len(openings)); {
	case number%resyncEvery == 0:
		steps = append(steps, step{fault: slowResync})
		add(faults[random.IntN(len(faults))])
	case turn < len(faults):
		add(faults[turn])
	default:
		add(openings[turn-len(faults)])
	}
	for count := 1 + random.IntN(maxFaults); len(steps) < count; {
		add(faults[random.IntN(len(faults))])
	}
	steps[0].lasts = len(steps) == 1 || random.IntN(2) == 0
	return steps
}

// round is one sequence of faults.
type round struct {
	*site
	t      *testing.T
	random *rand.Rand
	steps  []step

	disturbed bool // a fault has begun
}

// After each sequence of faults the site heals alone, and has every acknowledged write.
func testRounds(t *testing.T, s *site) {
	t.Helper()
	var played, healed int
	defer func() {
		t.Logf("seed %d: %d of %d rounds needed help; %s", *seedFlag, played-healed, played, s.tally())
	}()
	for number := 1; number <= *roundsFlag; number++ {
		s.runCase(t, fmt.Sprintf("%02d", number), func(t *testing.T) {
			t.Helper()
			random := rand.New(rand.NewPCG(*seedFlag, uint64(number)))
			r := &round{site: s, t: t, random: random, steps: plan(random, number)}
			played++
			r.play()
			healed++
		})
	}
}

func (r *round) play() {
	var story []string
	begun := time.Now()
	tell := func(what any) { story = append(story, fmt.Sprintf("%.0fs %v", time.Since(begun).Seconds(), what)) }
	primary := r.last.primary
	defer func() {
		r.t.Logf("%s, primary %s: %s; %s", begun.Format(time.TimeOnly), primary.name, strings.Join(story, "; "), r.tally())
	}()
	var ends []func()
	for _, next := range r.steps {
		m := primary
		if !next.onPrimary {
			m = m.peer
		}
		tell(next)
		ends = append(ends, endOnce(r.t, next.begin(r, m)))
		r.disturbed = true
		switch {
		case !next.lasts || next.effect == passes:
			time.Sleep(guestTime(next.wait))
		case next.effect == disables:
			r.awaitAlone(r.t, m.peer)
			tell("writes resumed")
		default:
			r.awaitDegraded(r.t, m.peer)
			tell("writes resumed")
		}
	}
	for _, i := range r.random.Perm(len(ends)) {
		time.Sleep(guestTime(time.Duration(r.random.Int64N(int64(*leaseFlag / 4)))))
		ends[i]()
	}
	tell("faults ended")
	r.heal(r.t)
	tell("healed")
}

func cutting(kinds ...traffic) func(*round, *machine) func() {
	return func(_ *round, m *machine) func() { return m.cable.cut(kinds...) }
}

// flapping cuts traffic at least twice, each time for up to a lease.
func flapping(kinds ...traffic) func(*round, *machine) func() {
	return func(r *round, m *machine) func() {
		down := guestTime(time.Duration((1 + 2*r.random.Float64()) / 3 * float64(*leaseFlag)))
		flap := func() {
			defer m.cable.cut(kinds...)()
			time.Sleep(down)
		}
		stop := make(chan struct{})
		var wg sync.WaitGroup
		wg.Go(func() {
			flap()
			time.Sleep(down / 2)
			for {
				flap()
				select {
				case <-stop:
					return
				case <-time.After(down / 2):
				}
			}
		})
		return func() {
			close(stop)
			wg.Wait()
		}
	}
}

// running runs a command. Only an earlier fault of the round may keep it from succeeding.
func running(command string) func(*round, *machine) func() {
	return func(r *round, m *machine) func() {
		if !r.disturbed {
			m.run(r.t, "%s", command)
		} else if m.pauses > 0 {
			r.t.Logf("left out, because %s does not run: %s", m.name, command)
		} else if out, err := m.tryFor(guestTime(commandLimit), "%s", command); err != nil {
			r.t.Logf("%s: %s: %v: %s", m.name, command, err, out)
		}
		return func() {}
	}
}

func (r *round) reset(m *machine) func() {
	m.powerOff(r.t)()
	return func() {}
}

func (r *round) resetBoth(m *machine) func() {
	powerOn, powerOnPeer := m.powerOffBoth(r.t)
	powerOnPeer()
	return powerOn
}

// restore resets a machine, which then finds other content on its disk.
func (r *round) restore(m *machine, content []byte) func() {
	defer m.powerOff(r.t)()
	m.overwrite(r.t, content)
	return func() {}
}

// resync lets the secondary fall behind, and returns while it catches up.
func (r *round) resync(m *machine) func() {
	reconnect := endOnce(r.t, m.cable.cut(replicationTraffic))
	eventually(r.t, func() error { return m.peer.shows("ro:Primary/Unknown") })
	r.awaitWrites(r.t)
	m.peer.run(r.t, "dd if=/dev/urandom of=%s/ballast bs=1M count=6 conv=notrunc,fsync", mountPoint)
	restore := m.slowDisk(r.t, 512<<10)
	reconnect()
	eventually(r.t, func() error { return m.shows("cs:SyncTarget") })
	return restore
}
