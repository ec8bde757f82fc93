//go:build system || long

package backup

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

// runFreezeHook runs the packaged script as qemu-guest-agent does. The agent itself would freeze
// every file system of this machine.
func runFreezeHook(t *testing.T, n *nodes.Node, step string) {
	t.Helper()
	out, err := nodes.Output("", "env", "CLUSD="+nodes.Clusd(), "CLUSD_CONFIG="+n.Config(), "../../packaging/fsfreeze-hook", step)
	if err != nil || !strings.Contains(out, n.Name+" is ") {
		t.Fatalf("hook %s: %v: %s", step, err, out)
	}
}

// clusdPrints is mustClusd for one expected text.
func clusdPrints(t *testing.T, n *nodes.Node, want string, args ...string) string {
	t.Helper()
	return mustClusd(t, n, args, want)
}

// ownRaftID returns the raft ID with which the node started last.
func ownRaftID(t *testing.T, n *nodes.Node) uint64 {
	t.Helper()
	starts := raftStarts(t, n)
	if len(starts) == 0 {
		t.Fatalf("the log of %s shows no start of raft", n)
	}
	return starts[len(starts)-1]
}

// raftStarts returns the raft ID of each start of raft in the node's log.
func raftStarts(t *testing.T, n *nodes.Node) (ids []uint64) {
	t.Helper()
	log, err := os.ReadFile(n.LogFile())
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(log)) {
		var entry map[string]any
		if strings.Contains(line, "cluster database opened") && json.Unmarshal([]byte(line), &entry) == nil {
			id, _ := entry["raft id"].(float64)
			ids = append(ids, uint64(id))
		}
	}
	return ids
}

// TestSnapshotOfNode freezes the file system of the leader, which runs a group, for three leases.
// It later starts the node from the image of that time.
func TestSnapshotOfNode(t *testing.T) {
	c := nodes.StartForFaults(t, nodes.FaultOptions{Disks: true})
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	g := beats.NewGroup(t, c, "frozen")
	must(c.ThreeVotes(ctx))
	n := c.WaitLeader(t)
	other, oldID := c.Next(n), ownRaftID(t, n)
	must(g.Move(ctx, n))
	_, runsBefore, err := g.ShortestGap()
	must(err)
	write := func(v string) error {
		return other.Try(ctx, func(s *rawrpc.Session) error { return s.SetValue("Parameters", "snapshot", []byte(v)) })
	}

	runFreezeHook(t, n, "freeze")
	if out, e := n.Clusd("", "reload"); e == nil || !strings.Contains(out, "frozen") {
		t.Errorf("reload of a frozen node: %v: %s", e, out)
	}
	device, image := n.Disk.Dir+".img", filepath.Join(n.Dir, "snapshot.img")
	must(nodes.Command("", "fsfreeze", "--freeze", n.Disk.Dir))
	err = errors.Join(write("during"), nodes.Command("", "cp", "--sparse=always", device, image))
	nodes.Sleep(ctx, 3*time.Second)
	must(errors.Join(err, write("after"), nodes.Command("", "fsfreeze", "--unfreeze", n.Disk.Dir)))
	runFreezeHook(t, n, "thaw")
	owner, err := g.AwaitOnline(ctx, other)
	must(err)
	if _, runs, e := g.ShortestGap(); e != nil || runs != runsBefore || owner != n {
		t.Fatalf("the freeze caused %d restarts; owner %s, error %v", runs-runsBefore, owner, e)
	}

	n.Disconnect()
	must(n.KillAll())
	must(nodes.Command("", "umount", n.Disk.Dir))
	must(errors.Join(os.Rename(image, device), nodes.Command("", "mount", "-o", "loop", device, n.Disk.Dir)))
	_, err = os.Stat(filepath.Join(n.StateDir(), "backup", "current.clusbak"))
	must(err)
	earlier := len(raftStarts(t, n))
	must(n.Start())
	must(n.Ready(ctx))
	c.WaitVoters(t, n)
	newID := ownRaftID(t, n)
	if starts := raftStarts(t, n)[earlier:]; newID == oldID || len(starts) != 1 || starts[0] != newID {
		t.Errorf("raft ID %d became %d; the image ran raft as %v", oldID, newID, starts)
	}
	n.Must(t, func(s *rawrpc.Session) error {
		v, e := s.QueryValue("Parameters", "snapshot")
		if e == nil && string(v) != "after" {
			e = fmt.Errorf("the restored node reads %q", v)
		}
		return e
	})
	if gap, _, e := g.ShortestGap(); e != nil || gap < 0 {
		t.Errorf("shortest gap between two runs: %s, error %v", gap, e)
	}
}

// TestFreezeDrainAndCrash drains a node for one freeze, and crashes it during another.
func TestFreezeDrainAndCrash(t *testing.T) {
	c := nodes.StartForFaults(t, nodes.FaultOptions{})
	ctx := t.Context()
	g := beats.NewGroup(t, c, "drained")
	first, n := c.Nodes[0], c.Nodes[2]
	if err := errors.Join(c.ThreeVotes(ctx), g.Move(ctx, n)); err != nil {
		t.Fatal(err)
	}
	clusdPrints(t, n, "is frozen", "backup", "freeze", "--drain")
	if owner, err := g.AwaitOnline(ctx, first); err != nil || owner == n {
		t.Fatalf("after the drain the group is on %v: %v", owner, err)
	}
	clusdPrints(t, n, "is thawed", "backup", "thaw")
	nodes.Wait(t, func() error {
		owner, err := g.AwaitOnline(ctx, first)
		if err == nil && owner != n {
			err = fmt.Errorf("the group is still on %s", owner)
		}
		return err
	})
	clusdPrints(t, n, "was not frozen", "backup", "thaw")

	id := ownRaftID(t, n)
	clusdPrints(t, n, "is frozen", "backup", "freeze")
	n.Disconnect()
	if err := errors.Join(n.KillAll(), n.StartWith("run", "--not-restored"), n.Ready(ctx)); err != nil {
		t.Fatal(err)
	}
	if now := ownRaftID(t, n); now != id {
		t.Errorf("raft ID %d became %d despite --not-restored", id, now)
	}
}

// TestRestoreNode restores a node on a bare machine.
func TestRestoreNode(t *testing.T) {
	c := nodes.Start(t, nodes.Options{Nodes: 2, Interconnects: 1})
	first, n := c.Nodes[0], c.Nodes[1]
	safe := t.TempDir()
	file, plain, identity := filepath.Join(safe, "node.clusbak"), filepath.Join(safe, "plain.clusbak"), filepath.Join(safe, "identity")
	saveBackupAndIdentity(t, c, plain, identity)
	clusdPrints(t, n, "", "backup", "create", "--node-files", file)
	id := ownRaftID(t, n)
	settings, err := os.ReadFile(n.Config())
	if err = errors.Join(err, n.Stop(), os.RemoveAll(n.StateDir()), os.Remove(n.Config())); err != nil {
		t.Fatal(err)
	}
	restore := func(args ...string) []string {
		token := strings.TrimSpace(clusdPrints(t, first, "", "token", "create"))
		return append([]string{"restore", "node", "--join", first.Address(), "--token", token}, args...)
	}
	for want, args := range map[string][]string{
		"needs --identity":     {file},
		"without --node-files": {plain, "--identity", identity},
	} {
		if out, e := n.Clusd("", restore(args...)...); e == nil || !strings.Contains(out, want) {
			t.Errorf("restore node %s: %v: %s; want %q", args, e, out, want)
		}
	}
	clusdPrints(t, n, "has rejoined cluster TESTS as node 2", restore(file, "--identity", identity)...)
	if now, e := os.ReadFile(n.Config()); e != nil || string(now) != string(settings) {
		t.Errorf("restored configuration %q: %v", now, e)
	}
	clusdPrints(t, n, "db.replaced-1", restore(plain)...) // the machine has a configuration and a database
	clusdPrints(t, n, nodes.User, "user", "list")
	if err = n.Start(); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	if now := ownRaftID(t, n); now == id {
		t.Errorf("the raft ID is still %d", id)
	}
}
