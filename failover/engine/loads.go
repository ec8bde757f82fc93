package engine

import (
	"time"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// weighPause is the least time between two counts of the nodes' loads. A count visits every
// resource.
const weighPause = 250 * time.Millisecond

// weighing tells the database what the nodes run, so that the busier of two gets the only vote.
type weighing struct {
	due  <-chan time.Time // set while the last count is out of date
	core string           // ID of the core group, which any node can take over at no cost
}

// weighSoon schedules a count if exactly two nodes are up.
func (p *planner) weighSoon() {
	up := 0
	for _, l := range p.state.Live.Nodes {
		if l.Up {
			up++
		}
	}
	if up != 2 {
		p.weighing.due = nil
		p.e.db.SetLoads(p.term, nil)
	} else if p.weighing.due == nil {
		p.weighing.due = time.After(weighPause)
	}
}

// weigh counts the loads and reports them.
func (p *planner) weigh() {
	p.weighing.due = nil
	if p.weighing.core == "" {
		_ = p.e.db.Local(func(tx *registry.Tx) error { // on failure the core group counts, this time
			p.weighing.core = coreGroup(tx, p.state.Config.Groups)
			return nil
		})
	}
	p.e.db.SetLoads(p.term, loadsOf(p.state, p.weighing.core))
}

// coreGroup returns the ID of the core group, or "".
func coreGroup(tx *registry.Tx, groups map[string]*failover.GroupConfig) string {
	for id := range groups {
		key, err := tx.OpenKey(registry.Root, schema.KeyGroups+`\`+id)
		if err != nil {
			continue // it was just deleted
		}
		if kind, _ := tx.DWord(key, schema.ValGroupType, schema.GroupTypeUnknown); kind == schema.GroupTypeCore {
			return id
		}
	}
	return ""
}

// loadsOf counts the primaries, and the groups with a running resource, of each node. It leaves out
// the core group and the instances of clones, which run on every node.
func loadsOf(s *failover.State, core string) map[uint32]quorum.Load {
	loads, counted := map[uint32]quorum.Load{}, map[string]bool{core: true}
	for id, l := range s.Live.Resources {
		r := s.Config.Resources[id]
		if r == nil || l.At == nil || r.Clone != "" && !r.Role {
			continue
		}
		load := loads[l.At.Node]
		if r.Role {
			load.Primaries++
		}
		if !counted[r.Group] {
			counted[r.Group] = true
			load.Groups++
		}
		loads[l.At.Node] = load
	}
	return loads
}
