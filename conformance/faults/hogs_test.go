package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// hogs is the number of busy loops.
const hogs = 4

// While other processes keep all CPUs busy, no node is declared Down and writes continue. With
// SOAK=1 the test takes 10 minutes. A disk that stalls for most of a lease also takes nodes Down,
// so the test tries again after such a stall.
func TestProcessorHogs(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	c.WaitVoters(t, c.Nodes[0])
	c.Nodes[0].Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Hogs"); return err })
	for range hogs {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // killed
		})
	}
	const halfLease = 500 * time.Millisecond
	for tries := 3; ; tries-- {
		before, disk := c.timesUp(t), watchDisk(t)
		changes, slowest := c.changeFor(t, soak.Time(time.Second, 10*time.Minute))
		stall, after := disk(), c.timesUp(t)
		t.Logf("%d changes, the slowest took %s; the slowest sync took %s", changes, slowest, stall)
		if slices.Equal(before, after) {
			return
		}
		if tries == 1 || stall < halfLease {
			t.Fatalf("nodes were declared Down: they had come Up %v times, and then %v times", before, after)
		}
		c.WaitVoters(t, c.Nodes[0])
	}
}

// changeFor writes a value repeatedly. It returns the number of writes and the longest latency.
func (c *cluster) changeFor(t *testing.T, duration time.Duration) (changes int, slowest time.Duration) {
	t.Helper()
	for until := time.Now().Add(duration); time.Now().Before(until); changes++ {
		began := time.Now()
		c.Nodes[changes%len(c.Nodes)].Must(t, func(s *rawrpc.Session) error { return s.SetValue("Hogs", "v", encode(fmt.Sprint(changes))) })
		slowest = max(slowest, time.Since(began))
		nodes.Sleep(t.Context(), 20*time.Millisecond)
	}
	return changes, slowest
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

// timesUp counts in each node's log how often it has come Up.
func (c *cluster) timesUp(tb testing.TB) []int {
	tb.Helper()
	var times []int
	for _, n := range c.Nodes {
		log, err := os.ReadFile(n.LogFile())
		if err != nil {
			tb.Fatal(err)
		}
		times = append(times, bytes.Count(log, []byte(`"message":"node is up"`)))
	}
	if times[0] == 0 {
		tb.Fatalf("%s has no line about coming Up in its log", c.Nodes[0].Name)
	}
	return times
}
