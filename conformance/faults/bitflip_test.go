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

	"clusd/conformance/nodes"
	"clusd/opnums/wire"
)

const flipKey, flipValues = "Flip", 11

// flipCluster is a cluster with a group, and with a key whose values all have the same data.
type flipCluster struct {
	*cluster
	t     *testing.T
	group *group
	data  string
}

func newFlipCluster(t *testing.T) *flipCluster {
	t.Helper()
	c := newHosts(t, clusterSize, true)
	c.timing = "standard" // a busy machine must not move the group
	if err := c.form(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.ask(t, c.nodes[0], func(s *session) error { _, err := s.createKey(flipKey); return err })
	return &flipCluster{cluster: c, t: t, group: newGroup(t, c, strings.ToLower(t.Name()))}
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
	c.ask(c.t, c.nodes[0], func(s *session) (err error) {
		for i := range flipValues {
			err = errors.Join(err, s.setValue(flipKey, fmt.Sprint("v", i), []byte(data)))
		}
		return err
	})
}

// read lists and reads the values at a node until it answers. It may refuse to; every answer must
// be right.
func (c *flipCluster) read(n *node) {
	c.t.Helper()
	const fileNotFound status = 2
	c.ask(c.t, n, func(s *session) error {
		names, err := s.valueNames(flipKey)
		if err == nil && len(names) != flipValues {
			c.t.Errorf("%s lists %d of %d values", n.name(), len(names), flipValues)
		}
		for i := 0; i < flipValues && err == nil; i++ {
			var data []byte
			if data, err = s.queryValue(flipKey, fmt.Sprint("v", i)); err == nil && string(data) != c.data {
				c.t.Errorf("%s answers %q, want %q", n.name(), data, c.data)
			}
		}
		if errors.Is(err, fileNotFound) {
			c.t.Errorf("%s answers \"not found\": %v", n.name(), err)
			return nil
		}
		return err
	})
}

// flush restarts a node, which writes its memtable to a table.
func (c *flipCluster) flush(n *node) {
	c.t.Helper()
	c.must(n.stop(), n.start(), n.ready(c.t.Context()), c.votes(c.t.Context()))
}

// elect reloads leaders, which moves no group, until a node leads.
func (c *flipCluster) elect(n *node) {
	c.t.Helper()
	c.must(nodes.Poll(c.t.Context(), readyTimeout, func() error {
		leader := c.leaderNow(c.t)
		if leader == n {
			return nil
		}
		_, err := leader.clusd("", "reload")
		return errors.Join(fmt.Errorf("%s leads", leader.name()), err)
	}))
}

// flip flips one bit, in place, in the newest database file that matches a pattern and for which
// offset is not negative.
func (c *flipCluster) flip(n *node, pattern string, offset func(content []byte) int) {
	c.t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.state(), "db", pattern))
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
	c.t.Fatalf("%s has no such place in %s: %v", n.name(), pattern, files)
}

func header([]byte) int { return 7 }

// middle returns the middle of what a preallocated file holds.
func middle(content []byte) int { return len(bytes.TrimRight(content, "\x00")) / 2 }

// tableIndex returns where the index of a Badger table begins, and its length.
func tableIndex(table []byte) (offset, length int) {
	end := len(table) - 4
	end -= int(binary.BigEndian.Uint32(table[end:])) + 4
	length = int(binary.BigEndian.Uint32(table[end:]))
	return end - length, length
}

// incident returns a node's property StoreIncident, as another node has it.
func (c *flipCluster) incident(ctx context.Context, n *node) (text string) {
	s, err := connect(ctx, c.nodes[(n.index+1)%len(c.nodes)], impatient)
	if err != nil {
		return ""
	}
	defer s.close()
	key, err := s.openKey(fmt.Sprintf(`Nodes\%d\Parameters`, n.index+1))
	if err != nil {
		return ""
	}
	_, _, data, _ := s.enumValue(key, 0)
	return strings.ReplaceAll(string(data), "\x00", "")
}

// awaitRepair reads at a node until it has recorded another repair than the given one, and until
// status tells of that on all nodes.
func (c *flipCluster) awaitRepair(n *node, before string) {
	c.t.Helper()
	ctx := c.t.Context()
	c.must(nodes.Poll(ctx, readyTimeout, func() error {
		c.read(n)
		incident := c.incident(ctx, n)
		_, cause, ok := strings.Cut(incident, " repaired: ")
		if !ok || incident == before {
			return fmt.Errorf("%s has recorded no repair: %q", n.name(), incident)
		}
		for _, o := range c.nodes {
			out, err := o.clusd("", "status")
			if err != nil || !strings.Contains(out, "store repaired: "+n.name()) || !strings.Contains(out, cause) {
				return errors.Join(fmt.Errorf("status of %s lacks %q:\n%s", o.name(), cause, out), err)
			}
		}
		c.t.Logf("%s: %s", n.name(), incident)
		return nil
	}))
}

// runs returns how often the group's applications were started, and fails the test if two
// instances ran at the same time.
func (c *flipCluster) runs() int {
	c.t.Helper()
	margin, runs, err := c.group.margin()
	c.must(err)
	if margin <= 0 {
		c.t.Errorf("two nodes ran a resource at the same time, for %s", -margin)
	}
	return runs
}

// A bit flips in each kind of database file of a running follower and of the running leader. No
// node gives a wrong answer, and both recover. The repairs restart no application.
func TestBitFlips(t *testing.T) {
	c := newFlipCluster(t)
	ctx := t.Context()
	leader, follower := c.nodes[1], c.nodes[2]
	victims := []*node{follower, leader}
	for _, data := range []string{"old value", "new value"} {
		c.write(data)
		c.flush(follower)
		c.flush(leader)
	}
	c.must(c.group.settle(ctx, leader))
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

	// A running node does not read these files, so the test has it crash and read them.
	for _, f := range []struct {
		pattern string
		offset  func([]byte) int
	}{
		{"tree/*.mem", middle}, {"tree/MANIFEST", middle}, {"tree/KEYREGISTRY", middle}, {"tree/*.vlog", header}, {"tree/DISCARD", header},
	} {
		for _, leads := range []bool{false, true} {
			c.write(fmt.Sprint(f.pattern, leads))
			n := c.leaderNow(t)
			if !leads {
				n = c.nodes[(n.index+1)%len(c.nodes)]
			}
			c.flip(n, f.pattern, f.offset)
			c.read(n)
			c.must(n.kill(), n.start(), n.ready(ctx), c.votes(ctx))
			c.read(n)
		}
	}
	_, err := c.group.online(ctx, c.nodes...)
	c.must(err)
	c.sameTrees(t)
	c.runs()
}

// A node has a group's former owner in one table and its present owner in a newer one. A bit flips
// in the newer table, the node is elected, and the former owner is lost. The group stays where it is.
func TestBitFlipStartsNoGroupTwice(t *testing.T) {
	c := newFlipCluster(t)
	ctx := t.Context()
	former, owner, damaged := c.nodes[0], c.nodes[1], c.nodes[2]
	c.ask(t, former, func(s *session) error {
		var open wire.OpenGroupOut
		if err := s.call(41, &wire.OpenGroupIn{GroupName: c.group.name}, &open, &open.Status); err != nil {
			return err
		}
		var out wire.SetGroupNodeListOut
		list := []uint16{'1', 0, '3', 0, '2', 0, 0}
		return s.call(54, &wire.SetGroupNodeListIn{Group: open.Group, NodeList: list, NodeListSize: uint32(len(list))}, &out, &out.Status)
	})
	for i, n := range []*node{former, owner} {
		c.must(c.group.settle(ctx, n))
		c.write(fmt.Sprint("value ", i))
		c.flush(damaged)
	}
	runs := c.runs()
	// The states of groups are volatile records, whose keys sort last but for a few.
	c.flip(damaged, "tree/*.sst", func(b []byte) int { offset, _ := tableIndex(b); return offset - 200 })
	c.elect(damaged)
	c.must(former.crash())
	c.must(nodes.Poll(ctx, readyTimeout, func() error {
		out, err := owner.clusd("", "status")
		lost := func(line string) bool {
			return strings.Contains(line, former.name()) && strings.Contains(line, " down (")
		}
		if err == nil && !slices.ContainsFunc(strings.Split(out, "\n"), lost) {
			err = fmt.Errorf("%s is not down yet:\n%s", former.name(), out)
		}
		return err
	}))
	hold(ctx, 3*time.Second) // for a failover that must not happen
	if now := c.runs(); now != runs {
		t.Fatalf("%d applications were started again", now-runs)
	}
	c.must(former.start(), former.ready(ctx))
	c.awaitRepair(damaged, "")
	if n, err := c.group.online(ctx, c.nodes...); err != nil || n != owner {
		t.Errorf("the group is not on %s: %v", owner.name(), err)
	}
	c.runs()
}
