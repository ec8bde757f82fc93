package auth

import (
	"crypto/sha256"
	"sync"
	"time"
)

// maxReplay limits the number of entries in the replay cache, of 64 bytes each. Beyond it the
// oldest are evicted. That is safe because a replay still lacks the session key needed for the
// third leg of the handshake.
const maxReplay = 1 << 17

// replayCache remembers authenticators for as long as they would be accepted, RFC 4120 3.2.3. Only
// authenticators that could be decrypted are added, so clients without a ticket cannot fill it. It
// is safe for concurrent use.
type replayCache struct {
	mu    sync.Mutex
	seen  map[[16]byte]struct{} // guarded by mu
	order []replayEntry         // the same, oldest first; guarded by mu
}

type replayEntry struct {
	id    [16]byte
	until time.Time
}

// first reports whether an encrypted authenticator is new, and remembers it until the given time.
func (c *replayCache) first(authenticator []byte, now, until time.Time) bool {
	sum := sha256.Sum256(authenticator)
	id := [16]byte(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, seen := c.seen[id]; seen {
		return false
	}
	for len(c.order) > 0 && (c.order[0].until.Before(now) || len(c.order) >= maxReplay) {
		delete(c.seen, c.order[0].id)
		c.order = c.order[1:]
	}
	if c.seen == nil {
		c.seen = make(map[[16]byte]struct{})
	}
	c.seen[id] = struct{}{}
	c.order = append(c.order, replayEntry{id, until})
	return true
}
