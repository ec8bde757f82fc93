//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
)

// expectFinding waits until `clusctl status` at a node fails with all the texts.
func expectFinding(t *testing.T, asked *nodes.Node, texts ...string) {
	t.Helper()
	if err := asked.AwaitProblem(t.Context(), texts...); err != nil {
		t.Fatal(err)
	}
}

// expectNoFinding waits until every node calls the cluster well.
func (c *cluster) expectNoFinding(t *testing.T) {
	t.Helper()
	nodes.Wait(t, func() error {
		return c.each(func(n *nodes.Node) error {
			if well, err := n.Metric("clusd_well"); err != nil || well == 1 {
				return err
			}
			out, err := n.Clusd("", "status")
			return errors.Join(err, fmt.Errorf("%s reports a problem:\n%s", n.Name, out))
		})
	})
}

// No node can use backup.dir, and the leader can open no file. Both findings clear by themselves.
func TestConditionsOfBackupsAndFiles(t *testing.T) {
	obstacle := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := start(t, nodes.FaultOptions{Timing: "standard", Config: fmt.Sprintf("backup: {every: 2s, dir: %q}\n", obstacle+"/backups")})
	leader := c.WaitLeader(t)
	var limit unix.Rlimit
	err := unix.Prlimit(leader.Process(), unix.RLIMIT_NOFILE, nil, &limit)
	if err = errors.Join(err, unix.Prlimit(leader.Process(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: limit.Max}, nil)); err != nil {
		t.Fatal(err)
	}
	expectFinding(t, c.Next(leader), "can open no file or connection on "+leader.Name, "may not survive the loss of")
	if err = unix.Prlimit(leader.Process(), unix.RLIMIT_NOFILE, &limit, nil); err != nil {
		t.Fatal(err)
	}
	expectFinding(t, leader, "scheduled backups fail on NODE1, NODE2, NODE3", obstacle)
	if has, failed := leader.Metric(`clusd_problem{class="node",kind="backup-failing",name="NODE3"}`); has != 1 {
		t.Errorf("the metric of the problem is %v: %v", has, failed)
	}
	if err = os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	c.expectNoFinding(t)
}
