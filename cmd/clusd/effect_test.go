//go:build system || long

package main

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/cmd/clusd/internal/node"
	"clusd/cmd/clusd/internal/status"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/storetest"
	"clusd/internal/testkit/testnode"
)

// A command has taken effect when it returns. So no wait may stand between a command in this file
// and the check or fault that follows it. A start returns at READY=1, as with systemd.

// voters is a cluster whose votes a test changes.
type voters struct {
	t       *testing.T
	clusctl string
	nodes   []*machine
	made    int // the number of machines so far
}

func TestVotesAtReturn(t *testing.T) {
	need.Root(t, "for the store of a witness, and to use clusctl without an account")
	v := &voters{t: t, clusctl: testnode.Program(t, "clusctl")}
	first := v.newMachine()
	first.do("form", "--name", "c1")
	first.notified("run")("READY=1")
	v.nodes = []*machine{first}
	v.add()
	v.addThirdAndKillLeader()
	v.changeWeights()
	v.evictThird()
	v.changeStores()
	v.addAndEvictWitness()
	v.evictOnlyVoter()
	v.forceQuorum()
	v.leave()
}

func (v *voters) newMachine() *machine {
	const firstAddress = 200
	v.made++
	return newMachine(v.t, fmt.Sprint("N", v.made), testnode.Address(firstAddress+v.made))
}

func nameOf(m *machine) string { return filepath.Base(m.dir) }

// add joins and starts a new node.
func (v *voters) add() {
	m := v.newMachine()
	m.do("join", v.nodes[0].address, "--token", v.nodes[0].token())
	m.notified("run")("READY=1")
	v.nodes = append(v.nodes, m)
}

func (v *voters) forget(m *machine) {
	v.nodes = slices.DeleteFunc(v.nodes, func(o *machine) bool { return o == m })
}

func (v *voters) try(at *machine, args ...string) (string, error) {
	cmd := exec.Command(v.clusctl, args...)
	cmd.Env = append(os.Environ(), "CLUSCTL_SOCKET="+filepath.Join(at.dir, "control.sock"), "CLUSCTL_PROFILE="+at.config+".profile")
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "have not settled") {
		return "", fmt.Errorf("clusctl %q on %s: %v\n%s", args, nameOf(at), cmd.ProcessState, out)
	}
	return string(out), nil
}

// run runs clusctl on a node. It must succeed without a warning about votes.
func (v *voters) run(at *machine, args ...string) string {
	v.t.Helper()
	out, err := v.try(at, args...)
	if err != nil {
		v.t.Fatal(err)
	}
	return out
}

// leader returns the leader and its status. It starts no process, which would give a late effect
// time to arrive.
func (v *voters) leader() (*machine, clusdb.Status) {
	v.t.Helper()
	for _, m := range v.nodes {
		var s status.Node
		c, err := config.Load(m.config)
		if err == nil {
			err = node.Call(v.t.Context(), c, http.MethodGet, "/status", nil, &s)
		}
		if err != nil {
			v.t.Fatal(err)
		}
		if s.Leader == s.Copy {
			return m, s.Status
		}
	}
	v.t.Fatal("no node leads")
	return nil, clusdb.Status{}
}

// roles returns the leader and another node.
func (v *voters) roles() (leader, follower *machine) {
	v.t.Helper()
	leader, _ = v.leader()
	return leader, v.nodes[slices.IndexFunc(v.nodes, func(m *machine) bool { return m != leader })]
}

// wantVotes checks the votes that the leader counts, and the weights that every node shows.
func (v *voters) wantVotes(after string, nodes, witnesses int) {
	v.t.Helper()
	_, s := v.leader()
	have := map[bool]int{}
	for _, vote := range s.Quorum.Votes {
		if vote.Votes {
			have[vote.Witness]++
		}
	}
	if have[false] != nodes || have[true] != witnesses {
		v.t.Errorf("after %s, %d nodes and %d witnesses vote, want %d and %d", after, have[false], have[true], nodes, witnesses)
	}
	for _, m := range v.nodes {
		if out := v.run(m, "quorum", "-o", "json"); strings.Count(out, `"current": "yes"`) != nodes {
			v.t.Errorf("after %s, %s does not show %d nodes with a vote:\n%s", after, nameOf(m), nodes, out)
		}
	}
}

// wantQuorum waits until a node can change the cluster, which it never can without quorum.
func (v *voters) wantQuorum(m *machine) {
	v.t.Helper()
	testnode.Wait(v.t, func() error {
		_, err := v.try(m, "cluster", "set", "Description=written by "+nameOf(m))
		return err
	})
}

func (v *voters) addThirdAndKillLeader() {
	leader, follower := v.roles()
	v.add()
	leader.kill()
	v.wantQuorum(follower)

	follower.until(`quorum: 1 of 1 votes`)
	leader.notified("run")("READY=1")
	v.wantVotes("the return of a node", 3, 0)
}

func (v *voters) changeWeights() {
	leader, follower := v.roles()
	for _, m := range []*machine{follower, leader} {
		v.run(follower, "quorum", "vote", nameOf(m), "off")
		if now, _ := v.leader(); now == m {
			v.t.Errorf("%s leads without a weight", nameOf(m))
		}
		v.wantVotes("quorum vote off", 1, 0)
		v.run(follower, "node", "set", nameOf(m), "NodeWeight=1")
		v.wantVotes("NodeWeight=1", 3, 0)
	}
}

func (v *voters) evictThird() {
	leader, third := v.roles()
	v.forget(third)
	v.run(leader, "node", "evict", nameOf(third), "--yes")
	third.kill()
	v.wantVotes("node evict", 1, 0)

	_, follower := v.roles()
	v.run(follower, "cluster", "set", "DynamicQuorumEnabled=0")
	v.wantVotes("DynamicQuorumEnabled=0", 2, 0)
	v.run(follower, "cluster", "set", "DynamicQuorumEnabled=1")
	v.wantVotes("DynamicQuorumEnabled=1", 1, 0)
}

func (v *voters) changeStores() {
	_, follower := v.roles()
	old, next := storetest.Directory(v.t).Address, storetest.Directory(v.t).Address
	for _, store := range []string{old, next} {
		out := v.run(follower, "quorum", "witness", "--share", store, "--adjust-timing")
		v.wantVotes("quorum witness --share", 2, 1)
		if _, s := v.leader(); !s.StoreWitness.Votes || !strings.Contains(out, "it has a vote") {
			v.t.Errorf("the vote is not that of %s: %+v\n%s", store, s.StoreWitness, out)
		}
	}
	v.run(follower, "quorum", "witness", "-")
	v.wantVotes("quorum witness -", 1, 0)
	v.run(follower, "resource", "online", "File Share Witness", "--wait")
	v.run(follower, "quorum", "witness", "File Share Witness")
	v.wantVotes("quorum witness RESOURCE", 2, 1)
	v.run(follower, "quorum", "witness", "--remove")
	v.wantVotes("quorum witness --remove", 1, 0)
}

func (v *voters) addAndEvictWitness() {
	leader, _ := v.roles()
	w := v.newMachine()
	w.notified("witness", leader.address, "--token", leader.token())("READY=1")
	v.wantVotes("the start of a witness", 2, 1)
	leader.do("evict", nameOf(w))
	w.kill()
	v.wantVotes("clusd evict", 1, 0)
}

// evictOnlyVoter sends the eviction to the evicted node itself.
func (v *voters) evictOnlyVoter() {
	leader, follower := v.roles()
	v.run(leader, "node", "evict", nameOf(leader), "--yes")
	leader.kill()
	v.forget(leader)
	v.wantQuorum(follower)
}

func (v *voters) forceQuorum() {
	v.add()
	leader, follower := v.roles()
	follower.signal(follower.cmd.Process.Pid, syscall.SIGTERM)
	follower.wait(follower.done)
	leader.kill()
	v.forget(leader)
	follower.notified("run", "--force-quorum", "--confirm", nameOf(follower))("READY=1")
	v.wantVotes("a forced quorum", 1, 0)
	v.run(follower, "node", "evict", nameOf(leader), "--yes")
}

func (v *voters) leave() {
	v.add()
	leader, follower := v.roles()
	leader.do("leave")
	leader.kill()
	v.forget(leader)
	v.wantVotes("clusd leave", 1, 0)
	v.run(follower, "cluster", "set", "Description=alone")
}
