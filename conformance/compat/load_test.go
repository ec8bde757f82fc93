//go:build system || long

package compat

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/opnums/client"
)

// group is the name of the group that contains the application and its address.
const group = "App"

var address = nodes.Free(0, 150)

// applicationScript holds a lock while it runs. The nodes share one file system, so a second
// instance on any node finds the lock taken.
const applicationScript = `#!/bin/sh
cd "$(dirname "$0")"
exec 9>>lock
flock -n 9 || { echo $$ >>overlaps; exit 1; }
echo $$ >>starts
exec sleep 3600
`

// application is a Generic Application that records its starts and any overlap of two instances.
type application struct {
	cluster *nodes.Cluster
	dir     string
}

// startApplication brings the application and its IP address online. The test fails at its end if
// either of them ever ran twice.
func startApplication(t *testing.T, c *nodes.Cluster) *application {
	t.Helper()
	a := &application{c, filepath.Dir(c.Nodes[0].Dir)}
	script := filepath.Join(a.dir, "application")
	check(t, os.WriteFile(script, []byte(applicationScript), 0o755))
	addresses := nodes.Record(t, c.Network)
	t.Cleanup(func() {
		if addresses.Check(t, address.Addr()) == 0 {
			t.Error("the recorder never saw the address")
		}
		if pids, err := os.ReadFile(filepath.Join(a.dir, "overlaps")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the application started while another instance ran: processes %q, %v", pids, err)
		}
	})
	c.Group(t, group,
		nodes.Resource{Name: "Address", Type: "IP Address", Properties: []string{
			"Address=" + address.Addr().String(), "SubnetMask=255.255.255.0",
		}},
		nodes.Resource{Name: "Server", Type: "Generic Application", DependsOn: []string{"Address"}, Properties: []string{
			"CommandLine=" + script,
		}})
	c.OnlineGroup(t, group)
	a.runsOn(t, c.WaitOnline(t, group, nil))
	return a
}

// runsOn waits until the latest instance of the application runs on n, and returns its process ID.
func (a *application) runsOn(t *testing.T, n *nodes.Node) (pid string) {
	t.Helper()
	a.cluster.WaitOnline(t, group, n)
	nodes.Wait(t, func() error {
		starts, err := os.ReadFile(filepath.Join(a.dir, "starts"))
		running, perr := n.Host.Processes()
		for _, p := range running {
			if pid = fmt.Sprint(p); strings.HasSuffix("\n"+string(starts), "\n"+pid+"\n") {
				return nil
			}
		}
		return errors.Join(err, perr, fmt.Errorf("the last of the instances %q does not run on %s", starts, n))
	})
	return pid
}

// moveTo moves the application to n and returns its process ID.
func (a *application) moveTo(t *testing.T, n *nodes.Node) string {
	t.Helper()
	a.cluster.Move(t, group, n)
	return a.runsOn(t, n)
}

// writesKey is the registry key below which a writer stores its values.
const writesKey = "Writes"

// writer is a client that stores numbered registry values, one after the other.
type writer struct {
	acknowledged atomic.Int64 // the cluster has acknowledged every value below this number
	stop         func()       // returns when the last call has ended
}

// startWriter starts a writer. It repeats a write that fails, on another node if necessary.
func startWriter(t *testing.T, c *nodes.Cluster) *writer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	w := &writer{stop: func() { cancel(); wg.Wait() }}
	t.Cleanup(w.stop)
	wg.Go(func() {
		for turn := 0; ctx.Err() == nil; turn++ {
			n := c.Nodes[turn%len(c.Nodes)]
			// Errors are expected while a node is down. The test notices a lasting one in progress.
			_ = withClient(ctx, c, n, func(cl *client.Client) error { return w.write(ctx, cl) })
			time.Sleep(10 * time.Millisecond)
		}
	})
	return w
}

// writesPerTurn is how many values a writer sends to one node before it turns to the next.
const writesPerTurn = 10

func (w *writer) write(ctx context.Context, cl *client.Client) error {
	for i := 0; i < writesPerTurn && ctx.Err() == nil; i++ {
		number := w.acknowledged.Load()
		name := fmt.Sprint(number)
		err := cl.Batch([]client.Command{
			{Type: client.BatchCreateKey, Name: fmt.Sprintf(`%s\%d`, writesKey, number/100)},
			{Type: client.BatchSetValue, Name: name, Kind: regBinary, Data: []byte(name)},
		})
		if err != nil {
			return err
		}
		w.acknowledged.Add(1)
		time.Sleep(5 * time.Millisecond)
	}
	return nil
}

// progress waits until the cluster has acknowledged several more turns of writes.
func (w *writer) progress(t *testing.T) {
	t.Helper()
	want := w.acknowledged.Load() + 4*writesPerTurn
	nodes.Wait(t, func() error {
		if got := w.acknowledged.Load(); got < want {
			return fmt.Errorf("%d writes are acknowledged, want %d", got, want)
		}
		return nil
	})
}

// verify checks that every node has every acknowledged value. The writer must be stopped.
func (w *writer) verify(t *testing.T, c *nodes.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		stored := readRegistry(t, c, n, writesKey)
		for number := range w.acknowledged.Load() {
			path := fmt.Sprintf(`%s\%d:%d`, writesKey, number/100, number)
			if got, want := stored[path], valueText(regBinary, fmt.Append(nil, number)); got != want {
				t.Fatalf("%s lost an acknowledged write: %s is %q, want %q", n, path, got, want)
			}
		}
	}
	t.Logf("every node has all %d acknowledged writes", w.acknowledged.Load())
}

// withClient calls fn with a new connection to n.
func withClient(ctx context.Context, c *nodes.Cluster, n *nodes.Node, fn func(*client.Client) error) error {
	return c.Network.Do(func() error {
		cl, err := client.Dial(ctx, client.Config{
			Nodes: []string{n.Host.Address(0).Addr().String()}, User: nodes.User, Password: nodes.Password, Timeout: 20 * time.Second,
		})
		if err != nil {
			return err
		}
		return errors.Join(fn(cl), cl.Close())
	})
}

// regBinary is the registry value type REG_BINARY.
const regBinary = 3

func valueText(kind uint32, data []byte) string { return fmt.Sprintf("type %d, %q", kind, data) }

// readRegistry returns the keys ("path") and values ("path:name") that n has at and below a key.
func readRegistry(t *testing.T, c *nodes.Cluster, n *nodes.Node, path string) map[string]string {
	t.Helper()
	var root *client.Tree
	nodes.Wait(t, func() error {
		return withClient(t.Context(), c, n, func(cl *client.Client) (err error) {
			root, err = cl.ReadTree(path)
			return err
		})
	})
	all := map[string]string{}
	for keys := []*client.Tree{root}; len(keys) > 0; keys = append(keys[1:], keys[0].Keys...) {
		all[keys[0].Path] = "key"
		for _, v := range keys[0].Values {
			all[keys[0].Path+":"+v.Name] = valueText(v.Type, v.Data)
		}
	}
	return all
}
