package registry

import (
	"encoding/binary"
	"fmt"
	"iter"

	"clusd/clusdb/internal/dberr"
	"clusd/clusdb/pb"
)

// Volatile records are replicated with the registry, but are not enumerated or exported with it.
// They last for one boot session of the cluster: the first node that comes Up after all were Down
// clears them.
//
// A record holds the index of its last change and the data. Their number is limited, because one
// command clears them.

// Bounds of a volatile record.
const (
	MaxVolatileName = 255              // bytes
	MaxVolatileSize = MaxValueSize / 2 // bytes of the data
	MaxVolatiles    = 30000            // records, while a node is older than LargeClusterVersion

	// MaxVolatilesLarge replaces MaxVolatiles for commands of LargeClusterVersion.
	MaxVolatilesLarge = 64000
)

// LargeClusterVersion is the first version whose nodes hold MaxVolatilesLarge records, and finish a
// failover plan that takes several commands.
const LargeClusterVersion = SecretsVersion

// volatileLimit returns the number of records at which a command of a version can add no more.
func volatileLimit(version uint32) uint32 {
	if version >= LargeClusterVersion {
		return MaxVolatilesLarge
	}
	return MaxVolatiles
}

// raiseVolatileLimit gives the command LargeClusterVersion if all nodes know it and the command
// could reach MaxVolatiles. The commands of a small cluster stay readable for a downgraded node.
func (tx *Tx) raiseVolatileLimit() error {
	if tx.limitChecked || tx.host == nil || tx.host.CommandVersion() < LargeClusterVersion {
		return nil
	}
	tx.limitChecked = true
	n, err := tx.snapshot().counters()
	if n.GetVolatiles() > MaxVolatiles-MaxCommandOps {
		tx.Requires(LargeClusterVersion)
	}
	return err
}

// Volatile is one volatile record. Data is valid until the function that got the Tx returns, and
// must not be changed.
type Volatile struct {
	Name    string
	Data    []byte
	Changed uint64 // raft index of the last change
}

func volatileKey(name []byte) []byte { return append([]byte{spaceVolatile}, name...) }

func decodeVolatile(name string, b []byte) (Volatile, error) {
	if len(b) < 8 {
		return Volatile{}, fmt.Errorf("%w: volatile record of %d bytes", dberr.ErrDamaged, len(b))
	}
	return Volatile{Name: name, Data: b[8:len(b):len(b)], Changed: binary.BigEndian.Uint64(b)}, nil
}

// volatile reads a record; its Changed is 0 when it is absent.
func (t tree) volatile(name string) (Volatile, error) {
	b, ok, err := t.get(volatileKey([]byte(name)))
	if err != nil || !ok {
		return Volatile{}, err
	}
	return decodeVolatile(name, b)
}

// Volatile reads a volatile record. It adds no precondition. Error: ErrNotFound.
func (tx *Tx) Volatile(name string) ([]byte, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	v, err := t.volatile(name)
	if err == nil && v.Changed == 0 {
		err = ErrNotFound
	}
	return v.Data, err
}

// GuardVolatile makes the update conflict if the record changes before the commit. The record need
// not exist.
func (tx *Tx) GuardVolatile(name string) error {
	v, err := tx.snapshot().volatile(name)
	if err != nil {
		return err
	}
	return tx.guard(pb.GuardKind_GUARD_VOLATILE, 0, []byte(name), v.Changed)
}

// Volatiles yields the records whose name begins with prefix, in byte order. It adds no
// precondition.
func (tx *Tx) Volatiles(prefix string) iter.Seq2[Volatile, error] {
	return func(yield func(Volatile, error) bool) {
		var after []byte
		for {
			vs, err := tx.volatiles(prefix, after, enumPage)
			if err != nil {
				yield(Volatile{}, err)
				return
			}
			for _, v := range vs {
				if !yield(v, nil) {
					return
				}
			}
			if len(vs) < enumPage {
				return
			}
			after = []byte(vs[len(vs)-1].Name)[len(prefix):]
		}
	}
}

// volatiles reads up to n records whose name is greater than prefix and after.
func (tx *Tx) volatiles(prefix string, after []byte, n int) ([]Volatile, error) {
	t, err := tx.read()
	if err != nil {
		return nil, err
	}
	var vs []Volatile
	err = t.txn.Scan(volatileKey([]byte(prefix)), after, n, true, func(suffix, val []byte) error {
		v, verr := decodeVolatile(prefix+string(suffix), val)
		vs = append(vs, v)
		return verr
	})
	return vs, err
}

// SetVolatile writes a record, or deletes it if data is nil. It adds no precondition. Error:
// ErrTooLarge, which Update also returns if there are too many records.
func (tx *Tx) SetVolatile(name string, data []byte) error {
	if len(name) > MaxVolatileName || len(data) > MaxVolatileSize {
		return ErrTooLarge
	}
	if err := tx.raiseVolatileLimit(); err != nil {
		return err
	}
	kind := pb.OpKind_OP_SET_VOLATILE
	if data == nil {
		kind = pb.OpKind_OP_DELETE_VOLATILE
	}
	return tx.add(&pb.Op{Kind: kind, Name: []byte(name), Data: data})
}
