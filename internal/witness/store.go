package witness

import "context"

// Store is an open Medium. Its methods are called one at a time, and return soon after their context
// ends. Read fails with fs.ErrNotExist, or returns no bytes, if the place is reachable but has no
// witness. A cluster formats such a store again by itself, so Format must refuse to destroy other
// data.
type Store interface {
	Medium

	// SectorSize returns the unit that the medium writes atomically.
	SectorSize() uint32

	// Close releases the store. It does not wait for an operation that hangs.
	Close() error
}

// Opener opens the store of a cluster at a location, which includes the credentials. cluster is the
// cluster's GUID. ctx limits only the call. A process may have one location open several times.
type Opener func(ctx context.Context, cluster string, location []byte) (Store, error)
