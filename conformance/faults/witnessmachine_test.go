//go:build long

package faults

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"clusd/conformance/nodes"
)

// A witness machine that is switched off is a problem and an event, until it returns or is evicted.
func TestDeadWitnessMachine(t *testing.T) {
	c := start(t, nodes.FaultOptions{Nodes: 2, Witness: true, Timing: "standard"})
	first, events := c.Nodes[0], filepath.Join(t.TempDir(), "events")
	says := func(n *nodes.Node, command, want string) (out string) {
		t.Helper()
		nodes.Wait(t, func() error {
			if out = fmt.Sprint(localClusctl(n, command)); !strings.Contains(out, want) {
				return fmt.Errorf("clusctl %s on %s lacks %q: %s", command, n, want, out)
			}
			return nil
		})
		return strings.Join(strings.Fields(out), " ")
	}
	hook := filepath.Join(first.Dir, "hook")
	noError(t, os.WriteFile(hook, []byte("#!/bin/sh\ncat >>"+events+"\n"), 0o700))
	_, err := localClusctl(first, "alert", "set", "ops", "--script", hook, "--problems-only")
	noError(t, err)
	machine := "Witness: machine " + c.Witness.Name
	for _, n := range c.Nodes {
		says(n, "quorum", machine+", healthy, has a vote")
		says(n, "status", "all is well")
	}

	noError(t, c.Witness.Crash())
	for _, n := range c.Nodes {
		says(n, "status", "exit status 6")
		says(n, "quorum", machine+", FAILED")
	}
	nodes.Wait(t, func() error {
		if sent, _ := os.ReadFile(events); !strings.Contains(string(sent), "witness-failed") {
			return fmt.Errorf("the events are: %s", sent)
		}
		return nil
	})
	noError(t, c.Witness.Restart())
	says(first, "status", "all is well")

	noError(t, c.Witness.Crash())
	status := says(first, "status", "witness failed: "+c.Witness.Name)
	advice := advisedCommand.FindStringSubmatch(status)
	if advice == nil {
		t.Fatalf("the status names no command: %s", status)
	}
	noError(t, runAdvice(first, advice[1]))
	says(first, "status", "all is well")
}
