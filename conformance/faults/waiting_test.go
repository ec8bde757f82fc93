//go:build system || long

package faults

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/nodes"
	"clusd/internal/host/controlsock"
)

// localClusctl runs clusctl as root on a node does.
func localClusctl(n *nodes.Node, args ...string) (string, error) {
	program, err := nodes.Clusctl()
	if err != nil {
		return "", err
	}
	socket := "CLUSCTL_SOCKET=" + filepath.Join(n.StateDir(), controlsock.Name)
	return nodes.Output("", "env", append([]string{socket, program}, args...)...)
}

// awaitWait waits until clusd status on a node gives a reason, and returns the command that it names.
func awaitWait(t *testing.T, n *nodes.Node, reason string) (command string) {
	t.Helper()
	nodes.Wait(t, func() error {
		out, failed := n.Clusd("", "status", "--output", "json")
		var s struct{ Waiting controlsock.Wait }
		if failed == nil || json.NewDecoder(strings.NewReader(out)).Decode(&s) != nil || !strings.Contains(s.Waiting.Reason, reason) {
			return fmt.Errorf("%s does not wait because of %q (status has failed: %t): %s", n, reason, failed != nil, out)
		}
		command = s.Waiting.Command
		return nil
	})
	if out := fmt.Sprint(n.Clusd("", "status")); !strings.Contains(out, "run "+command) {
		t.Fatalf("the status of %s lacks %q: %s", n, command, out)
	}
	return command
}

// runAdvice runs a command of clusd as it was printed.
func runAdvice(n *nodes.Node, command string) error {
	_, err := n.Clusd("", strings.Fields(command)[1:]...)
	return err
}

var advisedCommand = regexp.MustCompile(`run (clusd [a-zA-Z0-9 -]+?)(,| on a node)`)

// followAdvice runs the command of a waiting node, and then the one that its refusal names. It
// reports whether there was a refusal.
func followAdvice(t *testing.T, n *nodes.Node, reason string) (refused bool) {
	t.Helper()
	refusal := runAdvice(n, awaitWait(t, n, reason))
	if refusal == nil {
		return false
	}
	next := advisedCommand.FindStringSubmatch(refusal.Error())
	if next == nil {
		t.Fatalf("the refusal on %s names no command: %v", n, refusal)
	}
	awaitWait(t, n, reason) // nothing has changed
	noError(t, runAdvice(n, next[1]))
	return true
}

// awaitAllNodes restarts three nodes that have lost power and must all wait for a reason. It follows
// the advice of the first two, which gives the cluster a quorum.
func awaitAllNodes(t *testing.T, c *cluster, reason string) {
	t.Helper()
	noError(t, c.each((*nodes.Node).Restart))
	for _, n := range c.Nodes[:2] {
		if !followAdvice(t, n, reason) {
			t.Fatalf("%s was confirmed without a quorum", n)
		}
	}
	noError(t, c.Nodes[0].Ready(t.Context()))
}

// All nodes are moved to new machines, and the advice of each brings the cluster back.
func TestAllNodesOnNewHardware(t *testing.T) {
	c := start(t, nodes.FaultOptions{Services: true, Timing: "standard"})
	ctx, last := t.Context(), c.Nodes[2]
	group := beats.NewLightGroup(t, c.Cluster, "App")
	_, err := group.AwaitOnline(ctx, last)
	noError(t, err, c.ThreeVotes(ctx), c.each((*nodes.Node).Crash), c.each((*nodes.Node).ChangeHardware))
	awaitAllNodes(t, c, "may be a copy")
	if out := fmt.Sprint(localClusctl(last, "status")); !strings.Contains(out, "run clusd confirm-machine") {
		t.Errorf("clusctl on a waiting node says: %s", out)
	}
	if followAdvice(t, last, "may be a copy") {
		t.Error("a node needs --latest beside a quorum")
	}
	noError(t, c.Ready(ctx))
	_, err = group.AwaitOnline(ctx, last)
	noError(t, err)
	if gap, _, err := group.ShortestGap(); err != nil || gap < 0 {
		t.Errorf("the shortest gap between two runs is %v: %v", gap, err)
	}
}
