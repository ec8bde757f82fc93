//go:build long

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// The death of the leader and the loss of quorum each make one alert.
func TestAlertsWithoutLeaderAndQuorum(t *testing.T) {
	script := filepath.Join(t.TempDir(), "pager")
	if err := os.WriteFile(script, []byte("#!/bin/sh\necho \"$CLUSD_EVENT_KIND: $CLUSD_EVENT_TEXT\" >>\"$0.out\"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	c := start(t, nodes.FaultOptions{Timing: "standard", Config: fmt.Sprintf("events: {script: %q}\n", script)})
	kill := func(n *nodes.Node, problem string) {
		if err := n.KillAll(); err != nil {
			t.Fatal(err)
		}
		nodes.Wait(t, func() error {
			sent, err := os.ReadFile(script + ".out")
			if strings.Count(string(sent), "problem: "+problem) != 1 {
				return errors.Join(err, fmt.Errorf("want %s once in:\n%s", problem, sent))
			}
			return nil
		})
	}
	first := c.WaitLeader(t)
	kill(first, fmt.Sprintf("node %q is Down", first.Name))
	second, last := c.WaitLeader(t), c.Next(first)
	if last == second {
		last = c.Next(second)
	}
	kill(second, "no quorum on "+last.Name)
}

// All nodes restart while an alert waits for its receiver. The repaired receiver learns of the loss.
func TestAlertLostInARestart(t *testing.T) {
	script := filepath.Join(t.TempDir(), "pager")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.WriteFile(script, []byte("#!/bin/sh\necho \"$CLUSD_EVENT_TEXT\" >>\"$0.out\"\ntest ! -e \"$0.broken\"\n"), 0o700))
	awaitAttempts := func(least int, text string) {
		nodes.Wait(t, func() error {
			sent, err := os.ReadFile(script + ".out")
			if strings.Count(string(sent), text) < least {
				return errors.Join(err, fmt.Errorf("want %s %d times in:\n%s", text, least, sent))
			}
			return nil
		})
	}
	c := start(t, nodes.FaultOptions{Timing: "standard", Config: fmt.Sprintf("events: {script: %q}\n", script)})
	follower := c.Next(c.WaitLeader(t))
	check(errors.Join(os.WriteFile(script+".broken", nil, 0o600), os.RemoveAll(script+".out"), follower.KillAll()))
	awaitAttempts(3, "\n")
	check(errors.Join(c.Next(follower).KillAll(), c.Next(c.Next(follower)).KillAll(), os.Remove(script+".broken")))
	for _, n := range c.Nodes {
		check(n.Start())
	}
	awaitAttempts(1, "events for the script were lost")
	check(follower.AwaitProblem(t.Context(), "events for the script were lost"))
}
