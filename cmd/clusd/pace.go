package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/clusdb/quiet"
	"clusd/clusdb/tick"
)

// A node uses little of a processor nearly always. Then it stays small: it collects its garbage early. A busy node collects it half as often, but
// still more often than Go programs do. That leaves fewer holes in the heap, which stay when the garbage is gone.
// (One processor instead of all would save an idle node a third of its wake-ups. But a page of a memory map that a slow disk keeps back would then
// stop heartbeats too.)
const (
	paceEvery = 250 * time.Millisecond
	paceBusy  = paceEvery / 4  // processor time between two looks that makes a node busy
	paceCalm  = paceEvery / 10 // less makes it idle, when it was so paceLooks times in a row
	paceLooks = 8
)

// Many small changes leave nothing that lasts, and so no holes: they get more room, without which a tenth fewer are made.
var idleRoom, busyRoom, writingRoom = room{25, 2 << 20}, room{40, 4 << 20}, room{100, 12 << 20}

// manyChanges between two collections are small ones: 8 KB of garbage come with a value that is set, 400 KB with a step of making a resource.
const manyChanges = 150

// keepPace tells fit when this process becomes idle or busy, by the processor time that it has used so far, until ctx ends.
func keepPace(ctx context.Context, used func() time.Duration, fit func(busy bool)) {
	next := tick.New(paceEvery)
	defer next.Stop()
	busy, calm, last := true, 0, used()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		now := used()
		took := now - last
		last = now
		calm++
		if took >= paceCalm {
			calm = 0
		}
		switch {
		case !busy && took >= paceBusy:
			busy = true
		case busy && calm >= paceLooks:
			busy = false
		default:
			continue
		}
		fit(busy)
		last = used() // that is no work
	}
}

// processorTime is what this process has used.
func processorTime() time.Duration { return time.Duration(quiet.Clock(unix.CLOCK_PROCESS_CPUTIME_ID)) }

// collector says when garbage is collected, unless the environment sets GOGC. Its methods are safe for concurrent use.
//
// Go lets the heap grow by a share of all that is in it. But a third of that, and at times nine tenths, are memory tables of the database, which cost
// a collection nothing: they have no pointers. So the share is of what has to be scanned, and GOGC is set anew after each collection.
type collector struct {
	mu      sync.Mutex    // protects the following
	applied func() uint64 // index of the database; nil: there is none
	index   uint64        // that at the last collection
	idle    bool
	writing bool // many changes came before the last collection
	percent int  // as set last
}

// room is how much garbage may come between two collections: a share of what they scan, in percent, and so many octets at least.
type room struct{ share, least uint64 }

// percent is the GOGC that gives this room to a heap with so many octets that are live, and that are scanned.
func (r room) percent(live, scanned uint64) int {
	return int(min(100, 1+max(100*r.least, r.share*scanned)/max(live, 1))) //nolint:gosec // 100 at most
}

// follow tells where the changes of the database are counted.
func (c *collector) follow(applied func() uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applied, c.index = applied, applied()
}

// collected is called once to begin, for as long as this process lives; and then after each collection, by what that has found to be garbage.
func (c *collector) collected() {
	c.mu.Lock()
	if before := c.index; c.applied != nil {
		c.index = c.applied()
		c.writing = c.index-before >= manyChanges
	}
	c.mu.Unlock()
	c.set()
	runtime.AddCleanup(new(*byte), (*collector).collected, c)
}

// fit takes the pace of the node. One that becomes idle gives back what it can.
func (c *collector) fit(busy bool) {
	c.mu.Lock()
	c.idle = !busy
	c.mu.Unlock()
	if c.set(); !busy {
		runtime.GC() // pools keep what they have for one more collection
		debug.FreeOSMemory()
	}
}

// set stops all goroutines for a moment, so not for a small difference.
func (c *collector) set() {
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/total:bytes"}}
	metrics.Read(heap)
	c.mu.Lock()
	defer c.mu.Unlock()
	r := busyRoom
	switch {
	case c.idle:
		r = idleRoom
	case c.writing:
		r = writingRoom
	}
	want := r.percent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
	if differs := max(want-c.percent, c.percent-want); differs > want/5 && os.Getenv("GOGC") == "" {
		c.percent = want
		debug.SetGCPercent(want)
	}
}

// keepSmall gives back free memory and pages of the program now and then, for as long as this process lives.
func keepSmall() {
	for range time.Tick(30 * time.Second) {
		debug.FreeOSMemory()
		unmapProgram()
	}
}

// unmapProgram lets go of the pages of this program that are mapped, most of which only starting has used: two thirds of what an idle resource host
// takes. What is still needed comes back from the page cache, at no more than a millisecond for all of it. Where something was written it would come
// back as it is in the file: that is so of variables, and of what a position-independent program makes read-only after it has relocated it.
func unmapProgram() {
	maps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return
	}
	program, _ := os.Executable()
	var from, to uintptr
	clean := false
	for line := range strings.Lines(string(maps)) {
		switch f := strings.Fields(line); f[0] {
		default: // the first line of a mapping, or one that does not matter
			if len(f) > 5 && f[5] == program {
				_, err = fmt.Sscanf(f[0], "%x-%x", &from, &to)
				clean = err == nil && f[1][1] != 'w'
			}
		case "Anonymous:", "Swap:": // pages that were written
			clean = clean && f[1] == "0"
		case "VmFlags:": // the last line
			if clean {
				_, _, _ = unix.Syscall(unix.SYS_MADVISE, from, to-from, unix.MADV_DONTNEED)
			}
			clean = false
		}
	}
}
