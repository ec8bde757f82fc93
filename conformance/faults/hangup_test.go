//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"clusd/conformance/nodes"
)

// SIGHUP ends no process of a node, also after a reload, and resources do not inherit that.
func TestHangup(t *testing.T) {
	c := start(t, nodes.FaultOptions{Nodes: 1, Timing: "tolerant"})
	n, masks := c.Nodes[0], filepath.Join(t.TempDir(), "masks")
	_, err := n.Clusd("", "reload")
	noError(t, err)
	for _, args := range [][]string{
		{"group", "create", "G"},
		{"resource", "create", "app", "--group", "G", "--type", "Generic Application", "CommandLine=/bin/sh -c 'grep SigIgn /proc/self/status >>" + masks + "; exec sleep 1000'"},
		{"group", "online", "G", "--wait"},
	} {
		_, err = localClusctl(n, args...)
		noError(t, err)
	}
	before, err := n.Host.Processes()
	noError(t, err, n.Signal(syscall.SIGHUP))
	for _, helper := range []string{"guardian", "resource-host"} {
		if count, failed := n.Host.Signal(helper, syscall.SIGHUP); count == 0 || failed != nil {
			t.Fatalf("%d processes of the kind %s: %v", count, helper, failed)
		}
	}
	nodes.Wait(t, func() error {
		if log, _ := os.ReadFile(n.LogFile()); !strings.Contains(string(log), "ignored SIGHUP") {
			return errors.New("the log does not mention the signal")
		}
		return nil
	})
	_, err = localClusctl(n, "group", "online", "G", "--wait")
	noError(t, err)
	for _, pid := range before {
		noError(t, syscall.Kill(pid, 0))
	}
	text, err := os.ReadFile(masks)
	var ignored uint64
	_, errScan := fmt.Sscanf(string(text), "SigIgn: %x", &ignored)
	if noError(t, err, errScan); ignored&(1<<(syscall.SIGHUP-1)) != 0 || strings.Count(string(text), "\n") != 1 {
		t.Errorf("the program should have started once, and not ignore SIGHUP: %s", text)
	}
}
