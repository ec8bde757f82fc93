package netmon

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/detect"
)

// Carrier tracks whether this node is cut off from clients. A node that is lets the other one win
// the race for a witness store.
type Carrier struct{ lost atomic.Bool }

// Lost reports whether the node has client networks, and a carrier on none. It does not block.
func (c *Carrier) Lost() bool { return c.lost.Load() }

// Watch keeps c current until db stops. It needs no quorum.
func (c *Carrier) Watch(config Config, db *clusdb.DB) {
	if config.Address.IsLoopback() {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { <-db.Done(); cancel() }()
	for ctx.Err() == nil {
		_ = detect.WatchAdapters(ctx, func(list []detect.Adapter) { c.update(db, list) }) // the monitor logs such failures
		c.lost.Store(false)
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

func (c *Carrier) update(db *clusdb.DB, adapters []detect.Adapter) {
	var interfaces []schema.NetworkInterface
	_ = db.Local(func(tx *registry.Tx) (err error) { // without the list, the node does not wait
		interfaces, err = schema.NetworkInterfaces(tx)
		return err
	})
	clients := slices.DeleteFunc(interfaces, func(i schema.NetworkInterface) bool {
		return i.Node != db.NodeID() || i.Role&^schema.RoleInternal == 0
	})
	connected := slices.ContainsFunc(adapters, func(a detect.Adapter) bool {
		return a.Up && slices.ContainsFunc(clients, func(i schema.NetworkInterface) bool { return i.Adapter == a.Name })
	})
	c.lost.Store(len(clients) > 0 && !connected)
}
