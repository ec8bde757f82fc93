//go:build long

package databases

import (
	"errors"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// Galera starts again after all nodes have crashed under writing clients.
func TestGaleraAfterCrash(t *testing.T) {
	c := start(t, nodes.Options{})
	s := serve(t, c, newGalera(t, c))[0]
	awaitWrites := func() error {
		_, err := awaitWrite(&s.acknowledged, time.Now())
		return err
	}
	if err := errors.Join(awaitWrites(), nodes.Each(c.Nodes, (*nodes.Node).Crash), nodes.Each(c.Nodes, (*nodes.Node).Restart)); err != nil {
		t.Fatal(err)
	}
	c.WaitActive(t)
	if err := errors.Join(awaitWrites(), s.settle()); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(append(s.overlaps(time.Time{}), s.checkWrites(t, time.Time{}))...); err != nil {
		t.Error(err)
	}
}
