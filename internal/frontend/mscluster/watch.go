package mscluster

import (
	"maps"
	"slices"
	"time"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/cim/wql"
)

// The classes of the events that a comparison of two readings yields.
const (
	creationEvent     = "__InstanceCreationEvent"
	deletionEvent     = "__InstanceDeletionEvent"
	modificationEvent = "__InstanceModificationEvent"
)

// watch is an event query that has been checked against a namespace.
type watch struct {
	plan   *wql.Plan
	within time.Duration
	tables []*table // whose instances are compared
	// kinds holds the event classes that the query asks for, by name.
	kinds map[string]eventKind
}

// eventKind is an event class, and that class reduced to the query's columns.
type eventKind struct{ class, shape *cim.Class }

// reading holds the watched instances at one time, by relative path.
type reading struct {
	instances map[string]*cim.Instance
	bytes     int64
	probed    bool // other nodes were asked
}

// parseWatch checks an event query.
func (c *call) parseWatch(query string) (*watch, error) {
	statement, err := wql.Parse(query)
	if err != nil {
		return nil, err
	}
	s, ok := statement.(*wql.Select)
	if !ok || s.IsSchema() {
		return nil, cim.Errorf(cim.InvalidQuery, "an event query must select from an event class")
	}
	class, err := c.class(s.Class)
	if err != nil {
		return nil, err
	}
	w := &watch{within: s.Within, kinds: map[string]eventKind{}}
	if w.plan, err = s.Bind(class); err != nil {
		return nil, err
	}
	for _, name := range []string{creationEvent, deletionEvent, modificationEvent} {
		if full := c.model.class(name); full.IsA(class.Name) {
			kind := eventKind{full, full}
			if w.plan.Columns != nil {
				kind.shape = full.Project(w.plan.Columns)
			}
			w.kinds[name] = kind
		}
	}
	if len(w.kinds) == 0 || w.within == 0 {
		return nil, cim.Errorf(cim.InvalidQuery, "an event query needs an event class such as %s, and WITHIN", modificationEvent)
	}
	return w, c.findTargets(w)
}

// findTargets sets the tables of a watch.
func (c *call) findTargets(w *watch) error {
	names, limited := w.plan.TargetClasses()
	if !limited {
		return cim.Errorf(cim.InvalidQuery, "an event query must name its class with TargetInstance ISA")
	}
	var classes []*cim.Class
	for _, name := range names {
		class, err := c.class(name)
		if err != nil {
			return err
		}
		classes = append(classes, class)
	}
	for _, t := range c.model.tables {
		if slices.ContainsFunc(names, t.class.IsA) {
			w.tables, classes = append(w.tables, t), append(classes, t.class)
		}
	}
	return w.plan.CheckTargets(classes)
}

// read returns the watched instances.
func (w *watch) read(c *call) (reading, error) {
	now := reading{instances: map[string]*cim.Instance{}}
	for _, t := range w.tables {
		rows, err := c.candidates(t, w.plan, cim.TargetInstance+".")
		if err != nil {
			return reading{}, err
		}
		list, err := c.instances(rows)
		if err != nil {
			return reading{}, err
		}
		for i, inst := range list {
			path := rows[i].path().String()
			now.instances[path] = inst
			now.bytes += sizeOf(path) + sizeOf(inst)
		}
	}
	now.probed = c.probed != nil
	return now, nil
}

// events returns the matching events between two readings: first the deletions, and then the
// others, each in the order of their paths.
func (w *watch) events(before, now reading) (events []*cim.Instance) {
	const epochSeconds, ticksPerSecond = 11_644_473_600, 10_000_000 // of a FILETIME
	created := uint64(time.Now().UnixNano()/100) + epochSeconds*ticksPerSecond
	add := func(name string, target, previous *cim.Instance) {
		kind, wanted := w.kinds[name]
		if !wanted {
			return
		}
		e := cim.NewInstance(kind.class)
		e.Values[kind.class.Index("TIME_CREATED")], e.Values[kind.class.Index(cim.TargetInstance)] = created, target
		if previous != nil {
			e.Values[kind.class.Index(cim.PreviousInstance)] = previous
		}
		if w.plan.MatchesEvent(e) {
			events = append(events, e.Project(kind.shape))
		}
	}
	for _, path := range slices.Sorted(maps.Keys(before.instances)) {
		if now.instances[path] == nil {
			add(deletionEvent, before.instances[path], nil)
		}
	}
	for _, path := range slices.Sorted(maps.Keys(now.instances)) {
		switch old, inst := before.instances[path], now.instances[path]; {
		case old == nil:
			add(creationEvent, inst, nil)
		case !cim.Equal(old, inst):
			add(modificationEvent, inst, old)
		}
	}
	return events
}

// sizeOf estimates the bytes of memory that a value holds.
func sizeOf(v cim.Value) int64 {
	const overhead = 24 // an interface value and a small allocation
	var parts []cim.Value
	switch v := v.(type) {
	case string:
		return overhead + int64(len(v))
	case []uint8:
		return overhead + int64(len(v))
	case *cim.Instance:
		if v != nil {
			parts = v.Values
		}
	default:
		parts, _ = cim.Elements(v)
	}
	size := int64(overhead)
	for _, part := range parts {
		size += sizeOf(part)
	}
	return size
}
