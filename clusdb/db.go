// Package clusdb keeps the cluster database: one tree of keys and values (the
// cluster registry, [MS-CMRP] 3.1.1.2) that raft replicates and Badger stores.
//
// A change is a Command that the raft log orders and that every copy applies
// in the same way. The log is what makes a change durable; Badger follows it.
// DESIGN.md says why, lists the goroutines with their owners, and states the
// invariants. The package knows no RPC and decides nothing about failover.
package clusdb

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/lease"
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

// Errors that callers branch on.
var (
	ErrNotReady       = dberr.ErrNotReady
	ErrNoSpace        = dberr.ErrNoSpace
	ErrClosed         = dberr.ErrClosed
	ErrDamaged        = dberr.ErrDamaged
	ErrOutcomeUnknown = errors.New("outcome of the change is unknown") // the change may have happened: never say "retry" to a client
	ErrInUse          = errors.New("cluster database is in use")
	ErrSetBack        = errors.New("this copy of the cluster database lacks changes that it had: its disk or machine was put back from a backup or snapshot")
	ErrLost           = errors.New("changes were lost to this watcher")
	ErrOldNodes       = errors.New("a node of the cluster is too old for this change")
)

// Options say how to open a database. The zero value of a field means its default.
type Options struct {
	Dir     string
	Logger  zerolog.Logger
	Reserve int64                // free octets of the file system below which writes get ErrNoSpace; default 512 MiB
	Listen  []string             // host:port to listen on for other nodes; nil: this node has no network, or Wire is it
	Wire    Wire                 // to the other nodes; nil: this node stays alone
	Tick    time.Duration        // of raft; default a tenth of the election timeout, which is in the database
	Clock   func() lease.Instant // default CLOCK_BOOTTIME
	Guarded bool                 // a guardian says when nothing of this node's former incarnations runs (ReportStopped); until then it does not join
	Now     func() time.Time     // wall clock for LastWrite and the history; default time.Now
	Former  *Succession          // of the process that this one replaces: Succeed must follow; nil: a start like any other
	// PreventQuorum has this node join a cluster that runs, or wait for one: it elects nobody before it hears a leader.
	PreventQuorum bool
}

// Wire carries frames between the copies of the database. Its methods are called from several goroutines.
type Wire interface {
	// Send queues a frame and does not block; false: it is lost. Urgent frames do not wait behind others.
	Send(to uint64, urgent bool, frame []byte) bool
	// SendSnapshot streams r to the ReceiveSnapshot of another copy.
	SendSnapshot(ctx context.Context, to uint64, message []byte, r io.Reader) error
	// SetMembers says which copies there are and where.
	SetMembers(addresses map[uint64][]string)
}
