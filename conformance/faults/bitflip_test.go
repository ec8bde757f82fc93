//go:build system || long

package faults

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

const flipKey, flipValues = "Flip", 11

// flipCluster is a cluster with a group, and with a key whose values all have the same data.
type flipCluster struct {
	*cluster
	t     *testing.T
	group *beats.Group
	data  string
}

func newFlipCluster(t *testing.T) *flipCluster {
	t.Helper()
	c := start(t, nodes.FaultOptions{Disks: true, Timing: "standard"}) // a busy machine must not move the group
	c.Nodes[0].Must(t, func(s *rawrpc.Session) error { _, err := s.CreateKey(flipKey); return err })
	return &flipCluster{cluster: c, t: t, group: beats.NewGroup(t, c.Cluster, strings.ToLower(t.Name()))}
}

func (c *flipCluster) must(errs ...error) {
	c.t.Helper()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

// write sets all values.
func (c *flipCluster) write(data string) {
	c.t.Helper()
	c.data = data
	c.Nodes[0].Must(c.t, func(s *rawrpc.Session) (err error) {
		for i := range flipValues {
			err = errors.Join(err, s.SetValue(flipKey, fmt.Sprint("v", i), []byte(data)))
		}
		return err
	})
}

// read lists and reads the values on a node, and retries until that succeeds. The node may refuse,
// but every answer must be correct.
func (c *flipCluster) read(n *nodes.Node) {
	c.t.Helper()
	n.Must(c.t, func(s *rawrpc.Session) error {
		names, err := valueNames(s, flipKey)
		if err == nil && len(names) != flipValues {
			c.t.Errorf("%s lists %d of %d values", n.Name, len(names), flipValues)
		}
		for i := 0; i < flipValues && err == nil; i++ {
			var data []byte
			if data, err = s.QueryValue(flipKey, fmt.Sprint("v", i)); err == nil && string(data) != c.data {
				c.t.Errorf("%s answers %q, want %q", n.Name, data, c.data)
			}
		}
		if errors.Is(err, win32.ErrFileNotFound) {
			c.t.Errorf("%s answers \"not found\": %v", n.Name, err)
			return nil
		}
		return err
	})
}

// flush restarts a node, which writes its memtable to an SSTable.
func (c *flipCluster) flush(n *nodes.Node) {
	c.t.Helper()
	c.must(n.Stop(), n.Start(), n.Ready(c.t.Context()), c.ThreeVotes(c.t.Context()))
}

// elect reloads the leader until n is elected. A reload moves no group.
func (c *flipCluster) elect(n *nodes.Node) {
	c.t.Helper()
	c.must(nodes.Poll(c.t.Context(), nodes.Patience, func() error {
		leader := c.WaitLeader(c.t)
		if leader == n {
			return nil
		}
		_, err := leader.Clusd("", "reload")
		return errors.Join(fmt.Errorf("%s leads", leader.Name), err)
	}))
}

// flip flips one bit, in place, in the newest database file that matches a pattern and for which
// offset is not negative.
func (c *flipCluster) flip(n *nodes.Node, pattern string, offset func(content []byte) int) {
	c.t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.StateDir(), "db", pattern))
	for _, name := range slices.Backward(files) {
		content, err := os.ReadFile(name)
		c.must(err)
		if at := offset(content); at >= 0 {
			f, err := os.OpenFile(name, os.O_WRONLY, 0)
			c.must(err)
			_, err = f.WriteAt([]byte{content[at] ^ 4}, int64(at))
			c.must(err, f.Close())
			return
		}
	}
	c.t.Fatalf("%s has no suitable offset in %s: %v", n.Name, pattern, files)
}

func header([]byte) int { return 7 }

// middle returns the middle of the used part of a preallocated file.
func middle(content []byte) int { return len(bytes.TrimRight(content, "\x00")) / 2 }

// tableIndex returns where the index of a Badger table begins, and its length.
func tableIndex(table []byte) (offset, length int) {
	end := len(table) - 4
	end -= int(binary.BigEndian.Uint32(table[end:])) + 4
	length = int(binary.BigEndian.Uint32(table[end:]))
	return end - length, length
}

// incident reads a node's StoreIncident property from another node.
func (c *flipCluster) incident(ctx context.Context, n *nodes.Node) (text string) {
	s, err := c.Next(n).Connect(ctx, nodes.ShortTimeout)
	if err != nil {
		return ""
	}
	defer s.Close()
	key, err := s.OpenKey(fmt.Sprintf(`Nodes\%d\Parameters`, n.Index+1))
	if err != nil {
		return ""
	}
	_, _, data, _ := s.EnumValue(key, 0)
	return strings.ReplaceAll(string(data), "\x00", "")
}

// awaitRepair reads from a node until it records a repair other than before, and until the status
// of every node shows that repair.
func (c *flipCluster) awaitRepair(n *nodes.Node, before string) {
	c.t.Helper()
	ctx := c.t.Context()
	c.must(nodes.Poll(ctx, nodes.Patience, func() error {
		c.read(n)
		incident := c.incident(ctx, n)
		_, cause, ok := strings.Cut(incident, " repaired: ")
		if !ok || incident == before {
			return fmt.Errorf("%s has recorded no repair: %q", n.Name, incident)
		}
		for _, o := range c.Nodes {
			out, err := o.Clusd("", "status")
			if err != nil || !strings.Contains(out, "store repaired: "+n.Name) || !strings.Contains(out, cause) {
				return errors.Join(fmt.Errorf("status of %s lacks %q:\n%s", o.Name, cause, out), err)
			}
		}
		c.t.Logf("%s: %s", n.Name, incident)
		return nil
	}))
}

// runs returns how often the group's applications were started, and fails the test if two
// instances ran at the same time.
func (c *flipCluster) runs() int {
	c.t.Helper()
	gap, runs, err := c.group.ShortestGap()
	c.must(err)
	if gap <= 0 {
		c.t.Errorf("two nodes ran a resource at the same time, for %s", -gap)
	}
	return runs
}

// A bit flips in each kind of database file of a running follower and of the running leader. No
// node gives a wrong answer, and both recover. The repairs restart no application.
func TestBitFlips(t *testing.T) {
	c := newFlipCluster(t)
	ctx := t.Context()
	leader, follower := c.Nodes[1], c.Nodes[2]
	victims := []*nodes.Node{follower, leader}
	for _, data := range []string{"old value", "new value"} {
		c.write(data)
		c.flush(follower)
		c.flush(leader)
	}
	c.must(c.group.Move(ctx, leader))
	runs := c.runs()
	value := func(b []byte) int { return bytes.LastIndex(b, []byte(c.data)) }
	for _, f := range []struct {
		pattern string
		offset  func([]byte) int
	}{
		{"tree/*.sst", value},
		{"tree/*.sst", func(b []byte) int { offset, length := tableIndex(b); return offset + length - 8 }},
		{"snap-*", middle},
		{"log/*.wal", value},
	} {
		c.elect(leader)
		var before []string
		for _, n := range victims {
			before = append(before, c.incident(ctx, n))
			c.flip(n, f.pattern, f.offset)
		}
		for i, n := range victims {
			c.awaitRepair(n, before[i])
		}
	}
	if now := c.runs(); now != runs {
		t.Errorf("the repairs have restarted %d applications", now-runs)
	}

	// A node reads these files only when it starts, so the test kills it.
	for _, f := range []struct {
		pattern string
		offset  func([]byte) int
	}{
		{"tree/*.mem", middle}, {"tree/MANIFEST", middle}, {"tree/KEYREGISTRY", middle}, {"tree/*.vlog", header}, {"tree/DISCARD", header},
	} {
		for _, leads := range []bool{false, true} {
			c.write(fmt.Sprint(f.pattern, leads))
			n := c.WaitLeader(t)
			if !leads {
				n = c.Next(n)
			}
			c.flip(n, f.pattern, f.offset)
			c.read(n)
			c.must(n.Kill(), n.Start(), n.Ready(ctx), c.ThreeVotes(ctx))
			c.read(n)
		}
	}
	_, err := c.group.AwaitOnline(ctx, c.Nodes...)
	c.must(err)
	c.sameTrees(t)
	c.runs()
}

// A node has a group's previous owner in one SSTable and the current owner in a newer one. A bit
// flips in the newer one, the node is elected, and the previous owner fails. The group must stay
// where it is.
func TestBitFlipStartsNoGroupTwice(t *testing.T) {
	c := newFlipCluster(t)
	ctx := t.Context()
	previous, owner, damaged := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	previous.Must(t, func(s *rawrpc.Session) error {
		var open wire.OpenGroupOut
		if err := s.Call(41, &wire.OpenGroupIn{GroupName: c.group.Name}, &open, &open.Status); err != nil {
			return err
		}
		var out wire.SetGroupNodeListOut
		list := []uint16{'1', 0, '3', 0, '2', 0, 0}
		return s.Call(54, &wire.SetGroupNodeListIn{Group: open.Group, NodeList: list, NodeListSize: uint32(len(list))}, &out, &out.Status)
	})
	for i, n := range []*nodes.Node{previous, owner} {
		c.must(c.group.Move(ctx, n))
		c.write(fmt.Sprint("value ", i))
		c.flush(damaged)
	}
	runs := c.runs()
	// Group states are volatile records, whose keys sort near the end.
	c.flip(damaged, "tree/*.sst", func(b []byte) int { offset, _ := tableIndex(b); return offset - 200 })
	c.elect(damaged)
	c.must(previous.KillAll())
	c.must(nodes.Poll(ctx, nodes.Patience, func() error {
		out, err := owner.Clusd("", "status")
		lost := func(line string) bool {
			return strings.Contains(line, previous.Name) && strings.Contains(line, " down (")
		}
		if err == nil && !slices.ContainsFunc(strings.Split(out, "\n"), lost) {
			err = fmt.Errorf("%s is not down yet:\n%s", previous.Name, out)
		}
		return err
	}))
	nodes.Sleep(ctx, 3*time.Second) // time for a failover, which must not happen
	if now := c.runs(); now != runs {
		t.Fatalf("%d applications were started again", now-runs)
	}
	c.must(previous.Start(), previous.Ready(ctx))
	c.awaitRepair(damaged, "")
	if n, err := c.group.AwaitOnline(ctx, c.Nodes...); err != nil || n != owner {
		t.Errorf("the group is not on %s: %v", owner.Name, err)
	}
	c.runs()
}
