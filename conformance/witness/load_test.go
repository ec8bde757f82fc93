//go:build system || long

package witness

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
)

const (
	loadKey   = "Load"
	writeRest = 250 * time.Millisecond // between two writes through one node
)

// load writes new values through each node, and records those that the cluster acknowledges.
type load struct {
	mu    sync.Mutex // guards the following
	acked []string
	began map[*nodes.Node]time.Time // the start of the last acknowledged write
}

// startLoad starts a load that ends with the test.
func startLoad(c *cluster) *load {
	c.Nodes[0].Must(c.tb, func(s *rawrpc.Session) error { _, err := s.CreateKey(loadKey); return err })
	l, ctx := &load{began: map[*nodes.Node]time.Time{}}, c.tb.Context()
	var wg sync.WaitGroup
	for _, n := range c.Nodes {
		wg.Go(func() { l.write(ctx, n) })
	}
	c.tb.Cleanup(wg.Wait)
	return l
}

func (l *load) write(ctx context.Context, n *nodes.Node) {
	for i := 0; ctx.Err() == nil; nodes.Sleep(ctx, writeRest) {
		s, err := n.Connect(ctx, nodes.LongTimeout)
		if err != nil {
			continue
		}
		for ; ctx.Err() == nil; nodes.Sleep(ctx, writeRest) {
			i++
			name, began := fmt.Sprint(n.Name, "-", i), time.Now()
			if s.SetValue(loadKey, name, []byte(name)) != nil {
				break
			}
			l.mu.Lock()
			l.acked, l.began[n] = append(l.acked, name), began
			l.mu.Unlock()
		}
		s.Close()
	}
}

// wroteSince returns an error unless a node has acknowledged a write that began after a time.
func (l *load) wroteSince(n *nodes.Node, since time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.began[n].After(since) {
		return fmt.Errorf("%s has acknowledged no write for %v", n.Name, time.Since(since).Round(time.Second))
	}
	return nil
}

// verify fails the test unless a node has every write that was acknowledged so far.
func (l *load) verify(c *cluster, n *nodes.Node) {
	c.tb.Helper()
	l.mu.Lock()
	acked := slices.Clone(l.acked)
	l.mu.Unlock()
	for names := range slices.Chunk(acked, 500) {
		var values [][]byte
		n.Must(c.tb, func(s *rawrpc.Session) (err error) {
			values, err = s.ReadBatch(loadKey, names)
			return err
		})
		for i, name := range names {
			if string(values[i]) != name {
				c.tb.Fatalf("%s has lost the acknowledged write %s", n.Name, name)
			}
		}
	}
}
