//go:build system || long

package witness

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/conformance/nodes"
	"clusd/internal/api/location"
	"clusd/internal/testkit/storetest"
)

// store is a store that a test can take away from both nodes, without changing its contents.
type store struct {
	location.Location
	lose, restore func() error
}

// kind is a kind of witness.
type kind struct {
	name string
	open func(*cluster) store
	// hasDatabase means that the store keeps its vote beside a single node, and that a node which was
	// off can form the cluster from it.
	hasDatabase bool
}

func kinds() []kind {
	return []kind{
		{name: "directory", open: directory},
		{name: "smb", open: served(storetest.Samba)},
		{name: "disk", open: disk, hasDatabase: true},
		{name: "azure", open: served(storetest.Azurite)},
		{name: "s3", open: served(storetest.SeaweedFS)},
	}
}

// directory disappears, as when its share is unmounted.
func directory(c *cluster) store {
	l := storetest.Directory(c.tb)
	l.Address = filepath.Join(l.Address, "witness")
	c.check(os.Mkdir(l.Address, 0o700))
	away := l.Address + ".away"
	return store{l, func() error { return os.Rename(l.Address, away) }, func() error { return os.Rename(away, l.Address) }}
}

// disk shrinks to 512 bytes, so that all I/O fails.
func disk(c *cluster) store {
	l := storetest.Disk(c.tb)
	limit := func(size uint64) func() error {
		return func() error {
			f, err := os.OpenFile(l.Address, os.O_RDWR, 0)
			if err != nil {
				return err
			}
			status, err := unix.IoctlLoopGetStatus64(int(f.Fd()))
			if err == nil {
				status.Sizelimit = size
				err = unix.IoctlLoopSetStatus64(int(f.Fd()), status)
			}
			return errors.Join(err, f.Close())
		}
	}
	return store{l, limit(512), limit(0)}
}

// served returns a store on a server beside the cluster's clients. The server hangs, so the writes
// that it has received land late.
func served(start func(testing.TB, storetest.Host) *storetest.Server) func(*cluster) store {
	return func(c *cluster) store {
		s := start(c.tb, storetest.Host{IP: nodes.ClientAddress(0), Do: c.Network.Do})
		return store{s.Location, func() error { s.Pause(); return nil }, func() error { s.Resume(); return nil }}
	}
}
