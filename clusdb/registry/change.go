package registry

import (
	"time"
)

// Change is one committed command as a watcher sees it. It is shared: do not modify it.
type Change struct {
	Index uint64
	Time  time.Time
	Who   Who
	Ops   []ChangeOp

	Partial bool // there were more old values than are kept: some of Ops lack theirs
}

// ChangeKind says what a ChangeOp did.
type ChangeKind uint8

// The kinds of change. The numbers are in the history: append-only.
const (
	KeyCreated ChangeKind = iota + 1
	KeyDeleted
	ValueSet
	ValueDeleted
	SecuritySet
	VolatileSet      // Value has name and data
	VolatileDeleted  // Value has the name
	VolatilesCleared // all of them, because a new boot session of the cluster began
	NodeUp           // Node, Incarnation
	NodeDown         // Node, Incarnation: it is barred for good
	Asked            // something was asked of the object with the key at Path, which changes the registry later, if at all
)

// ChangeOp is one operation of a Change.
type ChangeOp struct {
	Kind        ChangeKind
	Key         KeyID   // the key, or the key of the value; 0 with the kinds after SecuritySet
	Ancestors   []KeyID // parent first, Root last
	Path        string  // of the key
	Value       Value   // ValueSet: new; ValueDeleted: only the name
	Old         *Value  // the value before, if there was one
	Node        uint32
	Incarnation uint64
}
