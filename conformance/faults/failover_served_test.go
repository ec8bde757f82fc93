//go:build system || long

package faults

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/oiweiwei/go-msrpc/msrpc/cmrp/clusapi3/v3"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/conformance/soak"
	"clusd/opnums/win32"
)

// The served group has a script that adds an address, and a server that listens on it.
const (
	served        = "served"
	servedAddress = "10.79.0.100"
	servedPort    = "7000"
	groupOnline   = 0
	groupOffline  = 1
)

// addressScript is a Generic Script that holds an address.
const addressScript = `#!/bin/sh
has() { ip -o -4 addr show dev eth0 | grep -qF ' %[1]s/24 '; }
case "$1" in
online) has || ip addr add %[1]s/24 dev eth0 ;;
offline|terminate) if has; then ip addr del %[1]s/24 dev eth0; fi ;;
looksalive|isalive) has ;;
*) exit 3 ;;
esac
`

// tcpClient continuously asks the group's server for its process ID, and records each answer with
// its time.
type tcpClient struct {
	via    *nodes.Node // any node; only its dialer is used
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex // protects the following
	answers []answered
}

type answered struct {
	at      time.Time
	process int
}

const (
	askEvery   = 2 * time.Millisecond
	askTimeout = 50 * time.Millisecond // of a connection, and of an answer
)

func newTCPClient(tb testing.TB, via *nodes.Node) *tcpClient {
	tb.Helper()
	ctx, cancel := context.WithCancel(context.WithoutCancel(tb.Context()))
	u := &tcpClient{via: via, cancel: cancel}
	u.wg.Go(func() {
		for ctx.Err() == nil {
			u.visit(ctx)
			nodes.Sleep(ctx, askEvery)
		}
	})
	tb.Cleanup(func() {
		cancel()
		u.wg.Wait()
	})
	return u
}

// visit opens a connection and asks until an answer times out.
func (u *tcpClient) visit(ctx context.Context) {
	once, cancel := context.WithTimeout(ctx, askTimeout)
	conn, err := u.via.DialContext(once, "tcp", net.JoinHostPort(servedAddress, servedPort))
	cancel()
	if err != nil {
		return
	}
	defer conn.Close()
	lines := bufio.NewScanner(conn)
	for ctx.Err() == nil {
		if err = conn.SetDeadline(time.Now().Add(askTimeout)); err == nil {
			_, err = conn.Write([]byte{'?'})
		}
		if err != nil || !lines.Scan() {
			return
		}
		process, err := strconv.Atoi(lines.Text())
		if err != nil {
			return
		}
		u.mu.Lock()
		u.answers = append(u.answers, answered{time.Now(), process})
		u.mu.Unlock()
		nodes.Sleep(ctx, askEvery)
	}
}

// served waits for a new answer from a process other than before, and returns that process.
func (u *tcpClient) served(ctx context.Context, before int) (process int, err error) {
	since := time.Now()
	err = nodes.Poll(ctx, nodes.Patience, func() error {
		u.mu.Lock()
		defer u.mu.Unlock()
		if len(u.answers) > 0 {
			if last := u.answers[len(u.answers)-1]; last.at.After(since) && last.process != before {
				process = last.process
				return nil
			}
		}
		return fmt.Errorf("no answer from a process other than %d", before)
	})
	return process, err
}

// outage returns the longest time without an answer after since.
func (u *tcpClient) outage(since time.Time) (longest time.Duration) {
	u.mu.Lock()
	defer u.mu.Unlock()
	last := since
	for _, a := range u.answers {
		if a.at.After(since) {
			longest = max(longest, a.at.Sub(last))
			last = a.at
		}
	}
	return longest
}

// newServed creates the served group with go-msrpc, and brings it online.
func newServed(tb testing.TB, c *goClient) {
	tb.Helper()
	script, server := filepath.Join(nodes.Dir(), "address.sh"), filepath.Join(nodes.Dir(), "serve")
	err := errors.Join(os.WriteFile(script, fmt.Appendf(nil, addressScript, servedAddress), 0o700),
		nodes.Command("", "go", "build", "-o", server, "clusd/conformance/faults/serve"))
	if err != nil {
		tb.Fatal(err)
	}
	c.do(tb, func(ctx context.Context) error {
		made, err := c.cli.CreateGroup(ctx, &clusapi3.CreateGroupRequest{GroupName: served})
		if made == nil {
			return err
		}
		g, err := opened(made.Return, made.Status, err)
		if errors.Is(err, win32.ErrObjectAlreadyExists) {
			g, err = c.group(ctx, served)
		}
		if err != nil {
			return err
		}
		vip, err := c.create(ctx, g, "served address", "Generic Script", "ScriptFilepath", script, nil)
		if err != nil {
			return err
		}
		line := fmt.Sprintf("%s eth0 %s:%s", server, servedAddress, servedPort)
		_, err = c.create(ctx, g, "served server", "Generic Application", "CommandLine", line, vip)
		return err
	})
	c.onGroup(tb, served, func(ctx context.Context, g *clusapi3.Group) (uint32, error) {
		r, err := c.cli.OnlineGroup(ctx, &clusapi3.OnlineGroupRequest{Group: g})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
}

// onServer opens the group's server resource and passes it to call.
func (c *goClient) onServer(tb testing.TB, call func(ctx context.Context, r *clusapi3.Resource) (uint32, error)) {
	tb.Helper()
	c.do(tb, func(ctx context.Context) error {
		r, err := c.resource(ctx, "served server")
		if err != nil {
			return err
		}
		return returned(call(ctx, r))
	})
}

// Administrative calls through go-msrpc take effect, and every node reports the result. A TCP
// client of the group is served again after each failover.
func TestFailoverClients(t *testing.T) {
	f := start(t, nodes.FaultOptions{})
	ctx := t.Context()
	all := goClients{}
	for _, n := range f.Nodes {
		all = append(all, &goClient{n: n})
	}
	t.Cleanup(func() {
		for _, c := range all {
			c.close(context.WithoutCancel(ctx))
		}
	})
	newServed(t, all[0])
	all.waitGroupState(t, groupOnline)
	u := newTCPClient(t, f.Nodes[0])
	process, err := u.served(ctx, 0)
	if err != nil {
		t.Fatal(err)
	}
	var outages []time.Duration
	for i := range soak.Rounds(t, 3, 20) {
		from := all.owner(t, f.Nodes)
		to := f.Next(from)
		since := time.Now()
		kind := "move"
		if i%4 == 2 {
			kind = "kill -9 of everything on a node"
			err = errors.Join(from.KillAll(), from.Host.Command("", "ip", "addr", "flush", "dev", "eth0", "to", servedAddress)) // a power failure also removes the address
		} else {
			all.at(from).move(t, served, to)
		}
		if err == nil {
			process, err = u.served(ctx, process)
		}
		if err != nil {
			t.Fatalf("%s from %s: %v", kind, from.Name, err)
		}
		outages = append(outages, u.outage(since))
		t.Logf("%s: the client was without an answer for %s", kind, outages[len(outages)-1])
		if kind != "move" {
			err = errors.Join(from.Start(), f.Ready(ctx))
		}
		if err != nil {
			t.Fatal(err)
		}
		all.waitGroupState(t, groupOnline)
	}
	slices.Sort(outages)
	t.Logf("%d failovers: the client's outage, median %s, longest %s", len(outages), outages[len(outages)/2], outages[len(outages)-1])
	// A node that loses its lease also loses its counts of failures, and the groups that should
	// return to it. A stall of the machine must not cause that.
	f.setLease(t, 24, "6s")
	t.Run("Offline and Online", func(t *testing.T) { process = all.offlineOnline(t, u) })
	t.Run("Fail", func(t *testing.T) { process = all.fail(t, f, u, process) })
	t.Run("Restart", func(t *testing.T) { process = all.restart(t, u, process) })
	t.Run("Pause with drain, Resume with failback", func(t *testing.T) { all.drain(t, f) })
	t.Run("Evict", func(t *testing.T) { all.evict(t, f, u) })
}

func (all goClients) offlineOnline(t *testing.T, u *tcpClient) (process int) {
	t.Helper()
	c := all[0]
	c.onGroup(t, served, func(ctx context.Context, g *clusapi3.Group) (uint32, error) {
		r, err := c.cli.OfflineGroup(ctx, &clusapi3.OfflineGroupRequest{Group: g})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
	all.waitGroupState(t, groupOffline)
	c = all[1]
	c.onGroup(t, served, func(ctx context.Context, g *clusapi3.Group) (uint32, error) {
		r, err := c.cli.OnlineGroup(ctx, &clusapi3.OnlineGroupRequest{Group: g})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
	all.waitGroupState(t, groupOnline)
	process, err := u.served(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	return process
}

// fail makes the server fail twice. It restarts on its node after the first failure. The second
// exceeds RestartThreshold (1), so the group fails over.
func (all goClients) fail(t *testing.T, f *cluster, u *tcpClient, process int) int {
	t.Helper()
	owner := all.owner(t, f.Nodes)
	c := all.at(owner)
	for _, wantMoved := range []bool{false, true} {
		c.onServer(t, func(ctx context.Context, r *clusapi3.Resource) (uint32, error) {
			out, err := c.cli.FailResource(ctx, &clusapi3.FailResourceRequest{Resource: r})
			if out == nil {
				return 0, err
			}
			return out.Return, err
		})
		next, err := u.served(t.Context(), process)
		if err != nil {
			t.Fatal(err)
		}
		process = next
		all.waitGroupState(t, groupOnline)
		if now := all.owner(t, f.Nodes); (now != owner) != wantMoved {
			t.Fatalf("the group was on %s and is on %s; want a failover: %t", owner.Name, now.Name, wantMoved)
		}
	}
	return process
}

func (all goClients) restart(t *testing.T, u *tcpClient, process int) int {
	t.Helper()
	c := all[0]
	c.onServer(t, func(ctx context.Context, r *clusapi3.Resource) (uint32, error) {
		out, err := c.cli.RestartResource(ctx, &clusapi3.RestartResourceRequest{Resource: r})
		if out == nil {
			return 0, err
		}
		return out.Return, err
	})
	next, err := u.served(t.Context(), process)
	if err != nil {
		t.Fatal(err)
	}
	all.waitGroupState(t, groupOnline)
	return next
}

// drain pauses the owner and resumes it with failback.
func (all goClients) drain(t *testing.T, f *cluster) {
	t.Helper()
	owner := all.owner(t, f.Nodes)
	c := all[(owner.Index+1)%len(all)] // another node pauses it
	onNode := func(call func(ctx context.Context, n *clusapi3.Node) (uint32, error)) {
		c.do(t, func(ctx context.Context) error {
			n, err := c.node(ctx, owner)
			if err != nil {
				return err
			}
			return returned(call(ctx, n))
		})
	}
	onNode(func(ctx context.Context, n *clusapi3.Node) (uint32, error) {
		r, err := c.cli.PauseNodeEx(ctx, &clusapi3.PauseNodeExRequest{Node: n, DrainNode: true})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
	all.waitNodeState(t, owner, rawrpc.NodePaused)
	if err := nodes.Poll(t.Context(), nodes.Patience, func() error {
		if all.owner(t, f.Nodes) == owner {
			return errors.New("the group has not left the drained node")
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	all.waitGroupState(t, groupOnline)
	const immediately = 1
	onNode(func(ctx context.Context, n *clusapi3.Node) (uint32, error) {
		r, err := c.cli.ResumeNodeEx(ctx, &clusapi3.ResumeNodeExRequest{Node: n, ResumeFailbackType: immediately})
		if r == nil {
			return 0, err
		}
		return r.Return, err
	})
	all.waitNodeState(t, owner, rawrpc.NodeUp)
	nodes.Wait(t, func() error {
		if all.owner(t, f.Nodes) != owner {
			return errors.New("the group has not returned to the resumed node")
		}
		return nil
	})
	all.waitGroupState(t, groupOnline)
}

// evict evicts the owner. The group must continue on another node, and the evicted node must exit.
func (all goClients) evict(t *testing.T, f *cluster, u *tcpClient) {
	t.Helper()
	owner := all.owner(t, f.Nodes)
	process, unserved := u.served(t.Context(), 0)
	if unserved != nil {
		t.Fatal(unserved)
	}
	var rest goClients
	for _, c := range all {
		if c.n != owner {
			rest = append(rest, c)
		}
	}
	c := rest[0]
	c.do(t, func(ctx context.Context) error {
		n, openErr := c.node(ctx, owner)
		if errors.Is(openErr, win32.ErrClusterNodeNotFound) { // an earlier attempt succeeded
			return nil
		}
		if openErr != nil {
			return openErr
		}
		r, evictErr := c.cli.EvictNode(ctx, &clusapi3.EvictNodeRequest{Node: n})
		if r == nil {
			return evictErr
		}
		return returned(r.Return, evictErr)
	})
	if _, err := u.served(t.Context(), process); err != nil {
		t.Fatal(err)
	}
	rest.waitGroupState(t, groupOnline)
	if now := rest.owner(t, f.Nodes); now == owner {
		t.Errorf("%s was evicted and owns the group", now.Name)
	}
	for _, c := range rest {
		c.do(t, func(ctx context.Context) error {
			if _, err := c.node(ctx, owner); !errors.Is(err, win32.ErrClusterNodeNotFound) {
				return fmt.Errorf("%s is still a node: %w", owner.Name, err)
			}
			return nil
		})
	}
	if err := owner.AwaitExit(); err != nil {
		t.Error(err)
	}
}
