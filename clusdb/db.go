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

	"clusd/clusdb/lease"
)

// KeyID identifies a key for ever: it is never reused, and the same on every node.
type KeyID uint64

// Root is the one unnamed root key.
const Root KeyID = 1

// ValueType is the registry type of a value ([MS-CMRP] 2.2.3.17, REG_*).
type ValueType uint32

// The types that the cluster registry stores.
const (
	TypeNone     ValueType = 0
	TypeSZ       ValueType = 1
	TypeExpandSZ ValueType = 2
	TypeBinary   ValueType = 3
	TypeDWord    ValueType = 4
	TypeMultiSZ  ValueType = 7
	TypeQWord    ValueType = 11
)

// Value is one value of a key. Data read from a Tx is valid until the function
// that got the Tx returns, and must not be changed.
type Value struct {
	Name string
	Type ValueType
	Data []byte
}

// SubKey names one sub-key of a key.
type SubKey struct {
	ID      KeyID
	Name    string
	Changed uint64 // as in KeyInfo
}

// KeyInfo describes a key ([MS-CMRP] 3.1.4.2.38). The three maxima are high-water
// marks: they grow, and fall back to 0 when the last sub-key or value goes.
type KeyInfo struct {
	ID, Parent      KeyID
	Name            string
	LastWrite       time.Time
	Changed         uint64 // raft index of the last change of the key, its values or its list of sub-keys
	SubKeys         uint32
	Values          uint32
	MaxNameLen      uint32 // of the sub-keys' names, in UTF-16 code units
	MaxValueNameLen uint32 // in UTF-16 code units
	MaxValueLen     uint32 // in octets
	Security        []byte // own self-relative descriptor; nil: inherited
}

// Who says who asked for a change, for the history.
type Who struct {
	SID    string
	User   string
	Remote string // address of the client
	Call   string // name of the method
}

// State is the protocol server state of this node ([MS-CMRP] 3.1.1.1).
type State uint8

// The three states.
const (
	StateNone      State = iota // no database
	StateReadOnly               // open, but this node is not active
	StateReadWrite              // active
)

// Limits of the registry and of a change.
const (
	MaxKeyName      = 255     // UTF-16 code units of one key name
	MaxValueName    = 16383   // UTF-16 code units
	MaxValueSize    = 1 << 20 // octets of one value's data
	MaxSecurity     = 1 << 16 // octets of one security descriptor
	MaxDepth        = 512     // keys from the root down, as Windows has it
	MaxCommandOps   = 16000   // operations in one Update
	MaxCommandBytes = 4 << 20 // octets of one encoded Update
)

// Errors that callers branch on.
var (
	ErrNotFound       = errors.New("key or value not found")
	ErrKeyDeleted     = errors.New("key has been deleted")
	ErrHasSubKeys     = errors.New("key has sub-keys")
	ErrNoMore         = errors.New("no more items")
	ErrInvalidName    = errors.New("invalid name")
	ErrTooLarge       = errors.New("change too large")
	ErrTooDeep        = errors.New("key path too deep")
	ErrNotReady       = errors.New("node is not active in the cluster")
	ErrConflict       = errors.New("too many conflicting changes")
	ErrNoSpace        = errors.New("no space left for the cluster database")
	ErrOutcomeUnknown = errors.New("outcome of the change is unknown") // the change may have happened: never say "retry" to a client
	ErrClosed         = errors.New("cluster database is closed")
	ErrInUse          = errors.New("cluster database is in use")
	ErrNoKey          = errors.New("the key of the cluster's secrets cannot be read")
	ErrDamaged        = errors.New("cluster database is damaged")
	ErrSetBack        = errors.New("this copy of the cluster database lacks changes that it had: its disk or machine was put back from a backup or snapshot")
	ErrLost           = errors.New("changes were lost to this watcher")
	ErrReadTx         = errors.New("change in a read transaction")
	ErrRefused        = errors.New("not possible in the present state of the nodes")
	ErrNotLeader      = errors.New("the leader that the change was made for leads no more")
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
