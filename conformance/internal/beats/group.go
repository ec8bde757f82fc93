// Package beats runs a group whose applications record when they run, so that a test can measure an
// outage and detect two instances that overlap.
package beats

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// Group is a cluster group of three applications, each of which depends on the one before. Each
// application appends a line, called a beat, to its file every 2 ms.
type Group struct {
	c     *nodes.Cluster
	Name  string
	Files []string // the applications' files, in start order
}

// groupOnline is ClusterGroupOnline ([MS-CMRP] 3.1.4.2.46).
const groupOnline = 0

// program builds the application once, and returns its path.
var program = sync.OnceValues(func() (string, error) {
	path := filepath.Join(nodes.Dir(), "beat")
	return path, nodes.Command("", "go", "build", "-o", path, "clusd/conformance/internal/beats/beat")
})

// Program returns the path of the application, for a test that creates its own resources.
func Program() (string, error) { return program() }

// NewGroup creates a group and brings it online. The first application depends on a Network Name
// resource for each of the given names.
func NewGroup(tb testing.TB, c *nodes.Cluster, name string, names ...string) *Group {
	tb.Helper()
	return newGroup(tb, c, name, 3, "", names)
}

// NewLightGroup is like NewGroup, but has one application that beats every 20 ms. It is for tests
// that run many clusters at once.
func NewLightGroup(tb testing.TB, c *nodes.Cluster, name string) *Group {
	tb.Helper()
	return newGroup(tb, c, name, 1, " 20ms", nil)
}

func newGroup(tb testing.TB, c *nodes.Cluster, name string, members int, arguments string, names []string) *Group {
	tb.Helper()
	beat, failed := program()
	if failed != nil {
		tb.Fatal(failed)
	}
	g := &Group{c: c}
	c.Nodes[0].Must(tb, func(s *rawrpc.Session) error {
		name += "." // avoids the objects of an attempt that failed halfway
		g.Name, g.Files = name, nil
		var out wire.CreateGroupOut
		if err := s.Call(42, &wire.CreateGroupIn{GroupName: name}, &out, &out.Status); err != nil {
			return err
		}
		var before []wire.HRes
		for _, n := range names {
			r, err := s.CreateResource(out.Group, name+n, "Network Name", "Name", n)
			if err != nil {
				return err
			}
			before = append(before, r)
		}
		for i := range members {
			file := filepath.Join(nodes.Dir(), fmt.Sprintf("%s-%d.beats", name, i))
			r, err := s.CreateApplication(out.Group, fmt.Sprintf("%s-%d", name, i), beat+" "+file+arguments)
			if err != nil {
				return err
			}
			for _, b := range before {
				var on wire.AddResourceDependencyOut
				if err := s.Call(19, &wire.AddResourceDependencyIn{Resource: r, DependsOn: b}, &on, &on.Status); err != nil {
					return err
				}
			}
			before = []wire.HRes{r}
			g.Files = append(g.Files, file)
		}
		var on wire.OnlineGroupOut
		err := s.Call(49, &wire.OnlineGroupIn{Group: out.Group}, &on, &on.Status)
		if errors.Is(err, win32.ErrIOPending) {
			err = nil
		}
		return err
	})
	if _, err := g.AwaitOnline(tb.Context(), c.Nodes...); err != nil {
		tb.Fatal(err)
	}
	return g
}

// state asks a node for the group's state and owner.
func (g *Group) state(ctx context.Context, n *nodes.Node) (state uint32, owner string, err error) {
	s, err := n.Connect(ctx, nodes.ShortTimeout)
	if err != nil {
		return 0, "", err
	}
	defer s.Close()
	var open wire.OpenGroupOut
	if err = s.Call(41, &wire.OpenGroupIn{GroupName: g.Name}, &open, &open.Status); err != nil {
		return 0, "", err
	}
	var out wire.GetGroupStateOut
	err = s.Call(45, &wire.GetGroupStateIn{Group: open.Group}, &out, &out.Status)
	return out.State, out.NodeName, err
}

// AwaitOnline waits until the asked nodes agree that the group is online on one node, and returns
// that node. It then waits for a beat of each application, because Outage would miss a process that
// is killed before its first beat.
func (g *Group) AwaitOnline(ctx context.Context, asked ...*nodes.Node) (owner *nodes.Node, err error) {
	err = nodes.Poll(ctx, nodes.Patience, func() error {
		owner = nil
		for _, n := range asked {
			state, name, serr := g.state(ctx, n)
			if serr != nil {
				return fmt.Errorf("%s: %w", n.Name, serr)
			}
			at := slices.IndexFunc(g.c.Nodes, func(n *nodes.Node) bool { return n.Name == name })
			if state != groupOnline || at < 0 || owner != nil && owner != g.c.Nodes[at] {
				return fmt.Errorf("%s reports that %s has state %d on %s", n.Name, g.Name, state, name)
			}
			owner = g.c.Nodes[at]
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	since := BootTime()
	return owner, nodes.Poll(ctx, nodes.Patience, func() error {
		for _, file := range g.Files {
			list, err := Runs(file)
			if err != nil {
				return err
			}
			if len(list) == 0 || list[len(list)-1].Last < since {
				return fmt.Errorf("%s has no beat since the group came online", file)
			}
		}
		return nil
	})
}

// StartMove asks the node by to move the group to another node. It does not wait.
func (g *Group) StartMove(ctx context.Context, by, to *nodes.Node) error {
	s, err := by.Connect(ctx, nodes.LongTimeout)
	if err != nil {
		return err
	}
	defer s.Close()
	var open wire.OpenGroupOut
	if err = s.Call(41, &wire.OpenGroupIn{GroupName: g.Name}, &open, &open.Status); err != nil {
		return err
	}
	var n wire.OpenNodeOut
	if err = s.Call(66, &wire.OpenNodeIn{NodeName: to.Name}, &n, &n.Status); err != nil {
		return err
	}
	var out wire.MoveGroupToNodeOut
	err = s.Call(52, &wire.MoveGroupToNodeIn{Group: open.Group, Node: n.Node}, &out, &out.Status)
	if errors.Is(err, win32.ErrIOPending) {
		err = nil
	}
	return err
}

// Run is the lifetime of one process of an application.
type Run struct {
	PID         int
	First, Last int64 // times of the first and last beat; see BootTime
	Namespace   int64 // inode of its network namespace; see nodes.Host.Inode
}

// Runs reads an application's file and returns its runs, ordered by their first beats.
func Runs(file string) ([]Run, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()       //nolint:errcheck // it is only read
	at := map[int64]int{} // keyed by start time, because process IDs are reused
	var list []Run
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var beat [4]int64
		fields := strings.Fields(lines.Text())
		for i := 0; i < len(beat) && len(fields) == len(beat) && err == nil; i++ {
			beat[i], err = strconv.ParseInt(fields[i], 10, 64)
		}
		if err != nil || len(fields) != len(beat) {
			return nil, fmt.Errorf("%s: line %q", file, lines.Text())
		}
		pid, first, now, namespace := int(beat[0]), beat[1], beat[2], beat[3]
		i, known := at[first]
		if !known {
			i = len(list)
			at[first] = i
			list = append(list, Run{pid, first, now, namespace})
		}
		list[i].Last = now
	}
	slices.SortFunc(list, func(a, b Run) int { return int(max(-1, min(1, a.First-b.First))) })
	return list, lines.Err()
}

// ShortestGap returns the shortest time between two consecutive runs of any application, and the
// total number of runs. A negative gap means that two instances ran at the same time.
func (g *Group) ShortestGap() (gap time.Duration, runs int, err error) {
	gap = math.MaxInt64
	for _, file := range g.Files {
		list, err := Runs(file)
		if err != nil {
			return 0, 0, err
		}
		runs += len(list)
		last := int64(math.MinInt64 / 2)
		for i, s := range list {
			if i > 0 {
				gap = min(gap, time.Duration(s.First-last))
			}
			last = max(last, s.Last)
		}
	}
	return gap, runs, nil
}

// Outage finds the last application's first restart after since. It returns the last beat before
// the restart and the first beat after it.
func (g *Group) Outage(since int64) (from, to int64, err error) {
	list, err := Runs(g.Files[len(g.Files)-1])
	if err != nil {
		return 0, 0, err
	}
	for i := len(list) - 1; i > 0; i-- {
		if list[i].First > since && list[i-1].First < since {
			return list[i-1].Last, list[i].First, nil
		}
	}
	return 0, 0, fmt.Errorf("%s has not started again", g.Files[len(g.Files)-1])
}

// AwaitRestart waits until the last member has started again after since, and returns how long
// after since it did.
func (g *Group) AwaitRestart(ctx context.Context, since int64) (took time.Duration, err error) {
	err = nodes.Poll(ctx, nodes.Patience, func() error {
		_, to, oerr := g.Outage(since)
		took = time.Duration(to - since)
		return oerr
	})
	return took, err
}

// BootTime returns CLOCK_BOOTTIME in nanoseconds.
func BootTime() int64 {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic(err) // every kernel that Go supports has this clock
	}
	return now.Nano()
}

// Move moves the group to a node and waits until it is online there.
func (g *Group) Move(ctx context.Context, to *nodes.Node) error {
	return nodes.Poll(ctx, nodes.Patience, func() error {
		owner, err := g.AwaitOnline(ctx, g.c.Nodes...)
		if err != nil || owner == to {
			return err
		}
		if err = g.StartMove(ctx, owner, to); err == nil {
			err = fmt.Errorf("%s is on %s", g.Name, owner.Name)
		}
		return err
	})
}
