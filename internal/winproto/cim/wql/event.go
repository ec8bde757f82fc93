package wql

import (
	"slices"
	"strings"
	"time"

	"clusd/internal/winproto/cim"
)

// maxWithinSeconds keeps the interval of WITHIN in the range of a Duration.
const maxWithinSeconds = 1 << 32

// interval parses the seconds after WITHIN.
func (p *parser) interval() time.Duration {
	n, ok := parseNumber(p.token.text)
	if p.token.kind != number || !ok || n.Sign() <= 0 {
		p.expected("a positive number of seconds")
		return 0
	}
	p.next()
	seconds, _ := n.Float64()
	return max(1, time.Duration(min(seconds, maxWithinSeconds)*float64(time.Second)))
}

// relation compares two properties of an event. Null equals only null. Arrays and embedded objects
// have no order.
type relation struct {
	left, right []string
	op          operator
}

func (r *relation) bind(c *cim.Class) error {
	if _, err := typeOf(c, r.left); err != nil {
		return err
	}
	_, err := typeOf(c, r.right)
	return err
}

func (r *relation) holds(o Object) bool {
	right := valueOf(o, r.right)
	if isScalar(right) {
		return (&comparison{property: r.left, op: r.op, value: newConstant(cim.Text(right))}).holds(o)
	}
	if cim.Equal(valueOf(o, r.left), right) {
		return r.op&equal != 0
	}
	return r.op == less|greater
}

// MatchesEvent reports whether an event satisfies the WHERE clause.
func (p *Plan) MatchesEvent(event *cim.Instance) bool { return p.Matches(embedded{event}) }

// TargetClasses returns classes such that TargetInstance of each matching event is an instance of
// one of them. It returns false if the clause allows any class.
func (p *Plan) TargetClasses() ([]string, bool) {
	return limits(p.where, func(c condition) (string, bool) {
		if a, ok := c.(*isA); ok && isNamed(a.property, cim.TargetInstance) {
			return a.class, true
		}
		if value, ok := requiredValue(c, cim.TargetInstance+".__CLASS"); ok {
			return value.text, true
		}
		return "", false
	})
}

// CheckTargets returns an error if the clause names a property of TargetInstance or
// PreviousInstance that none of the classes has.
func (p *Plan) CheckTargets(classes []*cim.Class) error {
	for _, property := range properties(p.where) {
		if len(property) == 1 {
			continue
		}
		has := func(c *cim.Class) bool { _, err := typeOf(c, property[1:]); return err == nil }
		if !slices.ContainsFunc(classes, has) {
			return cim.Errorf(cim.InvalidQuery, "%s has no property %.100s", property[0], strings.Join(property[1:], "."))
		}
	}
	return nil
}

// properties returns the names that a condition reads.
func properties(c condition) (names [][]string) {
	switch c := c.(type) {
	case *junction:
		for _, part := range c.parts {
			names = append(names, properties(part)...)
		}
	case negation:
		return properties(c.condition)
	case *like:
		return [][]string{c.property}
	case *isA:
		return [][]string{c.property}
	case *comparison:
		return [][]string{c.property}
	case *relation:
		return [][]string{c.left, c.right}
	}
	return names
}
