//go:build system || long

package faults

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// hogs is the number of busy loops.
const hogs = 4

// While other processes keep all CPUs busy, no node is declared Down and writes continue. With
// SOAK=1 the test takes 10 minutes.
func TestProcessorHogs(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	c.Nodes[0].Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey("Hogs"); return err })
	startHogs(t)
	unlessStalled(t, func() error {
		c.WaitVoters(t, c.Nodes[0])
		before := c.timesUp(t)
		changes, slowest := c.changeFor(t, soak.Time(time.Second, 10*time.Minute))
		t.Logf("%d changes, the slowest took %s", changes, slowest)
		if after := c.timesUp(t); !slices.Equal(before, after) {
			return fmt.Errorf("nodes were declared Down: they had come Up %v times, and then %v times", before, after)
		}
		return nil
	})
}

// startHogs keeps all CPUs busy until the test ends.
func startHogs(t *testing.T) {
	t.Helper()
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
