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

// hogs is how many processes take all the processor time that they get.
const hogs = 4

// TestProcessorHogs: while others keep all processors busy no node is declared Down, and changes go on (10 minutes with SOAK=1). A disk that stands
// still for most of a lease takes nodes Down as well: then it is seen once more.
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

// changeFor changes a value over and over, and gives how often, and how long it took at most.
func (c *cluster) changeFor(t *testing.T, long time.Duration) (changes int, slowest time.Duration) {
	t.Helper()
	for until := time.Now().Add(long); time.Now().Before(until); changes++ {
		began := time.Now()
		c.Nodes[changes%len(c.Nodes)].Must(t, func(s *rawrpc.Session) error { return s.SetValue("Hogs", "v", encode(fmt.Sprint(changes))) })
		slowest = max(slowest, time.Since(began))
		nodes.Sleep(t.Context(), 20*time.Millisecond)
	}
	return changes, slowest
}

// watchDisk syncs a file on the disk of all nodes over and over. The function that it returns ends that, and gives how long one sync took at most.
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

// timesUp counts how often each node has come Up, by its log.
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
