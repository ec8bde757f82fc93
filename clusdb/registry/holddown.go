package registry

import (
	"strconv"

	"clusd/clusdb/lease"
)

// FencingVersion is the first version whose nodes obey HoldDown and know power fencing.
const FencingVersion = AffinityVersion

func holdDownRecord(node uint32) string { return "held/" + strconv.FormatUint(uint64(node), 10) }

// HoldDown keeps a node from getting a new incarnation, or allows that again. The hold ends by
// itself when no node is Up, because no node could end it then. It adds no precondition.
func (tx *Tx) HoldDown(node uint32, hold bool) error {
	tx.Requires(FencingVersion)
	if !hold {
		return tx.SetVolatile(holdDownRecord(node), nil)
	}
	return tx.SetVolatile(holdDownRecord(node), []byte{1})
}

// heldDown reports whether HoldDown forbids a lease command in the state s.
func (t tree) heldDown(s *lease.State, c lease.Command) (bool, error) {
	if c.Kind != lease.CommandUp {
		return false, nil
	}
	for _, n := range s.Nodes {
		if n.Up {
			v, err := t.volatile(holdDownRecord(uint32(c.Node)))
			return v.Changed != 0, err
		}
	}
	return false, nil
}
