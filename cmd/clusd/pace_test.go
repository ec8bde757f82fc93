package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// TestPace: a node is idle after two calm seconds, and busy as soon as it has much to do.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var used atomic.Int64
		told := make(chan bool, 10)
		go keepPace(ctx, func() time.Duration { return time.Duration(used.Load()) }, func(busy bool) {
			told <- busy
			used.Add(int64(paceEvery)) // what it costs to fit is not counted
		})
		// work lets time pass, of which the process takes a share in percent, and says what it was told meanwhile.
		work := func(looks, share int) (got []bool) {
			for range looks {
				used.Add(int64(paceEvery) * int64(share) / 100)
				time.Sleep(paceEvery)
				synctest.Wait()
			}
			for len(told) > 0 {
				got = append(got, <-told)
			}
			return got
		}
		work(1, 100) // the ticker is aligned
		for _, step := range []struct {
			what         string
			looks, share int
			want         []bool
		}{
			{"busy from the start", paceLooks, 50, nil},
			{"not calm for long enough", paceLooks - 1, 5, nil},
			{"neither calm nor much", 3 * paceLooks, 15, nil},
			{"calm", 2 * paceLooks, 5, []bool{false}},
			{"a little more", 3 * paceLooks, 15, nil},
			{"much", 1, 30, []bool{true}},
			{"calm again", 2 * paceLooks, 0, []bool{false}},
		} {
			if got := work(step.looks, step.share); !slices.Equal(got, step.want) {
				t.Errorf("%s: told %v, not %v", step.what, got, step.want)
			}
		}
	})
}

// TestRoom: garbage is collected by what there is to scan, however large the memory tables are beside it.
func TestRoom(t *testing.T) {
	const mb = 1 << 20
	for _, c := range []struct {
		what          string
		room          room
		live, scanned uint64
		want          int
	}{
		{"before the first collection", busyRoom, 0, 0, 100},
		{"a small cluster", busyRoom, 10 * mb, 2 * mb, 41},
		{"the same when idle", idleRoom, 10 * mb, 2 * mb, 21},
		{"with large memory tables", busyRoom, 100 * mb, 8 * mb, 5},
		{"a large cluster", busyRoom, 100 * mb, 80 * mb, 33},
		{"next to nothing to scan", idleRoom, 1000 * mb, mb, 1},
	} {
		if got := c.room.percent(c.live, c.scanned); got != c.want {
			t.Errorf("%s: GOGC is %d, not %d", c.what, got, c.want)
		}
	}
}

// TestCollector: GOGC follows the heap, and the changes of the database, from one collection to the next. In a process of its own, since that is for good.
func TestCollector(t *testing.T) {
	const inside = "CLUSD_TEST_COLLECTOR"
	if os.Getenv(inside) == "" {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCollector$")
		cmd.Env = append(os.Environ(), inside+"=1", "GOGC=")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
		return
	}
	await := func(least, most uint64) {
		t.Helper()
		percent := []metrics.Sample{{Name: "/gc/gogc:percent"}}
		for limit := time.Now().Add(time.Minute); time.Now().Before(limit); {
			runtime.GC()
			if metrics.Read(percent); percent[0].Value.Uint64() >= least && percent[0].Value.Uint64() <= most {
				return
			}
		}
		t.Fatalf("GOGC is %d, not %d to %d", percent[0].Value.Uint64(), least, most)
	}
	var c collector
	var index, step atomic.Uint64
	c.follow(func() uint64 { return index.Add(step.Load()) })
	c.collected()
	table := make([]byte, 80<<20)
	await(4, 8)
	step.Store(manyChanges)
	await(12, 20)
	step.Store(manyChanges - 1)
	await(4, 8)
	runtime.KeepAlive(table)
	await(40, 100)
}

// TestUnmapProgram: a program that goes on takes much less room than it needed so far.
func TestUnmapProgram(t *testing.T) {
	mapped := func() (kib int) {
		status, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Fatal(err)
		}
		if _, err = fmt.Sscanf(string(status[bytes.Index(status, []byte("RssFile:")):]), "RssFile: %d kB", &kib); err != nil {
			t.Fatal(err)
		}
		return kib
	}
	before := mapped()
	unmapProgram()
	if after := mapped(); after > before/2 {
		t.Errorf("%d KiB of files are mapped, %d before", after, before)
	}
}

// TestUnmapProgramKeeps: what was written before it was made read-only, as the tables of a position-independent program are, stays.
func TestUnmapProgramKeeps(t *testing.T) {
	f, err := os.Open("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	written, err := unix.Mmap(int(f.Fd()), 0, os.Getpagesize(), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(written)
	written[0] = 'x'
	if err = unix.Mprotect(written, unix.PROT_READ); err != nil {
		t.Fatal(err)
	}
	unmapProgram()
	if written[0] != 'x' {
		t.Error("the file's contents are back")
	}
}
