//go:build system || long

package sequences

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"clusd/conformance/internal/judge"
	"clusd/conformance/internal/rig"
	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// cluster is a sequence.Cluster of real nodes, with the applications of the estate.
type cluster struct {
	*rig.Rig
	estate *estate
	played int           // the number of sequences so far
	bound  time.Duration // see recoveryBound
	outage time.Duration // see judge.LastingOutage
}

// form starts a cluster, and returns when it is whole.
func form(t *testing.T, shape sequence.Shape) *cluster {
	t.Helper()
	return formWith(t, shape, "")
}

// formWith is form with another binary of clusd.
func formWith(t *testing.T, shape sequence.Shape, program string) *cluster {
	t.Helper()
	c := &cluster{estate: newEstate(t, beatInterval(shape.Nodes)), bound: recoveryBound(shape), outage: judge.LastingOutage}
	c.Rig = rig.Start(t, shape, rig.Names{Group: groupName, Clone: instance},
		nodes.FaultOptions{Program: program, Quarantine: true, Config: fmt.Sprintf("resources:\n  ocf_dir: %s\n", c.estate.ocfDir())})
	hosts := map[string]*nodes.Host{}
	for _, m := range c.Members {
		hosts[m.Name] = m.Host
	}
	if c.Spare != nil {
		hosts[spare] = c.Spare
	}
	for name, host := range hosts {
		inode, err := host.Inode()
		if err != nil {
			t.Fatal(err)
		}
		c.estate.nodes[inode] = name
	}
	t.Cleanup(func() { c.keepEvidence(t) })
	// The manifest is refused until the nodes have published their resource types.
	nodes.Wait(t, func() error { return c.Run(nodes.Patience, "", "apply", "--yes", "-f", c.estate.manifest()) })
	if _, _, err := c.awaitWhole(t.Context(), nodes.Patience, 0); err != nil {
		t.Fatal(err)
	}
	return c
}

// keepEvidence adds the beats and the output of the resources to the logs of a failed test.
func (c *cluster) keepEvidence(t *testing.T) {
	t.Helper()
	if !t.Failed() {
		return
	}
	err := os.MkdirAll(nodes.Kept(t), 0o755)
	for _, name := range append(singles(), instance) {
		err = errors.Join(err, nodes.Command("", "cp", c.estate.file(name), nodes.Kept(t)))
	}
	for _, m := range c.Members {
		failed := os.CopyFS(filepath.Join(nodes.Kept(t), m.Name+"-output"), os.DirFS(filepath.Join(m.StateDir(), "output")))
		if !errors.Is(failed, os.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	if err != nil {
		t.Log(err)
	}
}

// Find asks the nodes for the leader. The owner and the primary are the nodes on which the
// application last started, which needs no working cluster.
func (c *cluster) Find(role sequence.Target) int {
	if role == sequence.Leader {
		return c.Leader()
	}
	name := primary
	if role == sequence.Owner {
		name = groupName(1)
	}
	runs, _ := c.estate.runs(name) // the checks report a damaged file
	if len(runs) == 0 {
		return 0
	}
	return c.Number(runs[len(runs)-1].node)
}

// Do carries out an action.
func (c *cluster) Do(a sequence.Action) error {
	if a.Verb == sequence.Fail {
		return c.crash(groupName(a.Group))
	}
	return c.Rig.Do(a)
}

// crash kills the application of a group, wherever it runs.
func (c *cluster) crash(group string) (err error) {
	for _, m := range c.Members {
		err = errors.Join(err, m.SignalAll(c.estate.file(group), syscall.SIGKILL))
	}
	return err
}
