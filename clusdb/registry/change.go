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

	Partial bool // some Ops lack their old value, because of a size limit
}

// ChangeKind says what a ChangeOp did.
type ChangeKind uint8

// The kinds of change. The history stores these numbers, so only append to the list.
const (
	KeyCreated ChangeKind = iota + 1
	KeyDeleted
	ValueSet
	ValueDeleted
	SecuritySet
	VolatileSet      // Value has name and data
	VolatileDeleted  // Value has the name
	VolatilesCleared // a new boot session of the cluster has begun
	NodeUp           // Node, Incarnation
	NodeDown         // Node, Incarnation: revoked permanently
	Asked            // a request for the object at Path, which may change the registry later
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
