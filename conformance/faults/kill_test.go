//go:build system || long

package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"clusd/conformance/nodes"
	"clusd/conformance/soak"
)

// The database survives kill -9 at any moment, also during a start. No acknowledged write is lost,
// no refused write appears, no batch is torn and no read is stale.
func TestKill(t *testing.T) {
	seed := newSeed(t)
	r := rand.New(rand.NewPCG(seed, 2))
	c := start(t, nodes.FaultOptions{Loopback: true})
	ctx := t.Context()
	for round := range soak.Rounds(t, 6, 300) {
		l := startLoad(t, c, fmt.Sprint("kill", round), seed+uint64(round))
		if err := l.more(ctx, 1+r.Int64N(300)); err != nil {
			t.Fatal(err)
		}
		n := c.Nodes[r.IntN(len(c.Nodes))]
		err := n.Kill()
		starts := r.IntN(3)
		for range starts {
			err = errors.Join(err, n.Start())
			nodes.Sleep(ctx, time.Duration(r.Int64N(int64(80*time.Millisecond))))
			err = errors.Join(err, n.Kill())
		}
		if err = errors.Join(err, n.Start()); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(c.Ready(ctx), l.more(ctx, 50)); err != nil {
			t.Fatal(err)
		}
		t.Logf("killed, and %d times while it started: %s", starts, summary(l.check(t)))
		if t.Failed() {
			return
		}
	}
	c.expectSameAfterRestart(t)
}

// The checks detect a rollback: every node's files are replaced with an older copy.
func TestLostChangesAreNoticed(t *testing.T) {
	c := start(t, nodes.FaultOptions{Loopback: true})
	l := startLoad(t, c, "back", 1)
	ctx := t.Context()
	saved := func(n *nodes.Node) string { return filepath.Join(n.Dir, "saved") }
	save := func(n *nodes.Node) error { return nodes.Command("", "cp", "-a", n.StateDir(), saved(n)) }
	rollBack := func(n *nodes.Node) error {
		return errors.Join(os.RemoveAll(n.StateDir()), os.Rename(saved(n), n.StateDir()))
	}
	if err := l.more(ctx, 200); err != nil {
		t.Fatal(err)
	}
	for _, steps := range [][]func(*nodes.Node) error{{(*nodes.Node).Stop, save, (*nodes.Node).Start}, {(*nodes.Node).Kill, rollBack, (*nodes.Node).Start}} {
		for _, step := range steps {
			if err := c.each(step); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(c.Ready(ctx), l.more(ctx, 200)); err != nil {
			t.Fatal(err)
		}
	}
	history := l.stop(t)
	if violations := check(history); len(violations) == 0 {
		t.Error("no object's history shows the loss")
	}
	if err := l.missing(t, c.Nodes[0], history); err == nil {
		t.Error("the check misses the loss of added values")
	}
}
