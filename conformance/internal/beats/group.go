package faults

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
	"testing"
	"time"
	"unicode/utf16"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/opnums/wire"
)

// group is a group of three applications, each of which depends on the one before. They write when they run.
type group struct {
	c     *cluster
	name  string
	beats []string // files, in the order in which they come online
}

// States of a group, and a code ([MS-CMRP] 3.1.4.2.46, 2.2.9).
const (
	groupOnline        = 0
	ioPending   status = 997
)

// newGroup makes a group and brings it online. The first application depends on Network Names, if any.
func newGroup(tb testing.TB, c *cluster, name string, names ...string) *group {
	tb.Helper()
	const members = 3
	beat := filepath.Join(nodes.Dir(), "beat")
	if _, err := os.Stat(beat); err != nil {
		if err := nodes.Command("", "go", "build", "-o", beat, "clusd/conformance/faults/beat"); err != nil {
			tb.Fatal(err)
		}
	}
	g := &group{c: c}
	c.ask(tb, c.nodes[0], func(s *session) error {
		name += "." // what was made by a try that failed halfway is in the way of nothing
		g.name, g.beats = name, nil
		var out wire.CreateGroupOut
		if err := s.call(42, &wire.CreateGroupIn{GroupName: name}, &out, &out.Status); err != nil {
			return err
		}
		var before []wire.HRes
		for _, n := range names {
			r, err := s.resource(out.Group, name+n, "Network Name", "Name", n)
			if err != nil {
				return err
			}
			before = append(before, r)
		}
		for i := range members {
			file := filepath.Join(nodes.Dir(), fmt.Sprintf("%s-%d.beats", name, i))
			r, err := s.application(out.Group, fmt.Sprintf("%s-%d", name, i), beat+" "+file)
			if err != nil {
				return err
			}
			for _, b := range before {
				var on wire.AddResourceDependencyOut
				if err := s.call(19, &wire.AddResourceDependencyIn{Resource: r, DependsOn: b}, &on, &on.Status); err != nil {
					return err
				}
			}
			before = []wire.HRes{r}
			g.beats = append(g.beats, file)
		}
		var on wire.OnlineGroupOut
		err := s.call(49, &wire.OnlineGroupIn{Group: out.Group}, &on, &on.Status)
		if errors.Is(err, ioPending) {
			err = nil
		}
		return err
	})
	if _, err := g.online(tb.Context(), c.nodes...); err != nil {
		tb.Fatal(err)
	}
	return g
}

// application makes a Generic Application.
func (s *session) application(g wire.HGroup, name, line string) (wire.HRes, error) {
	return s.resource(g, name, "Generic Application", "CommandLine", line)
}

// resource makes a resource with one property.
func (s *session) resource(g wire.HGroup, name, kind, property, value string) (wire.HRes, error) {
	var r wire.CreateResourceOut
	in := &wire.CreateResourceIn{Group: g, ResourceName: name, ResourceType: kind}
	if err := s.call(9, in, &r, &r.Status); err != nil {
		return r.Resource, err
	}
	var id wire.GetResourceIDOut
	if err := s.call(14, &wire.GetResourceIDIn{Resource: r.Resource}, &id, &id.Status); err != nil {
		return r.Resource, err
	}
	key, err := s.openKey(`Resources\` + id.ID + `\Parameters`)
	if err != nil {
		return r.Resource, err
	}
	var data []byte
	for _, u := range append(utf16.Encode([]rune(value)), 0) {
		data = append(data, byte(u), byte(u>>8))
	}
	const text = 1 // REG_SZ
	var out wire.SetValueOut
	set := &wire.SetValueIn{Key: key, ValueName: property, Type: text, Data: data, DataSize: uint32(len(data))}
	return r.Resource, errors.Join(s.call(32, set, &out, &out.Status), s.closeKey(key))
}

// state asks a node for the group's state and owner.
func (g *group) state(ctx context.Context, n *node) (state uint32, owner string, err error) {
	s, err := connect(ctx, n, impatient)
	if err != nil {
		return 0, "", err
	}
	defer s.close()
	var open wire.OpenGroupOut
	if err = s.call(41, &wire.OpenGroupIn{GroupName: g.name}, &open, &open.Status); err != nil {
		return 0, "", err
	}
	var out wire.GetGroupStateOut
	err = s.call(45, &wire.GetGroupStateIn{Group: open.Group}, &out, &out.Status)
	return out.State, out.NodeName, err
}

// online waits until the asked ones say that the group is online, and on the same node, which it gives, and until its members have written
// since then: a process that is killed before its first beat would be unknown to outage.
func (g *group) online(ctx context.Context, asked ...*node) (owner *node, err error) {
	err = nodes.Poll(ctx, readyTimeout, func() error {
		owner = nil
		for _, n := range asked {
			state, name, serr := g.state(ctx, n)
			if serr != nil {
				return fmt.Errorf("%s: %w", n.name(), serr)
			}
			at := slices.IndexFunc(g.c.nodes, func(n *node) bool { return n.name() == name })
			if state != groupOnline || at < 0 || owner != nil && owner != g.c.nodes[at] {
				return fmt.Errorf("%s says: %s is %d on %s", n.name(), g.name, state, name)
			}
			owner = g.c.nodes[at]
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	since := bootTime()
	return owner, nodes.Poll(ctx, readyTimeout, func() error {
		for _, file := range g.beats {
			list, err := stints(file)
			if err != nil {
				return err
			}
			if len(list) == 0 || list[len(list)-1].last < since {
				return fmt.Errorf("%s has not been written to since the group is online", file)
			}
		}
		return nil
	})
}

// move asks for a move to a node and does not wait for it.
func (g *group) move(ctx context.Context, by, to *node) error {
	s, err := connect(ctx, by, patient)
	if err != nil {
		return err
	}
	defer s.close()
	var open wire.OpenGroupOut
	if err = s.call(41, &wire.OpenGroupIn{GroupName: g.name}, &open, &open.Status); err != nil {
		return err
	}
	var n wire.OpenNodeOut
	if err = s.call(66, &wire.OpenNodeIn{NodeName: to.name()}, &n, &n.Status); err != nil {
		return err
	}
	var out wire.MoveGroupToNodeOut
	err = s.call(52, &wire.MoveGroupToNodeIn{Group: open.Group, Node: n.Node}, &out, &out.Status)
	if errors.Is(err, ioPending) {
		err = nil
	}
	return err
}

// stint is one run of a resource.
type stint struct {
	process     int
	first, last int64 // ns of CLOCK_BOOTTIME
}

// stints reads what a resource wrote, in order of the first beats.
func stints(file string) ([]stint, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	at := map[int64]int{} // by the beginning: process ids come again
	var list []stint
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		process, times, _ := strings.Cut(lines.Text(), " ")
		began, stamp, _ := strings.Cut(times, " ")
		pid, err := strconv.Atoi(process)
		first, err1 := strconv.ParseInt(began, 10, 64)
		now, err2 := strconv.ParseInt(stamp, 10, 64)
		if errors.Join(err, err1, err2) != nil {
			return nil, fmt.Errorf("%s: line %q", file, lines.Text())
		}
		i, known := at[first]
		if !known {
			i = len(list)
			at[first] = i
			list = append(list, stint{pid, first, now})
		}
		list[i].last = now
	}
	slices.SortFunc(list, func(a, b stint) int { return int(max(-1, min(1, a.first-b.first))) })
	return list, lines.Err()
}

// margin is the shortest time, over all members, between the end of one run and the beginning of the next; negative: two ran at
// the same time.
func (g *group) margin() (least time.Duration, runs int, err error) {
	least = math.MaxInt64
	for _, file := range g.beats {
		list, err := stints(file)
		if err != nil {
			return 0, 0, err
		}
		runs += len(list)
		last := int64(math.MinInt64 / 2)
		for i, s := range list {
			if i > 0 {
				least = min(least, time.Duration(s.first-last))
			}
			last = max(last, s.last)
		}
	}
	return least, runs, nil
}

// outage is the time in which the last member did not run, around an instant: from its last beat before the next run began, to
// that beginning.
func (g *group) outage(since int64) (from, to int64, err error) {
	list, err := stints(g.beats[len(g.beats)-1])
	if err != nil {
		return 0, 0, err
	}
	for i := len(list) - 1; i > 0; i-- {
		if list[i].first > since && list[i-1].first < since {
			return list[i-1].last, list[i].first, nil
		}
	}
	return 0, 0, fmt.Errorf("%s has not started again", g.beats[len(g.beats)-1])
}

// bootTime reads CLOCK_BOOTTIME in nanoseconds.
func bootTime() int64 {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &now); err != nil {
		panic(err) // every Linux that Go runs on has it
	}
	return now.Nano()
}

// crash kills all that runs on the host, at once, as if the power had failed, and returns when nothing holds on to its files.
func (n *node) crash() error { return errors.Join(n.host.all().KillAll(), n.ended()) }

// all is the host as package nodes knows it.
func (h *host) all() *nodes.Host { return &nodes.Host{Namespace: h.ns} }

// unplug pulls all cables of the host, or puts them back.
func (h *host) unplug(out bool) error {
	to := "up"
	if out {
		to = "down"
	}
	var err error
	for i := range h.addrs {
		err = errors.Join(err, h.command("", "ip", "link", "set", fmt.Sprintf("eth%d", i), to))
	}
	return err
}
