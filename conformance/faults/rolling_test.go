//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"clusd/conformance/internal/beats"
	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/opnums/win32"
)

// checkingClient has its own keys and values, so it knows the correct result of every call.
type checkingClient struct {
	reconnectingClient
	key   string
	calls int
}

// expect makes a call that must succeed. A replayed call may also return afterReplay.
func (c *checkingClient) expect(ctx context.Context, what string, afterReplay win32.Status, call func(s *rawrpc.Session) error) error {
	c.calls++
	replayed, err := c.do(ctx, call)
	if replayed && errors.Is(err, afterReplay) && afterReplay != 0 {
		return nil
	}
	if err != nil {
		return fmt.Errorf("call %d, %s at %s (replayed: %t): %w", c.calls, what, c.nodes[c.at].Name, replayed, err)
	}
	return nil
}

// turn makes one call of each kind and checks the answers.
func (c *checkingClient) turn(ctx context.Context, number int) error {
	value := fmt.Sprint(number)
	sub := c.key + `\Sub`
	var seen string
	var existed, whole bool
	steps := []struct {
		what        string
		afterReplay win32.Status
		call        func(s *rawrpc.Session) error
	}{
		{"SetValue", 0, func(s *rawrpc.Session) error { return s.SetValue(c.key, "v", encode(value)) }},
		{"QueryValue", 0, func(s *rawrpc.Session) error {
			data, err := s.QueryValue(c.key, "v")
			seen = decode(data)
			return err
		}},
		{"DeleteValue", win32.ErrFileNotFound, func(s *rawrpc.Session) error { return s.DeleteValue(c.key, "v") }},
		{"CreateKey", 0, func(s *rawrpc.Session) (err error) {
			existed, err = s.CreateKey(sub)
			return err
		}},
		{"DeleteKey", win32.ErrFileNotFound, func(s *rawrpc.Session) error { return s.DeleteKey(sub) }},
		{"ExecuteBatch", 0, func(s *rawrpc.Session) error {
			b := object{key: c.key, values: []string{"a", "b"}}
			return s.ExecuteBatch(c.key, b.batch(&op{kind: opWrite, value: value}))
		}},
		{"ExecuteReadBatch", 0, func(s *rawrpc.Session) error {
			parts, err := s.ReadBatch(c.key, []string{"a", "b"})
			whole = err == nil && decodeIf(parts[0]) == value && decodeIf(parts[1]) == value
			return err
		}},
	}
	for _, step := range steps {
		before := c.replays
		if err := c.expect(ctx, step.what, step.afterReplay, step.call); err != nil {
			return err
		}
		switch {
		case step.what == "QueryValue" && seen != value:
			return fmt.Errorf("call %d: read %q, want %q", c.calls, seen, value)
		case step.what == "CreateKey" && existed && c.replays == before:
			return fmt.Errorf("call %d: the key already existed", c.calls)
		case step.what == "ExecuteReadBatch" && !whole:
			return fmt.Errorf("call %d: the batch of %s is not read back", c.calls, value)
		}
	}
	return nil
}

// Each node is restarted in turn, and no reconnecting client sees a failed call. Such a client
// tries each node only once, so the nodes must not all lose their leases together. The long lease
// keeps a disk stall from causing that.
func TestRollingRestart(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	c.setLease(t, 120, "30s")
	roll(t, c, func(n *nodes.Node) error { return errors.Join(n.Stop(), n.Start()) })
}

// Each node is reloaded in turn while it runs a group. The group is not restarted, either then or
// later, and clients only reconnect. The lease is long, so that the speed of the machine does not
// matter.
func TestRollingReload(t *testing.T) {
	c := start(t, nodes.FaultOptions{Disks: true})
	c.setLease(t, 120, "30s")
	g := beats.NewGroup(t, c.Cluster, "reloaded", "FILES")
	_, ran, err := g.ShortestGap()
	if err != nil {
		t.Fatal(err)
	}
	roll(t, c, func(n *nodes.Node) error {
		_, now, err := g.ShortestGap()
		if err == nil && now != ran {
			err = fmt.Errorf("the group ran %d times after the last reload, %d by now", ran, now)
		}
		err = errors.Join(err, g.Move(t.Context(), n))
		_, before, merr := g.ShortestGap()
		if err = errors.Join(err, merr); err != nil {
			return err
		}
		out, err := n.Clusd("", "reload")
		if err == nil && !strings.Contains(out, "its groups ran on") {
			err = errors.New(out)
		}
		owner, oerr := g.AwaitOnline(t.Context(), c.Nodes...)
		gap, after, merr := g.ShortestGap()
		ran = after
		if err = errors.Join(err, oerr, merr); err == nil && (after != before || owner != n || gap <= 0) {
			err = fmt.Errorf("%s: the group ran %d times before, %d after, gap %s", n.Name, before, after, gap)
		}
		return err
	})
}

// roll runs clients while it applies change to one node after the other.
func roll(t *testing.T, c *cluster, change func(n *nodes.Node) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var clients []*checkingClient
	for i := range 6 {
		key := fmt.Sprintf(`Faults\Client%d`, i)
		c.Nodes[0].Must(t, func(s *rawrpc.Session) error {
			_, err := s.CreateKey(key)
			return err
		})
		clients = append(clients, &checkingClient{reconnectingClient: reconnectingClient{nodes: c.Nodes, at: i % len(c.Nodes), keys: []string{key}}, key: key})
	}

	var turns atomic.Int64
	var stop atomic.Bool
	errs := make([]error, len(clients))
	var wg sync.WaitGroup
	for i, client := range clients {
		wg.Go(func() {
			defer client.close()
			for n := 0; !stop.Load() && errs[i] == nil; n++ {
				errs[i] = client.turn(ctx, n)
				turns.Add(1)
			}
			stop.CompareAndSwap(false, errs[i] != nil)
		})
	}
	more := func(count int64) error {
		from := turns.Load()
		return nodes.Poll(ctx, nodes.Patience, func() error {
			if done := turns.Load() - from; done < count && !stop.Load() {
				return fmt.Errorf("%d of %d turns", done, count)
			}
			return nil
		})
	}
	err := more(50)
	rounds := 0
	for range soak.Rounds(t, 2, 30) {
		rounds++
		for _, n := range c.Nodes {
			err = errors.Join(err, change(n), n.Ready(ctx), more(50))
		}
	}
	stop.Store(true)
	wg.Wait()
	if err = errors.Join(append(errs, err)...); err != nil {
		t.Error(err)
	}
	var b strings.Builder
	for _, client := range clients {
		fmt.Fprintf(&b, " %d calls, %d reconnects, %d replays;", client.calls, client.reconnects, client.replays)
		if client.reconnects < 1+rounds { // the first connection counts as one
			t.Errorf("client of %s reconnected only %d times", client.key, client.reconnects)
		}
	}
	t.Log(b.String())
}

// Clients reconnect on exactly the codes that the specification lists.
func TestReconnectCodes(t *testing.T) {
	for err, want := range map[error]bool{
		nil: false, context.DeadlineExceeded: true,
		win32.Status(5072): true, win32.Status(5073): true, win32.Status(5050): true, win32.Status(1726): true,
		win32.Status(6): false, win32.Status(70): false, win32.Status(112): false, win32.ErrFileNotFound: false,
		errors.New("broken pipe"): true,
	} {
		if got := reconnectable(err); got != want {
			t.Errorf("%v: %t, want %t", err, got, want)
		}
	}
}
