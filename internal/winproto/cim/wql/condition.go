package wql

import (
	"math/big"
	"slices"
	"strconv"
	"strings"

	"clusd/internal/winproto/cim"
)

// condition is a WHERE clause or a part of one.
type condition interface {
	// bind checks the condition against a class.
	bind(c *cim.Class) error
	holds(o Object) bool
}

// junction is AND if all is set, and otherwise OR.
type junction struct {
	all   bool
	parts []condition
}

func (j *junction) bind(c *cim.Class) error {
	for _, part := range j.parts {
		if err := part.bind(c); err != nil {
			return err
		}
	}
	return nil
}

func (j *junction) holds(o Object) bool {
	for _, part := range j.parts {
		if part.holds(o) != j.all {
			return !j.all
		}
	}
	return j.all
}

type negation struct{ condition }

func (n negation) holds(o Object) bool { return !n.condition.holds(o) }

type like struct {
	property []string
	pattern  pattern
}

func (l *like) bind(c *cim.Class) error {
	t, err := typeOf(c, l.property)
	if err == nil && (t.IsArray() || t == cim.Object) {
		err = cim.Errorf(cim.InvalidQuery, "LIKE does not apply to %s, which has the type %s", l.property[0], t)
	}
	return err
}

func (l *like) holds(o Object) bool {
	v := valueOf(o, l.property)
	return isScalar(v) && l.pattern.matches(cim.Text(v))
}

type isA struct {
	property []string
	class    string
}

func (a *isA) isThis() bool {
	return len(a.property) == 1 && strings.EqualFold(a.property[0], "__THIS")
}

func (a *isA) bind(c *cim.Class) error {
	if a.isThis() {
		return nil
	}
	t, err := typeOf(c, a.property)
	if err == nil && t != cim.Object && t != unknownType {
		err = cim.Errorf(cim.InvalidQuery, "ISA does not apply to %s, which has the type %s", a.property[0], t)
	}
	return err
}

func (a *isA) holds(o Object) bool {
	if a.isThis() {
		return o.Class().IsA(a.class)
	}
	inst, _ := valueOf(o, a.property).(*cim.Instance)
	return inst != nil && inst.Class.IsA(a.class)
}

// operator is the set of outcomes for which a comparison holds.
type operator uint8

const (
	less operator = 1 << iota
	equal
	greater
)

// mirrored returns the operator for swapped operands.
func (op operator) mirrored() operator { return op&equal | op&less<<2 | op&greater>>2 }

// constant is a literal, in each form that a property's type may call for.
type constant struct {
	text, folded string
	number       *big.Float // nil if it is none; TRUE is 1 and FALSE is 0
}

func newConstant(s string) *constant {
	c := &constant{text: s, folded: fold(s)}
	switch c.folded {
	case "true":
		s = "1"
	case "false":
		s = "0"
	}
	c.number, _ = parseNumber(s)
	return c
}

// parseNumber parses an integer in decimal or hexadecimal exactly, and a fraction as a float64.
func parseNumber(s string) (*big.Float, bool) {
	digits, base := s, 10
	if hex, ok := strings.CutPrefix(strings.ToLower(s), "0x"); ok {
		digits, base = hex, 16
	}
	if n, err := strconv.ParseUint(digits, base, 64); err == nil {
		return new(big.Float).SetUint64(n), true
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		return new(big.Float).SetInt64(n), true
	}
	if f, err := strconv.ParseFloat(s, 64); err == nil && !strings.ContainsAny(s, "nN") { // not NaN or Inf
		return big.NewFloat(f), true
	}
	return nil, false
}

// comparison compares a property with a constant. Null equals only NULL, and has no order.
type comparison struct {
	property []string
	op       operator
	value    *constant // nil for NULL
	kind     cim.Type  // set by bind
}

func (c *comparison) bind(class *cim.Class) (err error) {
	if c.kind, err = typeOf(class, c.property); err != nil || c.value == nil {
		return err
	}
	valid := true
	switch c.kind { //nolint:exhaustive // the default covers numbers, booleans and arrays
	case cim.String, unknownType:
	case cim.Reference:
		c.value = newConstant(relativePath(c.value.text))
	case cim.DateTime:
		_, err = cim.ParseDateTime(c.value.text)
		valid = err == nil
	default:
		valid = c.value.number != nil && !c.kind.IsArray() && c.kind != cim.Object
	}
	if !valid {
		return cim.Errorf(cim.InvalidQuery, "%s has the type %s, and cannot be compared with this value", c.property[0], c.kind)
	}
	return nil
}

// relativePath returns an object path as references hold it. It returns other text unchanged.
func relativePath(s string) string {
	p, err := cim.ParsePath(s)
	if err != nil {
		return s
	}
	p.Server, p.Namespace = "", ""
	slices.SortFunc(p.Keys, func(a, b cim.Key) int { return strings.Compare(fold(a.Name), fold(b.Name)) })
	return p.String()
}

func (c *comparison) holds(o Object) bool {
	v := valueOf(o, c.property)
	if v == nil && c.value == nil {
		return c.op&equal != 0
	}
	order, ok := c.order(v)
	if !ok {
		return c.op == less|greater
	}
	return c.op&(less<<(order+1)) != 0
}

// order returns -1, 0 or 1 as v is less than, equal to or greater than the constant. It returns
// false if they cannot be compared.
func (c *comparison) order(v cim.Value) (int, bool) {
	if c.value == nil || !isScalar(v) {
		return 0, false
	}
	s, isString := v.(string)
	if !isString {
		if n := newConstant(cim.Text(v)).number; n != nil && c.value.number != nil {
			return n.Cmp(c.value.number), true
		}
		return 0, false
	}
	if c.kind == cim.DateTime {
		want, _ := cim.ParseDateTime(c.value.text) // bind has checked it
		have, err := cim.ParseDateTime(s)
		return have.Compare(want), err == nil
	}
	return strings.Compare(fold(s), c.value.folded), true
}

func isScalar(v cim.Value) bool {
	_, isArray := cim.Elements(v)
	_, isObject := v.(*cim.Instance)
	return v != nil && !isArray && !isObject
}
