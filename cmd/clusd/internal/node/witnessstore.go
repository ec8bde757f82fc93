package node

import (
	"context"
	"os"
	"path/filepath"
	"sync"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/cluster/netmon"
	"clusd/internal/witness"
	"clusd/internal/witness/store"
)

// WitnessStoreCommand is the hidden command that calls ServeWitnessStore.
const WitnessStoreCommand = "witness-store"

// witnessStores is what the database needs to use a witness on a share, a disk or a blob.
type witnessStores struct {
	opener  store.Opener
	carrier netmon.Carrier
	once    sync.Once
	used    chan struct{} // closed when a store is first opened
}

func newWitnessStores(c *config.Config) *witnessStores {
	dir := c.Dir
	if absolute, err := filepath.Abs(dir); err == nil { // the child runs in the root directory
		dir = absolute
	}
	return &witnessStores{
		opener: store.Opener{
			Args:     []string{os.Args[0], WitnessStoreCommand},
			LockFile: filepath.Join(dir, "witness.lock"), NamesDir: filepath.Join(dir, "witness.addresses"),
		},
		used: make(chan struct{}),
	}
}

func (w *witnessStores) open(ctx context.Context, cluster string, location []byte) (witness.Store, error) {
	w.once.Do(func() { close(w.used) })
	return w.opener.Open(ctx, cluster, location)
}

// watchCarrier returns when db stops. It costs nothing in a cluster without a store.
func (w *witnessStores) watchCarrier(c *config.Config, db *clusdb.DB) {
	select {
	case <-w.used:
		w.carrier.Watch(c.Network(), db)
	case <-db.Done():
	}
}

// ServeWitnessStore runs the child process of a witness store. It parses answers from the network,
// so it keeps no more capabilities than the node.
func ServeWitnessStore() error {
	if err := dropCapabilities(); err != nil {
		return err
	}
	return store.Serve(os.Stdin, os.Stdout)
}
