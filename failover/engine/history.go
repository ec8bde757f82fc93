package engine

import (
	"cmp"
	"sort"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
	"clusd/failover/query"
)

// Entry is one decision or observation in the history.
type Entry struct {
	Time   time.Time       `json:"time"` // wall clock of the node that planned
	At     time.Duration   `json:"at"`   // cluster time
	Action failover.Action `json:"action"`

	// The names that the action's objects had at that time. They outlast the objects.
	GroupName    string            `json:"groupName,omitempty"`
	ResourceName string            `json:"resourceName,omitempty"`
	NodeNames    map[uint32]string `json:"nodeNames,omitempty"`

	// Observer is the node that has recorded the loss of a node, or the end of a queued move. It is
	// NodeNone in other entries, and may be in those of earlier releases.
	Observer uint32 `json:"observer,omitempty"`

	Observed *Observation `json:"observed,omitempty"` // nil for a decision
}

// newEntry returns the history entry for an action that the node planner has decided.
func newEntry(c *failover.Config, planner uint32, wall time.Time, now time.Duration, a failover.Action) Entry {
	e := Entry{
		Time: wall, At: now, Action: a,
		GroupName: groupName(c, a.Group), ResourceName: resourceName(c, a.Resource), NodeNames: map[uint32]string{},
	}
	nodes := []uint32{a.Node, a.Place.Node}
	if a.Move != nil {
		nodes = append(nodes, a.Move.From, a.Move.To)
	}
	if a.Failure != nil {
		nodes = append(nodes, a.Failure.Node)
	}
	if a.Event == failover.NodeLost || a.CancelsQueuedMove() {
		e.Observer = planner
		nodes = append(nodes, planner)
	}
	for _, id := range nodes {
		if n := c.Nodes[id]; n != nil {
			e.NodeNames[id] = n.Name
		}
	}
	if a.Event != "" { // the node may have been evicted
		e.NodeNames[a.Node] = a.Name
	}
	return e
}

// history returns the latest entries of the decision ring, newest first.
func history(tx *registry.Tx, q query.Question) ([]Entry, error) {
	limit := q.Limit
	if limit <= 0 {
		limit = 100
	}
	var list []Entry
	err := eachDecision(tx, func(h *Entry) bool {
		if (q.Group == "" || h.Action.Group == q.Group) && (q.Node == failover.NodeNone || h.Action.Node == q.Node) {
			list = append(list, *h)
		}
		return len(list) < limit
	})
	return list, err
}

// Down returns since when and why a node is down. It returns nil if the planner knows the node to
// be up, or if a planner of an older version recorded its loss.
func Down(tx *registry.Tx, node uint32) (*query.Down, error) {
	l, err := peek[failover.NodeLive](tx, nodeRecord(node))
	switch {
	case err != nil:
		return nil, err
	case l == nil:
		return &query.Down{Cause: "it has not come up since it was added or the cluster started"}, nil
	case l.Up || l.DownCause == "":
		return nil, nil
	}
	p, err := peek[plan](tx, planRecord)
	clock := &wallClock{tx: tx, entries: cmp.Or(p, &plan{}).History}
	d := &query.Down{Since: clock.at(l.DownSince), Cause: l.DownCause}
	return d, cmp.Or(err, clock.err)
}

// down is Down, and adds a wrong clock that keeps the node from returning.
func (e *Engine) down(tx *registry.Tx, node uint32) (*query.Down, error) {
	d, err := Down(tx, node)
	if offset := e.db.ClockOffset(node); d != nil && offset != "" {
		d.Cause += "; its clock is now " + offset + ": correct it"
	}
	return d, err
}

// wallClock converts cluster times to wall times. Cluster time stands still without a leader, so a
// time is measured from the last history entry before it, or else from the oldest entry.
type wallClock struct {
	tx      *registry.Tx
	entries uint64 // plan.History
	known   map[time.Duration]time.Time
	err     error // the first failure to read an entry
}

// at returns the wall time of a cluster time. It returns the zero time for 0 and after an error.
func (c *wallClock) at(t time.Duration) time.Time {
	if wall, ok := c.known[t]; ok || t == 0 {
		return wall
	}
	var before, after *Entry
	sort.Search(int(min(c.entries, historySlots)), func(age int) bool {
		h, err := peek[Entry](c.tx, historyRecord(c.entries-1-uint64(age)))
		switch {
		case err != nil || h == nil:
			c.err = cmp.Or(c.err, err)
		case h.At <= t:
			before = h
		default:
			after = h
			return false
		}
		return true
	})
	near := cmp.Or(before, after)
	if near == nil || c.err != nil {
		return time.Time{}
	}
	if c.known == nil {
		c.known = make(map[time.Duration]time.Time)
	}
	c.known[t] = near.Time.Add(t - near.At)
	return c.known[t]
}
