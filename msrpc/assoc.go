package msrpc

import (
	"crypto/rand"
	"encoding/binary"
	"sync"

	"github.com/rs/zerolog"

	"clusd/msrpc/ndr"
)

// Assoc is an association group ([MS-RPCE] 3.3.1.1.1): the connections of one client that share
// context handles. It is safe for concurrent use. The zero value is a group without connections
// and without limits, for tests.
type Assoc struct {
	id         uint32
	peer       *peer // the only address that may join ([MS-RPCE] 3.3.1.5.7); also charged for the handles
	maxHandles int
	log        zerolog.Logger

	conns int // guarded by assocs.mu

	mu      sync.Mutex // protects the following
	handles map[ndr.Handle]ctxHandle
	account *peer // the account that is also charged for the handles; nil before any logon
	ended   bool
}

// owner returns the quota holder that is charged for the handles in addition to the address. The
// caller holds mu.
func (a *Assoc) owner() *peer {
	if a.account != nil {
		return a.account
	}
	return a.peer.unauthed
}

// own charges the group's handles to account and returns true. It returns false if the group
// already has an account.
func (a *Assoc) own(account *peer) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.account != nil {
		return false
	}
	a.account = account
	account.handles.used.Add(int64(len(a.handles)))
	a.peer.unauthed.handles.release(int64(len(a.handles)))
	return true
}

// assocs is a server's table of association groups.
type assocs struct {
	maxHandles int
	handles    budget
	log        zerolog.Logger

	mu   sync.Mutex // protects the following and Assoc.conns
	byID map[uint32]*Assoc
}

// join adds a connection to the group with the given id, or to a new group if id is 0. It returns
// nil if the group does not exist or belongs to another address.
func (t *assocs) join(id uint32, from *peer) *Assoc {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id != 0 {
		a := t.byID[id]
		if a == nil || a.peer != from {
			return nil
		}
		a.conns++
		return a
	}
	a := &Assoc{peer: from, maxHandles: t.maxHandles, log: t.log, conns: 1}
	for a.id == 0 || t.byID[a.id] != nil {
		var b [4]byte
		rand.Read(b[:])
		a.id = binary.LittleEndian.Uint32(b[:])
	}
	t.byID[a.id] = a
	return a
}

// leave removes a connection from its group. All calls of the connection must have ended. If it was
// the last connection, leave runs the group down and returns the account that was charged for its
// handles, if any.
func (t *assocs) leave(a *Assoc) *peer {
	t.mu.Lock()
	a.conns--
	last := a.conns == 0
	if last {
		delete(t.byID, a.id)
	}
	t.mu.Unlock()
	if !last {
		return nil
	}
	a.Close()
	return a.account // safe without mu: the group has no connections left
}
