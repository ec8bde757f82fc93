// Package registry is the data model of the cluster database: a tree of keys and values ([MS-CMRP]
// 3.1.1.2), the transactions that read and change it, and the deterministic state machine that
// applies committed commands. It does not run raft and starts no goroutines.
//
// Most callers need only [Tx], which they get from the View and Update methods of clusdb.DB.
// [Applier], [Members], [Host] and the hidden records exist for package clusdb.
package registry

import (
	"errors"
	"time"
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
	MaxValueLen     uint32 // in bytes
	Security        []byte // own self-relative descriptor; nil: inherited
}

// Who identifies the requester of a change, for the history.
type Who struct {
	SID    string
	User   string
	Remote string // address of the client
	Call   string // name of the method
}

// Limits of the registry and of a change.
const (
	MaxKeyName      = 255     // UTF-16 code units of one key name
	MaxValueName    = 16383   // UTF-16 code units
	MaxValueSize    = 1 << 20 // bytes of one value's data
	MaxSecurity     = 1 << 16 // bytes of one security descriptor
	MaxDepth        = 512     // keys from the root down, as Windows has it
	MaxCommandOps   = 16000   // operations in one Update
	MaxCommandBytes = 4 << 20 // bytes of one encoded Update
)

// Errors of transactions.
var (
	ErrNotFound    = errors.New("key or value not found")
	ErrKeyDeleted  = errors.New("key has been deleted")
	ErrHasSubKeys  = errors.New("key has sub-keys")
	ErrNoMore      = errors.New("no more items")
	ErrInvalidName = errors.New("invalid name")
	ErrTooLarge    = errors.New("change too large")
	ErrTooDeep     = errors.New("key path too deep")
	ErrConflict    = errors.New("too many conflicting changes")
	ErrNoKey       = errors.New("the key of the cluster's secrets cannot be read")
	ErrReadTx      = errors.New("change in a read transaction")
	ErrRefused     = errors.New("not possible in the present state of the nodes")
	ErrNotLeader   = errors.New("the leader that the change was planned for no longer leads")
)
