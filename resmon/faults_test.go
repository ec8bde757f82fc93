//go:build system || long

package resmon

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/guard"

	"clusd/conformance/soak"
)

// chaos is a node with several resources, each of which has two processes while online and none
// otherwise.
type chaos struct {
	*node
	rng    *rand.Rand
	names  []string
	on     map[string]bool  // according to the events
	ended  map[uint64]Event // by command number; a nested order may receive the event
	lease  uint64
	faults map[string]int
	steps  int
	tries  int  // stop attempts that proved nothing
	halts  bool // a forced stop is running
}

// TestFaults injects random faults, and after each one compares the events with the running
// processes.
func TestFaults(t *testing.T) {
	seed := uint64(1)
	if soak.Wanted() {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("seed %d", seed)
	c := &chaos{
		node: newNode(t, func(o *Options) { o.HostSilence = 500 * time.Millisecond; o.HostMemory = 128 << 20 }),
		rng:  rand.New(rand.NewPCG(seed, 0)), on: map[string]bool{}, ended: map[uint64]Event{}, lease: 1, faults: map[string]int{},
	}
	for i := range 6 {
		c.names = append(c.names, fmt.Sprintf("r%d", i))
	}
	for _, name := range c.names {
		c.bring(name)
	}
	for c.steps = range soak.Rounds(t, 25, 1000) {
		what := c.fault()
		c.faults[what]++
		c.settle(what)
		for _, name := range c.names {
			if !c.on[name] {
				c.bring(name)
			}
		}
		c.settle("after " + what)
	}
	t.Logf("%v", c.faults)
}

// spec returns the configuration of a resource. Some have a dedicated host, and some are Generic
// Applications.
func (c *chaos) spec(name string, pairs ...string) Resource {
	r := faultyResource(name, pairs...)
	r.Properties["Process"] = uint32(1)
	if len(pairs) == 0 && name == "r1" {
		r = app(name, "ignore-term", "fork")
	}
	r.SeparateMonitor = name == "r2"
	r.PendingTimeout, r.DeadlockTimeout = time.Second, time.Second
	r.LooksAlive, r.IsAlive = 50*time.Millisecond, 200*time.Millisecond
	return r
}

// take records an event.
func (c *chaos) take(e Event) {
	if e.Kind.ends() {
		c.ended[e.Number] = e
	}
	switch e.Kind {
	case Onlined:
		c.on[e.Resource] = true
	case OnlineFailed, Failed, NotStopped:
		c.on[e.Resource] = false
		if !e.Proved {
			c.unproved(e)
		}
	case Stopped, Closed:
		c.on[e.Resource], c.tries = false, 0
	case Received, Kept: // no guest takes part
	case Halting:
		c.halts = true
	case Halted, Guardian:
		c.halts = false
	case Opened, OpenFailed, Active, Configured, Failing, Progress, StatusText, HostLost, FoundLeft, Published, Suspended, Resumed, StoppedLate:
	}
}

// unproved handles a resource that was not proved stopped because of a timeout, as the engine
// would. Hosts in this test are killed after 0.5 s of silence, which can happen on a busy machine.
// The resource is terminated again once the guardian has finished its forced stop.
func (c *chaos) unproved(e Event) {
	c.t.Helper()
	late := regexp.MustCompile("it was silent for|did not return within|timeout while waiting|deadline exceeded|everything is being stopped").MatchString(e.Reason)
	if c.tries++; !late || c.tries > 20 {
		c.t.Fatalf("step %d: %s could not be stopped: %+v", c.steps, e.Resource, e)
	}
	c.faults["no proof in time"]++
	for timeout := time.After(patience); c.halts; {
		c.next(timeout, "the guardian has stopped everything")
	}
	c.order(Terminate, c.spec(e.Resource)) // calls unproved again if needed
}

// order issues a command and returns the event that ends it.
func (c *chaos) order(k Kind, r Resource) Event {
	c.t.Helper()
	number := c.do(k, r)
	for timeout := time.After(patience); ; {
		if e, ended := c.ended[number]; ended {
			return e
		}
		c.next(timeout, fmt.Sprintf("command %d of %s has ended", k, r.ID))
	}
}

// next waits for an event and records it.
func (c *chaos) next(timeout <-chan time.Time, what string) {
	c.t.Helper()
	select {
	case e := <-c.Events():
		c.take(e)
	case <-timeout:
		stacks := make([]byte, 1<<20)
		c.t.Fatalf("step %d: not so after %v: %s\n%s", c.steps, patience, what, stacks[:runtime.Stack(stacks, true)])
	}
}

// bring brings a resource online, retrying while earlier faults make that fail.
func (c *chaos) bring(name string) {
	c.t.Helper()
	until(c.t, name+" is online", func() (string, bool) {
		e := c.order(Online, c.spec(name))
		return e.Reason, e.Kind == Onlined
	})
}

// hear records the events that have arrived so far.
func (c *chaos) hear() {
	c.t.Helper()
	for {
		select {
		case e := <-c.Events():
			c.take(e)
		default:
			return
		}
	}
}

// settle waits until the events match the running processes.
func (c *chaos) settle(what string) {
	c.t.Helper()
	until(c.t, fmt.Sprintf("step %d: %s: the states are right", c.steps, what), func() (string, bool) {
		c.hear()
		for _, name := range c.names {
			if n := len(c.inScope(name)); c.on[name] != (n == 2) || !c.on[name] && n > 0 {
				return fmt.Sprintf("%s: online is %v, %d processes run", name, c.on[name], n), false
			}
		}
		return "", true
	})
}

// fault injects a random fault and returns its description.
func (c *chaos) fault() string {
	hosts := c.Status().Hosts
	switch dice := c.rng.IntN(20); {
	case dice < 3 && len(hosts) > 0:
		_ = unix.Kill(hosts[c.rng.IntN(len(hosts))].Process, unix.SIGKILL)
		return "host killed"
	case dice < 5 && len(hosts) > 0:
		_ = unix.Kill(hosts[c.rng.IntN(len(hosts))].Process, unix.SIGSTOP)
		return "host stopped"
	case dice == 5:
		c.Lease(c.lease, 0)
		until(c.t, "everything is stopped", func() (string, bool) {
			for _, name := range c.names {
				if len(c.inScope(name)) > 0 {
					return name, false
				}
			}
			return "", true
		})
		c.lease++
		c.Lease(c.lease, guard.Now()+int64(time.Hour))
		return "lease ended"
	case dice == 6:
		_ = unix.Kill(c.Status().Guardian, unix.SIGKILL)
		return "guardian killed"
	case dice == 7:
		name := c.names[c.rng.IntN(len(c.names))]
		for _, pid := range c.inScope(name) {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		c.order(Terminate, c.spec(name))
		return "processes killed"
	}
	return c.misbehave()
}

// misbehave makes one entry point of one resource misbehave once.
func (c *chaos) misbehave() string {
	name := c.names[c.rng.IntN(len(c.names))]
	entry := []string{"Open", "Online", "Offline", "Terminate", "LooksAlive", "IsAlive", "Close"}[c.rng.IntN(7)]
	what := []string{"error", "hang", "exit", "panic", "leak", "flood"}[c.rng.IntN(6)]
	once := filepath.Join(c.dir, fmt.Sprintf("once-%d", c.steps))
	r := c.spec(name, entry, what, "Once", once)
	c.order(Close, c.spec(name))
	c.order(Online, r)
	switch entry {
	case "Offline":
		c.order(Offline, r)
	case "Terminate":
		c.order(Terminate, r)
	case "Close":
		c.order(Close, r)
	case "LooksAlive", "IsAlive":
		until(c.t, fmt.Sprintf("step %d: the poll", c.steps), func() (string, bool) {
			c.hear() // its host may be lost first
			_, err := os.Stat(once)
			return "", err == nil || !c.on[name]
		})
		if what != "flood" && what != "error" {
			c.settle("a failure")
		}
	}
	c.order(Terminate, r)
	return what + " in " + entry
}
