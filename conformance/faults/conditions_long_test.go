//go:build long

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// One change is enough to find a slow disk, and its recovery needs none.
func TestConditionOfASlowDisk(t *testing.T) {
	c := start(t, nodes.FaultOptions{Timing: "standard", Disks: true})
	leader := c.WaitLeader(t)
	slow := c.Next(leader)
	if err := slow.Disk.Throttle(slow.Process(), 1); err != nil {
		t.Fatal(err)
	}
	leader.Must(t, func(s *rawrpc.Session) error {
		_, err := s.CreateKey("Slow")
		return err
	})
	expectFinding(t, c.Next(slow), "the database disk is slow on "+slow.Name+":", "may not survive the loss of")
	if err := slow.Disk.Unthrottle(); err != nil {
		t.Fatal(err)
	}
	c.expectNoFinding(t)
}

func TestConditionsOfRepeatedOutages(t *testing.T) {
	c := start(t, nodes.FaultOptions{Timing: "standard", Interconnects: 1})
	g := beats.NewGroup(t, c.Cluster, "outages")
	if err := g.Move(t.Context(), c.Nodes[1]); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		err := c.Network.SetPorts(0, nodes.PortFault{Dead: true})
		nodes.Sleep(t.Context(), 6*time.Second) // longer than the lease
		if err = errors.Join(err, c.Network.RepairSwitch()); err != nil {
			t.Fatal(err)
		}
		c.WaitActive(t)
	}
	expectFinding(t, c.Nodes[0], "lost in repeated elections", "resources are suspended repeatedly on NODE")
}

// A node shows its own conditions also without quorum. The last node has no vote by then.
func TestConditionsOfAlertsAndAccounts(t *testing.T) {
	c := start(t, nodes.FaultOptions{Timing: "standard", Config: "events: {script: /bin/false}\n"})
	leader := c.WaitLeader(t)
	last := c.Next(leader)
	if err := errors.Join(os.WriteFile(filepath.Join(last.StateDir(), "users.json"), []byte("{"), 0o600), c.Next(last).KillAll()); err != nil {
		t.Fatal(err)
	}
	accounts := "the accounts file is unusable on " + last.Name
	expectFinding(t, leader, "events do not reach the script on "+leader.Name, accounts)
	if err := leader.KillAll(); err != nil {
		t.Fatal(err)
	}
	if err := last.AwaitStatus(t.Context(), "no quorum on "+last.Name, accounts); err != nil {
		t.Fatal(err)
	}
}

// Constant changes, backups and reloads of the leader give no node a problem.
func TestNoConditionsOnABusyCluster(t *testing.T) {
	c := start(t, nodes.FaultOptions{Timing: "standard", Config: "backup: {every: 1s}\n"})
	asked := c.Next(c.WaitLeader(t))
	for range 4 {
		if _, err := c.WaitLeader(t).Clusd("", "reload"); err != nil {
			t.Fatal(err)
		}
		c.WaitActive(t)
	}
	asked.Must(t, func(s *rawrpc.Session) error {
		_, err := s.CreateKey("Busy")
		return err
	})
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); {
		for range 50 {
			asked.Must(t, func(s *rawrpc.Session) error { return s.SetValue("Busy", "now", []byte(time.Now().String())) })
		}
		if out, err := asked.Clusd("", "status", "--output", "json"); err != nil || !regexp.MustCompile(`"problems": *(null|\[\])`).MatchString(out) {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}
