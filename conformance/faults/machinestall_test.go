//go:build system || long

package faults

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
)

// unlessStalled fails the test if check returns an error. It is for checks that need the nodes to
// keep their leases of 1 s, which they cannot while the machine's disk stalls. So it runs check
// again, at most twice, but only after it has measured a stall of half a lease during the failure.
func unlessStalled(t *testing.T, check func() error) {
	t.Helper()
	const halfLease = 500 * time.Millisecond
	for tries := 3; ; tries-- {
		disk := watchDisk(t)
		err := check()
		stall := disk()
		if err == nil {
			return
		}
		if tries == 1 || stall < halfLease {
			t.Fatalf("%v; the slowest sync took %s", err, stall)
		}
		t.Logf("trying again after a sync that took %s: %v", stall, err)
	}
}

// watchDisk repeatedly syncs a file on the disk that all nodes share. The returned function stops
// that, and returns the longest sync.
func watchDisk(t *testing.T) (stop func() (slowest time.Duration)) {
	t.Helper()
	f, err := os.CreateTemp(nodes.Dir(), "sync")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var slowest time.Duration
	wg.Go(func() {
		for ; ctx.Err() == nil && err == nil; nodes.Sleep(ctx, 50*time.Millisecond) {
			began := time.Now()
			_, werr := f.WriteAt([]byte(began.String()), 0)
			err = errors.Join(werr, unix.Fdatasync(int(f.Fd())))
			slowest = max(slowest, time.Since(began))
		}
	})
	return func() time.Duration {
		cancel()
		wg.Wait()
		if err = errors.Join(err, f.Close()); err != nil {
			t.Error(err)
		}
		return slowest
	}
}
