package wsman

import (
	"slices"
	"sync"
	"time"

	"clusd/internal/winproto/cim"
)

// Limits of open enumerations. Their memory is counted in property values.
const (
	cursorTimeout     = time.Minute // between two pulls
	maxAccountCursors = 64
	maxCursors        = 1024
	maxAccountValues  = 2 << 20
	maxValues         = 6 << 20
)

// cursor is an enumeration of instances or of classes. It belongs to an account and not to a
// connection, because a client may pull over any connection.
type cursor struct {
	account       string
	namespace     string
	mode          string
	preciseArrays bool
	instances     []*cim.Instance
	columns       []string // nil for whole instances
	classes       []*cim.Class
	format        classWriter
	next          int // the index of the first item that has not been sent

	// set by cursors.keep
	id     string
	values int
	timer  *time.Timer
}

func (c *cursor) len() int { return len(c.instances) + len(c.classes) }

// write appends the next item.
func (c *cursor) write(e *encoder) {
	if c.mode == modeObjectAndEPR {
		e.raw("<wsman:Item>")
		defer e.raw("</wsman:Item>")
	}
	if c.classes != nil {
		c.writeClass(e, c.classes[c.next])
		return
	}
	inst := c.instances[c.next]
	switch {
	case c.mode == modeEPR:
	case c.columns != nil:
		e.fragment(inst, c.columns)
	default:
		e.instance(inst)
	}
	if c.mode != "" {
		e.endpoint(inst.Path(), inst.Class)
	}
}

func (c *cursor) writeClass(e *encoder, class *cim.Class) {
	if c.mode != modeEPR {
		w := c.format
		w.writer = e.writer
		w.class(class)
	}
	if c.mode != "" {
		e.raw("<wsa:EndpointReference>")
		e.referenceTo(uriSchema+allClasses, []cim.Key{{Name: selectorNamespace, Value: e.namespace}, {Name: selectorClass, Value: class.Name}}, nil)
		e.raw("</wsa:EndpointReference>")
	}
}

// countValues returns the number of values in instances, including those of embedded objects.
func countValues(instances ...*cim.Instance) (n int) {
	for _, inst := range instances {
		n += 1 + len(inst.Values)
		for _, v := range inst.Values {
			if embedded, ok := v.(*cim.Instance); ok {
				n += countValues(embedded)
			}
		}
	}
	return n
}

// cursors holds the enumerations that wait for a pull. It is safe for concurrent use.
type cursors struct {
	mu   sync.Mutex
	open []*cursor // least recently used first
}

// keep stores an enumeration under a new ID. A repeated Pull therefore gets a fault, and cannot
// skip items unnoticed. Beyond the account's limits, its oldest enumerations end, because clients
// often abandon them.
func (s *cursors) keep(c *cursor) error {
	if c.id = newID(); c.values == 0 {
		c.values = len(c.classes) + countValues(c.instances...)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	own, ownValues, values := 1, c.values, c.values
	for i := len(s.open) - 1; i >= 0; i-- {
		old := s.open[i]
		if old.account == c.account {
			if own, ownValues = own+1, ownValues+old.values; own > maxAccountCursors || ownValues > maxAccountValues {
				s.remove(i)
				continue
			}
		}
		values += old.values
	}
	if len(s.open) >= maxCursors || values > maxValues {
		return faultQuota.errorf("the open enumerations hold too much data: select fewer properties, or try again in a minute")
	}
	id, account := c.id, c.account
	c.timer = time.AfterFunc(cursorTimeout, func() { _, _ = s.take(id, account) })
	s.open = append(s.open, c)
	return nil
}

// take removes an account's enumeration and returns it.
func (s *cursors) take(id, account string) (*cursor, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.open, func(c *cursor) bool { return c.account == account && c.id == id })
	if i < 0 {
		return nil, faultContext.errorf("the enumeration has ended or expired: start it again")
	}
	return s.remove(i), nil
}

// clear ends all enumerations.
func (s *cursors) clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.open) > 0 {
		s.remove(0)
	}
}

// remove ends the enumeration at index i. The caller holds mu.
func (s *cursors) remove(i int) *cursor {
	c := s.open[i]
	c.timer.Stop()
	s.open = slices.Delete(s.open, i, i+1)
	return c
}
