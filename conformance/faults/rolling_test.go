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

// tenant is a client with keys and values of its own, so that it knows what each call must say.
type tenant struct {
	roamer
	key   string
	calls int
}

// expect makes a call that must not fail, but for what a replay may meet.
func (c *tenant) expect(ctx context.Context, what string, afterReplay win32.Status, call func(s *rawrpc.Session) error) error {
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
func (c *tenant) turn(ctx context.Context, number int) error {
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
			return fmt.Errorf("call %d: made a key that was there", c.calls)
		case step.what == "ExecuteReadBatch" && !whole:
			return fmt.Errorf("call %d: the batch of %s is not read back", c.calls, value)
		}
	}
	return nil
}

// Each node is restarted in turn, and no client that reconnects sees a failed call. Such a client asks each node once, so all must not be
// without a lease at the same time, as they are when the disk stands still for most of one.
func TestRollingRestart(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	c.setLease(t, 120, "30s")
	roll(t, c, func(n *nodes.Node) error { return errors.Join(n.Stop(), n.Start()) })
}

// Each node gets a new program in turn, while a group runs on it: the group does not notice, also later, and clients only reconnect. The lease is
// long, so that the speed of the machine does not matter.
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

// roll has clients work while something happens to one node after the other.
func roll(t *testing.T, c *cluster, change func(n *nodes.Node) error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var tenants []*tenant
	for i := range 6 {
		key := fmt.Sprintf(`Faults\Tenant%d`, i)
		c.Nodes[0].Must(t, func(s *rawrpc.Session) error {
			_, err := s.CreateKey(key)
			return err
		})
		tenants = append(tenants, &tenant{roamer: roamer{nodes: c.Nodes, at: i % len(c.Nodes), keys: []string{key}}, key: key})
	}

	var turns atomic.Int64
	var stop atomic.Bool
	errs := make([]error, len(tenants))
	var wg sync.WaitGroup
	for i, tenant := range tenants {
		wg.Go(func() {
			defer tenant.close()
			for n := 0; !stop.Load() && errs[i] == nil; n++ {
				errs[i] = tenant.turn(ctx, n)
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
	for _, tenant := range tenants {
		fmt.Fprintf(&b, " %d calls, %d reconnects, %d replays;", tenant.calls, tenant.reconnects, tenant.replays)
		if tenant.reconnects < 1+rounds { // the first is its first connection
			t.Errorf("client of %s reconnected only %d times", tenant.key, tenant.reconnects)
		}
	}
	t.Log(b.String())
}

// The codes on which clients look for another node are the specification's, and no others.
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
