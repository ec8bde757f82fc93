//go:build system || long

package agent_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
	"clusd/internal/testkit/testnode"
	"clusd/internal/workload/postgres/agent"
	"clusd/internal/workload/postgres/rule"
	"clusd/resmon/scope"
	"clusd/resmon/types"
	"clusd/resmon/types/typetest"
)

// This file runs real supervisors and real servers without a cluster. The test takes the place of
// the engine: it decides which node gets the role, and keeps the record in memory.

// TestMain gives the tests their own loopback interface, mounts and /run.
func TestMain(m *testing.M) {
	typetest.Main(m, func() (*types.Registry, error) { return types.NewRegistry([]types.Kind{agent.Kind()}) })
}

const (
	cloneName = "shop"
	password  = "the client's password"
	// waitTime limits each wait. It is far longer than any step takes on a busy machine.
	waitTime = time.Minute
)

// clusters counts the clusters, so that each has its own addresses and ports.
var clusters atomic.Int32

// cluster is one clone of the type.
type cluster struct {
	t          testing.TB
	name       string // of its nftables table
	dir        string // a tmpfs
	nodes      []*node
	properties types.Properties
	rows       ledger

	mu          sync.Mutex // guards what follows, and the last group of fields of each node
	record      string
	hadData     bool // the record has been stored once
	named       string
	beforeStore func(next rule.Record) error // may refuse a write of the record
	log         []string
}

// newCluster returns a clone whose instances are all offline.
func newCluster(tb testing.TB, size int, properties types.Properties) *cluster {
	tb.Helper()
	need.Programs(tb, "nft", "pg_ctlcluster")
	number := int(clusters.Add(1))
	c := &cluster{t: tb, name: fmt.Sprint("cluster", number), dir: mountDisk(tb), properties: types.Properties{
		postgres.PropPassword:            password,
		postgres.PropReplicationPassword: `the nodes': pass\word`,
		postgres.PropAllow:               []string{"127.0.0.0/8"},
		postgres.PropParameters:          []string{"shared_buffers=4MB", "jit=off"},
	}}
	maps.Copy(c.properties, properties)
	root, launcher := newScopes(tb, c.name)
	for i := range size {
		n := &node{
			c: c, id: uint32(i + 1), name: string(rune('a' + i)),
			address: fmt.Sprintf("127.%d.%d.%d", 1+number/256, number%256, i+1), port: 2000 + 4*number + i,
		}
		n.dir = filepath.Join(c.dir, n.name, "data")
		var err error
		n.scope, err = root.Scope(n.resourceID(), launcher)
		c.must(err)
		c.nodes = append(c.nodes, n)
	}
	c.routePorts()
	tb.Cleanup(c.close)
	return c
}

// startCluster returns a clone that has adopted the template. Its primary is on the first node, and
// the other nodes are synchronous standbys.
func startCluster(t *testing.T, size int, properties types.Properties) *cluster {
	t.Helper()
	c := newCluster(t, size, properties)
	c.adopt()
	return c
}

func (c *cluster) adopt() {
	c.t.Helper()
	first := c.nodes[0]
	first.installTemplate()
	c.properties[postgres.PropAdopt] = first.name + ":" + first.dir
	c.start()
	first.commit()
}

// start brings all instances online, and makes the first node the primary.
func (c *cluster) start() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.start()
	}
	c.nodes[0].elect()
	c.settle()
}

// mountDisk returns an empty directory in memory that PostgreSQL's account can reach.
func mountDisk(tb testing.TB) string {
	tb.Helper()
	dir := tb.TempDir()
	if err := os.Chmod(filepath.Dir(dir), 0o755); err != nil {
		tb.Fatal(err)
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=0755,size=4g"); err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			tb.Error(err)
		}
	})
	return dir
}

func newScopes(tb testing.TB, name string) (scope.Root, *scope.Launcher) {
	tb.Helper()
	mark := fmt.Sprintf("test-postgres-%d-%s", os.Getpid(), name)
	cgroup, err := scope.NewCgroup(mark)
	need.Kernel(tb, "control groups", err)
	launcher, err := scope.NewLauncher(0)
	if err != nil {
		tb.Fatal(err)
	}
	root := scope.Root{Cgroup: cgroup, Mark: mark}
	tb.Cleanup(func() {
		defer launcher.Close()
		if failed := root.RemoveAll(); failed != nil {
			tb.Errorf("the instances have left processes: %v", failed)
		}
	})
	return root, launcher
}

// routePorts lets the servers share one network namespace. Each listens on all addresses, so each
// needs its own port. But an instance calls its peers at its own port, so that port is translated.
func (c *cluster) routePorts() {
	c.t.Helper()
	c.nft("add table ip " + c.name)
	c.nft("add chain ip " + c.name + " ports { type nat hook output priority -100; }")
	c.nft("add chain ip " + c.name + " cuts { type filter hook output priority 0; }")
	for _, n := range c.nodes {
		c.nft(fmt.Sprintf("add rule ip %s ports ip daddr %s meta l4proto tcp dnat to :%d", c.name, n.address, n.port))
	}
}

// cut ends and refuses the connections that one node makes to another.
func (c *cluster) cut(from, to *node) {
	c.t.Helper()
	c.nft(fmt.Sprintf("add rule ip %s cuts tcp flags & rst == 0 ct original ip daddr %s ct original proto-dst %d reject with tcp reset",
		c.name, to.address, from.port))
}

// reconnect undoes all cuts.
func (c *cluster) reconnect() {
	c.t.Helper()
	c.nft("flush chain ip " + c.name + " cuts")
}

func (c *cluster) nft(command string) {
	c.t.Helper()
	c.run(exec.Command("nft", command))
}

// run runs a program that must succeed, and returns its output.
func (c *cluster) run(cmd *exec.Cmd) string {
	c.t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// wait returns when a condition returns nil.
func (c *cluster) wait(condition func() error) {
	c.t.Helper()
	c.must(testnode.Poll(c.t.Context(), waitTime, condition))
}

// close stops the instances. After a failure, it prints what they and their programs have logged.
func (c *cluster) close() {
	if c.t.Failed() {
		c.mu.Lock()
		c.t.Logf("record: %s\n%s", c.record, strings.Join(c.log[max(0, len(c.log)-300):], "\n"))
		c.mu.Unlock()
	}
	ctx, cancel := context.WithTimeout(context.Background(), waitTime)
	defer cancel()
	for _, n := range slices.Backward(c.nodes) {
		if n.instance == nil {
			continue
		}
		if err := errors.Join(n.instance.Offline(ctx), n.instance.Close()); err != nil {
			c.t.Errorf("stop %s: %v", n.name, err)
		}
	}
}

// update changes the fields that mu guards.
func (c *cluster) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

// stored returns the record, or a zero one.
func (c *cluster) stored() rule.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.decode(c.record)
}

func (c *cluster) decode(text string) (r rule.Record) {
	if err := json.Unmarshal([]byte(cmp.Or(text, "{}")), &r); err != nil {
		c.t.Errorf("decode the record %s: %v", text, err)
	}
	return r
}

// onStore sets the function that runs before each write of the record, on the writer's goroutine.
func (c *cluster) onStore(hook func(next rule.Record) error) {
	c.update(func() { c.beforeStore = hook })
}

// set changes a property of the running instances.
func (c *cluster) set(name string, value any) {
	c.t.Helper()
	c.properties[name] = value
	for _, n := range c.nodes {
		done, err := n.instance.(types.Reloader).Reload(c.t.Context(), n.resource())
		if !done || err != nil {
			c.t.Fatalf("%s has not applied %s: %v", n.name, name, err)
		}
	}
}

// settle waits until all instances but the primary are synchronous standbys. Then it checks that
// only the primary is writable, and that each server has every acknowledged row.
func (c *cluster) settle() {
	c.t.Helper()
	online := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.instance == nil })
	c.wait(func() error {
		record := c.stored()
		if len(record.Standbys) != len(online)-1 {
			return fmt.Errorf("the standbys are %v, but %d instances are online", record.Standbys, len(online))
		}
		for _, n := range online {
			if r := n.report(); r.State != postgres.Primary && !r.InSync() {
				return fmt.Errorf("%s is %s", n.name, r.Summary())
			}
		}
		for _, n := range online {
			if err := n.checkMember(record); err != nil {
				return err
			}
		}
		return nil
	})
	c.checkWriters()
	for _, n := range online {
		if n.role != nil {
			c.must(n.checkRows())
		} else {
			c.wait(n.checkRows)
		}
	}
}

// checkWriters fails the test if a server accepts writes although its node does not have the role.
func (c *cluster) checkWriters() {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.role == nil && n.writable() {
			c.t.Fatalf("%s accepts writes without the role", n.name)
		}
	}
}
