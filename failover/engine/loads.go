package engine

import (
	"maps"
	"time"

	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
)

// weighPause is the least time between two reports of the nodes' loads.
const weighPause = 250 * time.Millisecond

// weighing tells the database what the nodes run, so that the busier of two gets the only vote.
type weighing struct {
	due  <-chan time.Time // set while the last count is out of date
	core string           // ID of the core group, which any node can take over at no cost

	tally *tally // nil until the first count
}

// note passes a step's changes to the tally.
func (w *weighing) note(s *failover.State, e failover.Event) {
	switch {
	case w.tally == nil:
	case e.Kind == failover.EventConfig && !e.Partial():
		w.tally = nil
	default:
		for id := range s.Changed.Resources {
			w.tally.recount(s, id)
		}
		if e.Config != nil {
			for id := range e.Config.Resources {
				w.tally.recount(s, id)
			}
		}
	}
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
		p.weighing.due, p.weighing.tally = nil, nil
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
	if t := p.weighing.tally; t == nil || t.core != p.weighing.core {
		p.weighing.tally = newTally(p.state, p.weighing.core)
	}
	p.e.db.SetLoads(p.term, maps.Clone(p.weighing.tally.loads))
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

// tally counts the primaries, and the groups with a running resource, of each node. It leaves out
// the core group and the instances of clones, which run on every node.
type tally struct {
	core    string
	loads   map[uint32]quorum.Load
	counted map[string]counted // by resource
	running map[placed]int     // the number of counted resources
}

// placed is a group on a node.
type placed struct {
	group string
	node  uint32
}

// counted is a running resource in a tally.
type counted struct {
	placed
	primary bool
}

func newTally(s *failover.State, core string) *tally {
	t := &tally{core: core, loads: map[uint32]quorum.Load{}, counted: map[string]counted{}, running: map[placed]int{}}
	for id := range s.Live.Resources {
		t.recount(s, id)
	}
	return t
}

// recount updates the tally for a resource, which may have been deleted.
func (t *tally) recount(s *failover.State, id string) {
	if old, had := t.counted[id]; had {
		t.add(old, -1)
		delete(t.counted, id)
	}
	r, l := s.Config.Resources[id], s.Live.Resources[id]
	if r != nil && l != nil && l.At != nil && (r.Clone == "" || r.Role) {
		t.counted[id] = counted{placed{r.Group, l.At.Node}, r.Role}
		t.add(t.counted[id], 1)
	}
}

// add counts a resource in with 1, and out with -1.
func (t *tally) add(c counted, sign int) {
	load, before := t.loads[c.node], t.running[c.placed]
	if c.primary {
		load.Primaries += sign
	}
	if c.group != t.core && min(before, before+sign) == 0 { // the first or last resource of its group
		load.Groups += sign
	}
	t.loads[c.node], t.running[c.placed] = load, before+sign
	if before+sign == 0 {
		delete(t.running, c.placed)
	}
}
