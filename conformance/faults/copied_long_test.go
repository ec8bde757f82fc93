//go:build long

package faults

import (
	"fmt"
	"strings"
	"testing"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// An outdated copy with the address and machine ID of a lost node stays out until it is confirmed.
// It then gets the changes that it lacks.
func TestCopyAtTheSameAddress(t *testing.T) {
	c := nodes.StartForFaults(t, nodes.FaultOptions{Nodes: 3, Servers: 1, Services: true, Timing: "standard"})
	original := c.WaitLeader(t)
	other := c.Next(original)
	clone, err := c.Copy(original, c.Network.Hosts[3], nodes.CopyOptions{SameAddress: true, SameMachineID: true})
	noError(t, err)
	original.Must(t, func(s *rawrpc.Session) error { _, e := s.CreateKey("AfterTheCopy"); return e })
	noError(t, original.Crash(), original.Host.SetLinks(false), clone.Restart())
	nodes.Wait(t, func() error {
		if out := fmt.Sprint(clone.Clusd("", "status")); !strings.Contains(out, "may be a copy from another machine") {
			return fmt.Errorf("the status of the copy: %s", out)
		}
		return nil
	})
	other.WaitNodeState(t, original, rawrpc.NodeDown)

	_, err = clone.Clusd("", "confirm-machine")
	noError(t, err, clone.AwaitStatus(t.Context(), clone.Address()), clone.Ready(t.Context()))
	other.WaitNodeState(t, original, rawrpc.NodeUp)
	clone.Must(t, func(s *rawrpc.Session) error { return s.DeleteKey("AfterTheCopy") })
}
