package even6

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/api/names"
)

// focus is the context of an expression.
type focus struct {
	*node
	position int // from 1, among the nodes that its step has selected so far
}

// condition is a compiled XPath expression. It reports whether it holds.
type condition func(focus) bool

// step selects the children, the attributes or the text of a node.
type step struct {
	name            string // or "*"
	attribute, text bool
	predicates      []condition
}

// path is a relative location path.
type path []step

// finds reports whether the path leads from n to a node for which test holds.
func (p path) finds(n *node, test func(*node) bool) bool {
	if len(p) == 0 {
		return test(n)
	}
	s := &p[0]
	candidates, seen := s.candidates(n), make([]int, len(s.predicates))
	for i := range candidates {
		if c := &candidates[i]; s.selects(c, seen) && p[1:].finds(c, test) {
			return true
		}
	}
	return false
}

func (s *step) candidates(n *node) []node {
	switch {
	case s.attribute:
		return n.attributes
	case !s.text:
		return n.children
	case n.value == nil || n.value == "":
		return nil
	}
	return []node{{value: n.value}}
}

// selects tests the next candidate. seen counts the nodes that have reached each predicate.
func (s *step) selects(n *node, seen []int) bool {
	if s.name != "*" && s.name != n.name {
		return false
	}
	for i, holds := range s.predicates {
		seen[i]++
		if !holds(focus{n, seen[i]}) {
			return false
		}
	}
	return true
}

func allHold(list []condition, at focus) bool {
	return !slices.ContainsFunc(list, func(c condition) bool { return !c(at) })
}

func anyHolds(list []condition, at focus) bool {
	return slices.ContainsFunc(list, func(c condition) bool { return c(at) })
}

// operand is a part of an expression that has a value. Exactly one of its fields is set.
type operand struct {
	path    path
	literal *literal
	compute func(focus) any // returns a bool, a float64, or nil if an argument does not fit
}

// value returns the value of an operand. That of a path is the value of its first node, or nil.
func (o *operand) value(at focus) (value any) {
	switch {
	case o.literal != nil:
		return o.literal
	case o.compute != nil:
		return o.compute(at)
	}
	o.path.finds(at.node, func(n *node) bool {
		value = n.value
		return true
	})
	return value
}

// holds converts an operand to a Boolean.
func (o *operand) holds(at focus) bool {
	if o.path != nil {
		return o.path.finds(at.node, func(*node) bool { return true })
	}
	switch v := o.value(at).(type) {
	case bool:
		return v
	case float64:
		return v != 0
	case *literal:
		return v.truth()
	}
	return false
}

// compares reports whether the operand, or any node of its path, compares with a literal.
func (o *operand) compares(at focus, operator string, right *literal) bool {
	if o.path != nil {
		return o.path.finds(at.node, func(n *node) bool { return right.compare(n.value, operator) })
	}
	return right.compare(o.value(at), operator)
}

// band reports whether two values have a common bit.
func band(a, b any) any {
	bitsOf := func(value any) uint64 {
		if l, ok := value.(*literal); ok {
			return l.integer
		}
		n, _ := unsigned(value)
		return n
	}
	return bitsOf(a)&bitsOf(b) != 0
}

// timediff returns the milliseconds from one time to another, or nil if either is no time.
func timediff(from, to any) any {
	timeOf := func(value any) (time.Time, bool) {
		if l, ok := value.(*literal); ok {
			return l.time, l.isTime
		}
		t, ok := value.(time.Time)
		return t, ok
	}
	first, okFirst := timeOf(from)
	second, okSecond := timeOf(to)
	if !okFirst || !okSecond {
		return nil
	}
	return float64(second.UnixMilli() - first.UnixMilli()) // a Duration would end after 292 years
}

// literal is a string or a number of a filter, with each type that it can have
// ([MS-EVEN6] 2.2.15.2).
type literal struct {
	text string

	isNumber, isUnsigned, isTime bool

	number  float64
	integer uint64 // of a negative integer, the two's complement
	time    time.Time
}

func newLiteral(text string) *literal {
	l := &literal{text: text}
	if t, err := time.Parse(time.RFC3339Nano, text); err == nil {
		l.time, l.isTime = t, true
		return l
	}
	digits, base := text, 10
	if hex, ok := strings.CutPrefix(strings.ToLower(text), "0x"); ok {
		digits, base = hex, 16
	}
	if n, err := strconv.ParseUint(digits, base, 64); err == nil {
		l.integer, l.isUnsigned = n, true
		l.number, l.isNumber = float64(n), true
		return l
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil { // PowerShell writes keywords with a sign
		l.integer = uint64(n)
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && strings.ContainsAny(text, "0123456789") {
		l.number, l.isNumber = n, true
	}
	return l
}

// truth converts a literal to a Boolean.
func (l *literal) truth() bool {
	if l.isNumber {
		return l.number != 0
	}
	return l.text != "" && l.text != "false"
}

// typed returns the literal as the value of a node.
func (l *literal) typed() any {
	switch {
	case l.isUnsigned:
		return l.integer
	case l.isNumber:
		return l.number
	case l.isTime:
		return l.time
	}
	return l.text
}

// unsigned returns a node's value if that is a number.
func unsigned(value any) (n uint64, ok bool) {
	switch v := value.(type) {
	case uint8:
		return uint64(v), true
	case uint16:
		return uint64(v), true
	case uint64:
		return v, true
	case bits:
		return uint64(v), true
	}
	return 0, false
}

// compare applies an operator to a node's value and the literal. The result is false if their types
// do not fit. Text has an order only as a number. It ignores case, since Get-WinEvent sends names in
// lower case.
func (l *literal) compare(value any, operator string) bool {
	if n, ok := unsigned(value); ok {
		if l.isUnsigned {
			return ordered(cmp.Compare(n, l.integer), operator)
		}
		value = float64(n)
	}
	var equal bool
	switch v := value.(type) {
	case *literal:
		return l.compare(v.typed(), operator)
	case bool:
		equal = v == l.truth()
	case float64:
		return l.isNumber && ordered(cmp.Compare(v, l.number), operator)
	case time.Time:
		return l.isTime && ordered(v.Compare(l.time), operator)
	case uuid.UUID:
		equal = strings.EqualFold(v.String(), strings.Trim(l.text, "{}"))
	case fixed:
		equal = names.Equal(string(v), l.text)
	case string:
		if operator != "=" && operator != "!=" {
			number, err := strconv.ParseFloat(v, 64)
			return err == nil && !math.IsNaN(number) && l.compare(number, operator)
		}
		equal = names.Equal(v, l.text)
	default:
		return false
	}
	return operator == "=" && equal || operator == "!=" && !equal
}

// ordered applies an operator to the result of a comparison.
func ordered(order int, operator string) bool {
	switch operator {
	case "=":
		return order == 0
	case "!=":
		return order != 0
	case "<":
		return order < 0
	case "<=":
		return order <= 0
	case ">":
		return order > 0
	}
	return order >= 0
}
