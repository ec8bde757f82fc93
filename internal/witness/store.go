package witness

import (
	"context"
	"errors"
)

// ErrLogon means that a store's server has refused the account. More attempts may lock it.
var ErrLogon = errors.New("the server refuses the account")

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

// Prechecker is a Store that can find some obstacles to its use without a write.
type Prechecker interface {
	// Precheck fails if Format would refuse a witness of size bytes. If the store is on a local file
	// system, local identifies it. Two nodes with different values do not share the store.
	Precheck(ctx context.Context, size int) (local string, err error)
}

// Disk is a Store that may have room for copies of the database after the witness. Offsets and
// sizes are multiples of MaxSectorSize.
type Disk interface {
	Store

	// Capacity returns the size of the device in bytes, or 0 if the store is no device.
	Capacity(ctx context.Context) (int64, error)

	// ReadArea reads from the device, never from a cache.
	ReadArea(ctx context.Context, offset int64, size int) ([]byte, error)

	// WriteArea writes durably.
	WriteArea(ctx context.Context, offset int64, data []byte) error
}
