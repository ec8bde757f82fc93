package detect

import (
	"slices"
	"time"
)

// Keys holds the gossip keys as stored in the cluster database. A rotation proceeds in steps, so
// that every node can always decrypt every packet: all nodes learn the new key, then all encrypt
// with it, and then the old key is dropped.
//
//	stable: one key ---> announced: old, new ---> switched: new, old ---> stable
//
// A step starts when all Up nodes have reported the Version of the previous step.
type Keys struct {
	Version uint64
	Step    KeyStep
	Keys    [][]byte      // the first key encrypts
	Since   time.Duration // cluster time of the last change
	Nodes   []uint32      // nodes that may know the keys
	Wanted  bool          // a rotation was requested
}

// KeyStep is the stage of a key rotation.
type KeyStep uint8

// The stages of a key rotation.
const (
	KeyStable KeyStep = iota
	KeyAnnounced
	KeySwitched
)

// KeyLife is how long a key is used. memberlist uses random 12-byte nonces, which are safe for 2^32
// packets across the cluster. At the default rate, 64 nodes send that many in half a year.
const KeyLife = 7 * 24 * time.Hour

// Next advances the rotation by one step if a step is due. nodes lists the cluster members, known
// lists the key versions that the Up nodes have, and fresh is an unused key. A rotation starts on
// request, after KeyLife, or when a node has left the cluster.
func (k Keys) Next(now time.Duration, nodes []uint32, known []uint64, fresh []byte) (next Keys, changed bool) {
	all := !slices.ContainsFunc(known, func(v uint64) bool { return v != k.Version })
	next = k
	switch {
	case len(k.Keys) == 0:
		next.Keys, next.Step = [][]byte{fresh}, KeyStable
		next.Since, next.Nodes, next.Wanted = now, slices.Clone(nodes), false
	case k.Step == KeyAnnounced && all:
		next.Keys, next.Step = [][]byte{k.Keys[1], k.Keys[0]}, KeySwitched
	case k.Step == KeySwitched && all:
		next.Keys, next.Step = k.Keys[:1], KeyStable
	case k.Step != KeyStable:
		return k, false
	case k.Wanted || now-k.Since > KeyLife || slices.ContainsFunc(k.Nodes, func(n uint32) bool { return !slices.Contains(nodes, n) }):
		next.Keys, next.Step = [][]byte{k.Keys[0], fresh}, KeyAnnounced
		next.Since, next.Nodes, next.Wanted = now, slices.Clone(nodes), false
	case !slices.Equal(k.Nodes, nodes): // nodes were added
		next.Nodes = slices.Clone(nodes)
		return next, true
	default:
		return k, false
	}
	next.Version++
	return next, true
}
