// Package clusdb is the cluster database: one tree of keys and values (the cluster registry,
// [MS-CMRP] 3.1.1.2) that raft replicates and Badger stores.
//
// [DB] is one replica. It runs raft, the leases and membership changes. Package registry defines
// transactions and how commands are applied, and package schema defines where cluster objects are
// stored. DESIGN.md explains the design and lists the goroutines. The package knows nothing of RPC
// or failover.
package clusdb

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/lease"
	"clusd/internal/api/location"
	"clusd/internal/host/condition"
	"clusd/internal/host/machine"
	"clusd/internal/witness"
)

// State is the protocol server state of this node ([MS-CMRP] 3.1.1.1).
type State uint8

// The three states.
const (
	StateNone      State = iota // no database
	StateReadOnly               // open, but this node is not active
	StateReadWrite              // active
)

//go:generate protoc --go_out=. --go_opt=module=clusd/clusdb pb/clusdb.proto

// Errors that callers test for. The errors of transactions are in package registry.
var (
	ErrNotReady       = dberr.ErrNotReady
	ErrNoSpace        = dberr.ErrNoSpace
	ErrClosed         = dberr.ErrClosed
	ErrDamaged        = dberr.ErrDamaged
	ErrOutcomeUnknown = errors.New("outcome of the change is unknown") // the change may have happened: never tell a client to retry
	ErrInUse          = errors.New("cluster database is in use")
	ErrSetBack        = errors.New("this copy of the cluster database lacks changes that it had: its disk or machine was put back from a backup or snapshot")
	ErrLost           = errors.New("changes were lost to this watcher")
	ErrOldNodes       = errors.New("a node of the cluster is too old for this change")
	ErrTooOld         = errors.New("this release of clusd is too old for the cluster's data: install the one that all nodes were upgraded to")
)

// Options configure Open. The zero value of a field selects its default.
type Options struct {
	Dir     string
	Logger  zerolog.Logger
	Reserve int64                // writes get ErrNoSpace when fewer bytes are free; default 512 MiB
	Listen  []string             // host:port for other nodes; nil: no network, or Wire provides it
	Wire    Wire                 // transport to the other nodes; nil: none
	Tick    time.Duration        // raft tick; default a tenth of the committed election timeout
	Clock   func() lease.Instant // default CLOCK_BOOTTIME
	Guarded bool                 // the node joins only after its guardian has called ReportStopped
	Now     func() time.Time     // this node's wall clock, see DB.Now; default time.Now
	Former  *Succession          // state of the process that this one replaces; Succeed must follow
	// Machine describes this machine, so that Open can refuse a copy from another one. It needs
	// Listen. Without its Address nothing is checked.
	Machine machine.Traits
	// PreventQuorum keeps this node from campaigning and voting until it hears a leader, so it can
	// only join a running cluster.
	PreventQuorum bool
	// OpenWitness opens a witness store. Without it, this node cannot use one.
	OpenWitness witness.Opener
	// InspectWitness returns the flaws of a witness store. It has the arguments of OpenWitness, and
	// may be nil.
	InspectWitness func(context.Context, string, []byte) ([]location.Flaw, error)
	// NoCarrier reports whether no client network of this node has a carrier. Such a node waits two
	// leases before it asks a witness store for its vote. It must not block.
	NoCarrier func() bool
	// ClusterKeys are replaced when this node leads a key rotation.
	ClusterKeys []ClusterKey
	// Conditions is the registry that DB.Conditions returns. The default is a new one.
	Conditions *condition.Registry

	// A simulation replaces the machine's network and observes its disk. The default is TCP.
	Dial        func(ctx context.Context, addr string) (net.Conn, error)
	NewListener func(ctx context.Context, addr string) (net.Listener, error)
	Disk        Disk
}

// Disk lets a simulation delay the writes of a replica, and fill its disk.
type Disk interface {
	// Reach is called at each crash point, such as "before log append". It may block.
	Reach(point string)
	// FreeSpace returns the bytes that are available in a directory.
	FreeSpace(dir string) (int64, error)
}

// Wire carries frames between replicas. Its methods are called from several goroutines.
type Wire interface {
	// Send queues a frame without blocking, and returns false if it was dropped. Urgent frames do
	// not wait behind others.
	Send(to uint64, urgent bool, frame []byte) bool
	// SendSnapshot streams r to the ReceiveSnapshot of another replica.
	SendSnapshot(ctx context.Context, to uint64, message []byte, r io.Reader) error
	// SetMembers sets the replicas and their addresses, by raft ID.
	SetMembers(addresses map[uint64][]string)
}
