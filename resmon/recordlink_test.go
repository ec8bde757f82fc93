package resmon

import (
	"context"
	"errors"
	"os"
	"sync"
	"testing"

	"clusd/resmon/internal/clusterlink"
	"clusd/resmon/types"
)

// memoryKeeper is a cluster that has one record, and one node's attributes.
type memoryKeeper struct {
	types.Cluster
	mu     sync.Mutex
	record string
	values map[string]*string
}

func (k *memoryKeeper) ViewClone(context.Context, string) (*types.CloneView, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	peer := types.PeerView{Attributes: map[string]string{}}
	for name, value := range k.values {
		if peer.Attributes[name] = "deleted"; value != nil {
			peer.Attributes[name] = *value
		}
	}
	return &types.CloneView{Record: k.record, Peers: []types.PeerView{peer}}, nil
}

func (k *memoryKeeper) SwapRecord(_ context.Context, _, old, next string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.record != old {
		return types.ErrRecordChanged
	}
	k.record = next
	return nil
}

func (k *memoryKeeper) SetAttributes(_ context.Context, _ string, values map[string]*string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.values = values
	return nil
}

// A host reaches the record of a clone, and only the resources of this incarnation may write.
func TestRecordLink(t *testing.T) {
	dir, err := os.MkdirTemp("", "link") //nolint:usetesting // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	l, err := clusterlink.Listen(dir)
	if err != nil {
		t.Fatal(err)
	}
	m := &Monitor{slots: map[string]*slot{"old": {dirty: true, incarnation: 1}, "new": {dirty: true, incarnation: 2}}}
	m.lease.Incarnation = 2
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { clusterlink.Serve(ctx, l, currentWriters{&memoryKeeper{}, m}) })

	c := clusterlink.Client{Dir: dir}
	if err = errors.Join(c.SwapRecord(ctx, "new", "", "1"), c.SetAttributes(ctx, "new", map[string]*string{"a": new(""), "b": nil})); err != nil {
		t.Fatal(err)
	}
	if err = c.SwapRecord(ctx, "new", "", "2"); !errors.Is(err, types.ErrRecordChanged) {
		t.Errorf("a swap of an outdated record: %v", err)
	}
	if c.SwapRecord(ctx, "old", "1", "2") == nil || c.SetAttributes(ctx, "old", nil) == nil {
		t.Error("an earlier incarnation has written")
	}
	v, err := c.ViewClone(ctx, "old")
	if err != nil || v.Record != "1" || v.Peers[0].Attributes["a"] != "" || v.Peers[0].Attributes["b"] != "deleted" {
		t.Errorf("the view is %+v: %v", v, err)
	}
}
