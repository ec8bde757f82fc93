package lease

import "time"

// The leader asks a follower that delays writes to stay dormant. That node then pays for its lag
// itself: each of its reads costs a round. No promise depends on which nodes are asked.
const (
	slowAfter   = 100 * time.Millisecond // lag behind the quickest follower
	slowFactor  = 30                     // a node counts as slow for this many times its lag ...
	maxSlowTime = time.Minute            // ... up to this
	maxSlow     = 2                      // more slow nodes mean overload, which their rounds would increase

	maxBacklog = 4096 // entries by which writes may run ahead of a live dormant node
)

// lag measures how long one node takes to apply what the others have.
type lag struct {
	index     uint64  // that the node lacks; 0: none
	since     Instant // when the others had it
	slowUntil Instant
}

// measureLags updates the lag of each serving node.
func (l *Leader) measureLags() {
	var first, second uint64 // the highest applied indexes, one of which is usually the leader's
	for _, p := range l.serving {
		first, second = max(first, p.applied), max(second, min(first, p.applied))
	}
	if len(l.serving) <= 2 {
		second = first
	}
	for _, p := range l.serving {
		g := &p.lag
		if d := time.Duration(l.now - g.since); g.index != 0 && d > slowAfter {
			g.slowUntil = max(g.slowUntil, l.now.Add(min(slowFactor*d, maxSlowTime)))
		}
		if p.applied >= g.index {
			g.index = 0
		}
		if g.index == 0 && p.applied != 0 && p.applied < second {
			g.index, g.since = second, l.now
		}
	}
}

// isSlow reports whether a node is asked to stay dormant.
func (l *Leader) isSlow(p *peer) bool {
	if l.single || l.now >= p.lag.slowUntil {
		return false
	}
	slower := 0
	for _, q := range l.serving {
		if q != p && q.lag.slowUntil >= p.lag.slowUntil {
			slower++
		}
	}
	return slower < maxSlow
}
