// Package attribute holds the rules of node attributes that server and clients share: names,
// lifetimes, and the conditions by which a group needs or prefers a node.
package attribute

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// NodeName is the built-in attribute that holds the name of the node, as in Pacemaker.
const NodeName = "#uname"

// maxConditionBytes limits the text of one condition.
const maxConditionBytes = 4096

// Operator says how a Test compares an attribute.
type Operator string

// The operators. Defined and Undefined take no value.
const (
	Defined        Operator = ""
	Undefined      Operator = "!"
	Equal          Operator = "="
	NotEqual       Operator = "!="
	Less           Operator = "<"
	LessOrEqual    Operator = "<="
	Greater        Operator = ">"
	GreaterOrEqual Operator = ">="
)

const operatorCharacters = "=!<>"

// Test compares one attribute of a node.
type Test struct {
	Name     string // in lower case
	Operator Operator
	Value    string
}

// Condition holds if one of its tests does. The empty condition never holds.
type Condition []Test

// Parse reads a condition: NAME, !NAME, or NAME with an operator and a value. Alternatives are
// joined by " or ".
func Parse(text string) (Condition, error) {
	if len(text) > maxConditionBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return nil, fmt.Errorf("a condition must be one line of at most %d bytes of UTF-8", maxConditionBytes)
	}
	var c Condition
	for part := range strings.SplitSeq(text, " or ") {
		t, problem := parseTest(strings.TrimSpace(part))
		if problem != "" {
			return nil, fmt.Errorf("invalid condition %q: %s", text, problem)
		}
		c = append(c, t)
	}
	return c, nil
}

func parseTest(text string) (t Test, problem string) {
	const forms = "write NAME, !NAME, or NAME with one of = != < <= > >= and a value"
	t.Name = text
	if name, negated := strings.CutPrefix(text, "!"); negated {
		t.Name, t.Operator = name, Undefined
	} else if at := strings.IndexAny(text, operatorCharacters); at >= 0 {
		value := strings.TrimLeft(text[at:], operatorCharacters)
		t = Test{text[:at], Operator(text[at : len(text)-len(value)]), strings.TrimSpace(value)}
		known := slices.Contains([]Operator{Equal, NotEqual, Less, LessOrEqual, Greater, GreaterOrEqual}, t.Operator)
		if !known || t.Value == "" {
			return t, forms
		}
	}
	t.Name = strings.ToLower(strings.TrimSpace(t.Name))
	words := strings.Fields(strings.ToLower(t.Value))
	switch {
	case t.Name == "" || strings.ContainsAny(t.Name, operatorCharacters) || strings.ContainsFunc(t.Name, unicode.IsSpace):
		return t, forms
	case strings.HasPrefix(t.Name, "#") && t.Name != NodeName:
		return t, "the only built-in attribute is " + NodeName
	case strings.ContainsAny(t.Value, operatorCharacters) || len(words) > 1 && (slices.Contains(words, "and") || slices.Contains(words, "or")):
		return t, `join alternatives by " or ", and list conditions that must all hold separately`
	}
	return t, ""
}

// String returns the condition in the form that Parse reads.
func (c Condition) String() string {
	parts := make([]string, len(c))
	for i, t := range c {
		parts[i] = t.Name + string(t.Operator) + t.Value
		if t.Operator == Undefined {
			parts[i] = "!" + t.Name
		}
	}
	return strings.Join(parts, " or ")
}

// Holds reports whether the condition holds on a node. lookup returns the node's attributes.
func (c Condition) Holds(lookup func(name string) (value string, defined bool)) bool {
	return slices.ContainsFunc(c, func(t Test) bool { return t.Holds(lookup(t.Name)) })
}

// Holds reports whether a value passes the test. It follows a Pacemaker expression without a type:
// = and != compare text and ignore case, and a missing attribute passes only !NAME and !=.
func (t Test) Holds(value string, defined bool) bool {
	if !defined {
		return t.Operator == Undefined || t.Operator == NotEqual
	}
	switch t.Operator {
	case Defined:
		return true
	case Equal:
		return compareText(value, t.Value) == 0
	case NotEqual:
		return compareText(value, t.Value) != 0
	case Less:
		return compare(value, t.Value) < 0
	case LessOrEqual:
		return compare(value, t.Value) <= 0
	case Greater:
		return compare(value, t.Value) > 0
	case GreaterOrEqual:
		return compare(value, t.Value) >= 0
	case Undefined:
	}
	return false
}

// Pacemaker ignores text after a number, so "10G" is 10.
var (
	leadingInteger = regexp.MustCompile(`^[+-]?[0-9]+`)
	leadingNumber  = regexp.MustCompile(`^[+-]?([0-9]+\.?[0-9]*|\.[0-9]+)([eE][+-]?[0-9]+)?`)
)

// compare orders two values as numbers if both start with one, and as text otherwise. They are
// integers unless one has a decimal point.
func compare(a, b string) int {
	if strings.Contains(a, ".") || strings.Contains(b, ".") {
		x, errA := strconv.ParseFloat(leadingNumber.FindString(strings.TrimSpace(a)), 64)
		y, errB := strconv.ParseFloat(leadingNumber.FindString(strings.TrimSpace(b)), 64)
		if errA == nil && errB == nil {
			return cmp.Compare(x, y)
		}
		return compareText(a, b)
	}
	x, errA := strconv.ParseInt(leadingInteger.FindString(strings.TrimSpace(a)), 10, 64)
	y, errB := strconv.ParseInt(leadingInteger.FindString(strings.TrimSpace(b)), 10, 64)
	if errA == nil && errB == nil {
		return cmp.Compare(x, y)
	}
	return compareText(a, b)
}

func compareText(a, b string) int { return strings.Compare(strings.ToLower(a), strings.ToLower(b)) }
