package clustersim

import (
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"
)

// machine is a node or the witness.
type machine struct {
	w       *world
	number  int
	name    string
	changed *sync.Cond // signals any change of the machine's part of the model
	clock   clock
	disk    disk
	sent    traffic

	noCarrier atomic.Bool // the database reads it without the lock

	off      bool
	enabled  bool                  // its service should run
	token    string                // of a join that has not succeeded yet
	process  *process              // nil while clusd does not run
	guardian *guardian             // nil while none runs
	programs map[string]*program   // by resource ID
	copies   map[string]*guestCopy // likewise
}

func newMachine(w *world, number int, name string) *machine {
	m := &machine{w: w, number: number, name: name, changed: sync.NewCond(&w.mu), programs: map[string]*program{}}
	m.copies = map[string]*guestCopy{}
	m.clock.boot(w.upTo(time.Hour))
	m.skewClock()
	return m
}

func (m *machine) isWitness() bool { return m.number > m.w.Nodes }

// host returns the machine's address. It exists only on the network in memory.
func (m *machine) host() string    { return fmt.Sprint("192.0.2.", m.number) }
func (m *machine) address() string { return m.host() + ":3344" }

// stateDir returns the directory of the present database. Each crash continues in a new one.
func (m *machine) stateDir() string {
	return filepath.Join(m.w.dir, m.name, fmt.Sprint(m.disk.generation))
}

func (m *machine) databaseDir() string { return filepath.Join(m.stateDir(), "db") }
func (m *machine) traceDir() string    { return filepath.Join(m.w.dir, m.name, "trace") }
func (m *machine) runDir() string      { return filepath.Join(m.w.dir, m.name, "run") }

func (m *machine) logf(format string, args ...any) { m.w.log.printf(m.name, format, args...) }

// switchOff ends everything on the machine at once. No other machine is told.
func (m *machine) switchOff() {
	m.off, m.enabled = true, false
	m.w.updateLinks()
	if m.guardian != nil {
		m.guardian.exit()
	}
	if m.process != nil {
		m.process.die()
	}
	m.endPrograms("the power is off")
}

// switchOn boots the machine. Its peers find their old connections reset.
func (m *machine) switchOn() {
	if !m.off {
		return
	}
	m.off = false
	m.clock.boot(m.w.upTo(time.Minute))
	for _, other := range m.w.machines {
		m.w.network.Break(m.host(), other.host())
	}
	m.w.updateLinks()
}

// clock is a machine's CLOCK_BOOTTIME. It has a lock of its own, because the database reads it
// under locks that must not wait for the model.
type clock struct {
	mu    sync.Mutex
	since time.Time
	then  int64 // the reading at since
	rate  float64
}

// maxDrift is half of the difference that the leases tolerate between two clocks, less a margin.
const maxDrift = 0.0049

func (c *clock) boot(uptime time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.then = time.Now(), int64(time.Minute+uptime)
}

func (c *clock) now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.then + int64(float64(time.Since(c.since))*c.rate)
}

func (c *clock) setRate(rate float64) {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.since, c.then, c.rate = time.Now(), now, rate
}

// until returns the virtual time after which the clock has passed an instant.
func (c *clock) until(instant int64) time.Duration {
	left := instant - c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Duration(float64(left)/c.rate) + time.Microsecond
}

// skewClock gives the clock one of the two extreme rates.
func (m *machine) skewClock() {
	m.clock.setRate(1 + maxDrift*float64(2*m.w.random.IntN(2)-1))
	m.changed.Broadcast()
}

// never is an instant that no clock reaches.
const never = math.MaxInt64

// await releases the lock until done returns true.
func (m *machine) await(done func() bool) {
	for !done() {
		m.changed.Wait()
	}
}

// awaitUntil is await with a limit on the machine's clock, which may change meanwhile. It returns
// the last result of done.
func (m *machine) awaitUntil(limit func() int64, done func() bool) bool {
	for !done() {
		at := limit()
		switch {
		case at == never:
			m.changed.Wait()
		case m.clock.now() >= at:
			return false
		default:
			timer := time.AfterFunc(m.clock.until(at), func() { m.w.locked(m.changed.Broadcast) })
			m.changed.Wait()
			timer.Stop()
		}
	}
	return true
}

// awaitFor is await for at most a time.
func (m *machine) awaitFor(d time.Duration, done func() bool) bool {
	limit := m.clock.now() + int64(d)
	return m.awaitUntil(func() int64 { return limit }, done)
}
