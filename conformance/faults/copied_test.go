//go:build system || long

package faults

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
)

// A copy of the only voter, with its machine ID, starts nothing: not beside the original, and not
// after its end. Once confirmed, it replaces the original.
func TestCopiedNode(t *testing.T) {
	c := nodes.StartForFaults(t, nodes.FaultOptions{Nodes: 2, Servers: 1, Services: true, Timing: "standard"})
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	group := beats.NewLightGroup(t, c, "App")
	original := c.WaitLeader(t)
	other := c.Next(original)
	check(group.Move(ctx, original))
	clone, err := c.Copy(original, c.Network.Hosts[2], nodes.CopyOptions{SameMachineID: true})
	check(err)
	check(clone.Restart())
	check(other.AwaitProblem(ctx, "has a copy", original.Address(), clone.Address()))
	refuses := func(command, want string) {
		t.Helper()
		if out, failed := clone.Clusd("", command); failed == nil || !strings.Contains(fmt.Sprint(out, failed), want) {
			t.Fatalf("clusd %s on the copy: %s, %v", command, out, failed)
		}
	}
	refuses("confirm-machine", "the original node runs at "+original.Address())

	check(original.Stop())
	nodes.Sleep(ctx, 3*time.Second)
	refuses("status", "may be a copy from another machine")
	check(other.AwaitProblem(ctx, "has a copy"))

	_, err = clone.Clusd("", "confirm-machine")
	check(err)
	check(clone.AwaitStatus(ctx, clone.Address()))
	check(clone.Ready(ctx))
	check(original.Start())
	nodes.Wait(t, func() error {
		_, err := os.Stat(original.StateDir() + "/db.evicted-1")
		return err
	})
	if gap, runs, err := group.ShortestGap(); err != nil || runs < 2 || gap <= 0 {
		t.Errorf("%d runs with a gap of %v: %v", runs, gap, err)
	}
}
