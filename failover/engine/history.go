package engine

import (
	"sort"
	"time"

	"clusd/clusdb/registry"
	"clusd/failover"
)

// Entry is one decision in the history.
type Entry struct {
	Time   time.Time       `json:"time"` // wall clock of the node that planned
	At     time.Duration   `json:"at"`   // cluster time
	Action failover.Action `json:"action"`

	// The names that the action's objects had at that time. They outlast the objects.
	GroupName    string            `json:"groupName,omitempty"`
	ResourceName string            `json:"resourceName,omitempty"`
	NodeNames    map[uint32]string `json:"nodeNames,omitempty"`
}

// newEntry returns the history entry for an action.
func newEntry(c *failover.Config, wall time.Time, now time.Duration, a failover.Action) Entry {
	e := Entry{
		Time: wall, At: now, Action: a,
		GroupName: groupName(c, a.Group), ResourceName: resourceName(c, a.Resource), NodeNames: map[uint32]string{},
	}
	nodes := []uint32{a.Node, a.Place.Node}
	if a.Move != nil {
		nodes = append(nodes, a.Move.From, a.Move.To)
	}
	for _, id := range nodes {
		if n := c.Nodes[id]; n != nil {
			e.NodeNames[id] = n.Name
		}
	}
	return e
}

// history returns the latest entries of the decision ring, newest first.
func history(tx *registry.Tx, group string, limit int) ([]Entry, error) {
	if limit <= 0 {
		limit = 100
	}
	p, err := peek[plan](tx, planRecord)
	if err != nil || p == nil {
		return nil, err
	}
	var list []Entry
	for n := p.History; n > 0 && p.History-n < historySlots && len(list) < limit; n-- {
		h, err := peek[Entry](tx, historyRecord(n-1))
		if err != nil {
			return nil, err
		}
		if h != nil && (group == "" || h.Action.Group == group) {
			list = append(list, *h)
		}
	}
	return list, nil
}

// wallTimes converts cluster times to wall times. Cluster time stands still without a leader, so
// each time is measured from the last history entry before it, or else from the oldest one. Zero
// means "not set" and is left out.
func wallTimes(tx *registry.Tx, p *plan, times []time.Duration) (map[time.Duration]time.Time, error) {
	walls := map[time.Duration]time.Time{}
	var failed error
	for _, at := range times {
		if _, done := walls[at]; done || at == 0 {
			continue
		}
		var before, after *Entry
		sort.Search(int(min(p.History, historySlots)), func(age int) bool {
			h, err := peek[Entry](tx, historyRecord(p.History-1-uint64(age)))
			switch {
			case err != nil || h == nil:
				failed = err
			case h.At <= at:
				before = h
			default:
				after = h
				return false
			}
			return true
		})
		if failed != nil {
			return nil, failed
		}
		if before == nil {
			before = after
		}
		if before != nil {
			walls[at] = before.Time.Add(at - before.At)
		}
	}
	return walls, nil
}
