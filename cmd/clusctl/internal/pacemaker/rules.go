package pacemaker

import (
	"slices"
	"strconv"
	"strings"

	"clusd/internal/api/attribute"
)

// formula is a rule in the form of needsAttributes: it holds if all its conditions do.
type formula []attribute.Condition

// maxConditions limits a formula, and each of its conditions.
const maxConditions = attribute.MaxConditions

// either returns the formula that holds if a or b does, and false if it is too large.
func either(a, b formula) (formula, bool) {
	if len(a)*len(b) > maxConditions {
		return nil, false
	}
	var f formula
	for _, x := range a {
		for _, y := range b {
			joined := slices.Clone(x)
			for _, test := range y {
				joined = withItem(joined, test)
			}
			if f = append(f, joined); len(joined) > maxConditions {
				return nil, false
			}
		}
	}
	return f, true
}

// formulaOf converts a rule or an expression, or with negate its opposite. It returns false for one
// that clusd cannot evaluate.
func (c *converter) formulaOf(e *element, negate bool, depth int) (formula, bool) {
	if e = c.use(e); e.name == "expression" {
		e.settled = true
		return c.expression(e, negate)
	}
	if e.name != "rule" || depth == maxDepth || !c.spend(maxConditions*len(e.children)) {
		return nil, false
	}
	e.get("score")
	var f formula
	alternatives := oneOf(e.get("boolean-op"), "or") != negate
	if alternatives {
		f = formula{nil}
	}
	for _, child := range e.children {
		part, ok := c.formulaOf(child, negate, depth+1)
		if ok && alternatives {
			f, ok = either(f, part)
		} else {
			f = append(f, part...)
		}
		if !ok || len(f) > maxConditions {
			return nil, false
		}
	}
	return f, true
}

// operators returns the operator for an operation of Pacemaker, and its opposite.
func operators(operation string) (pair [2]attribute.Operator, ok bool) {
	pair, ok = map[string][2]attribute.Operator{
		"defined": {attribute.Defined, attribute.Undefined}, "not_defined": {attribute.Undefined, attribute.Defined},
		"eq": {attribute.Equal, attribute.NotEqual}, "ne": {attribute.NotEqual, attribute.Equal},
		"lt": {attribute.Less, attribute.GreaterOrEqual}, "lte": {attribute.LessOrEqual, attribute.Greater},
		"gt": {attribute.Greater, attribute.LessOrEqual}, "gte": {attribute.GreaterOrEqual, attribute.Less},
	}[operation]
	return pair, ok
}

func (c *converter) expression(e *element, negate bool) (formula, bool) {
	pair, ok := operators(e.peek("operation"))
	test := attribute.Test{Name: strings.ToLower(e.peek("attribute")), Operator: pair[0], Value: e.peek("value")}
	compares := strings.ContainsAny(string(test.Operator), "<>")
	if test.Operator == attribute.Defined || test.Operator == attribute.Undefined {
		test.Value = ""
	}
	_, notNumber := strconv.ParseFloat(test.Value, 64)
	switch kind := e.peek("type"); {
	case !ok, !oneOf(e.peek("value-source"), "", "literal"):
		return nil, false
	case test.Value != "" && (kind == "version" || kind == "string" && compares && notNumber == nil):
		return nil, false
	case oneOf(test.Name, attribute.NodeName, "#id", "#kind"):
		return c.fixedExpression(test, negate), true
	case negate:
		test.Operator = pair[1]
	}
	condition := attribute.Condition{test}
	if negate && compares { // a missing attribute fails a comparison and its opposite
		condition = append(condition, attribute.Test{Name: test.Name, Operator: attribute.Undefined})
	}
	parsed, err := attribute.Parse(condition.String())
	c.tested[test.Name] = true
	return formula{condition}, err == nil && slices.Equal(parsed, condition)
}

// fixedExpression converts a test of a built-in attribute to a list of nodes.
func (c *converter) fixedExpression(test attribute.Test, negate bool) formula {
	var names []string
	for _, n := range c.nodes {
		if value := map[string]string{attribute.NodeName: n.uname, "#id": n.id, "#kind": "cluster"}[test.Name]; test.Holds(value, true) != negate {
			names = append(names, n.name)
		}
	}
	if len(names) == len(c.nodes) {
		return nil
	}
	return onNodes(names)
}

// onNodes returns the formula that holds on the named nodes.
func onNodes(names []string) formula {
	var condition attribute.Condition
	for _, name := range names {
		condition = append(condition, attribute.Test{Name: attribute.NodeName, Operator: attribute.Equal, Value: name})
	}
	return formula{condition}
}

// fixed reports whether a formula depends only on the name of the node.
func (f formula) fixed() bool {
	return !slices.ContainsFunc(slices.Concat(f...), func(t attribute.Test) bool { return t.Name != attribute.NodeName })
}

// holdsOn evaluates a fixed formula.
func (f formula) holdsOn(node string) bool {
	return !slices.ContainsFunc(f, func(x attribute.Condition) bool { return !x.Holds(func(string) (string, bool) { return node, true }) })
}

// texts returns the conditions. It writes the usual "pingd" and "pingd>0 or !pingd" as "pingd>0".
func (f formula) texts() (list []string) {
	defined, implied := map[string]bool{}, map[string]bool{}
	for _, x := range f {
		if len(x) == 1 && x[0].Operator == attribute.Defined {
			defined[x[0].Name] = true
		}
	}
	for _, x := range f {
		rest := slices.DeleteFunc(slices.Clone(x), func(t attribute.Test) bool { return defined[t.Name] && t.Operator == attribute.Undefined })
		if len(rest) == 1 && strings.ContainsAny(string(rest[0].Operator), "<>") {
			implied[rest[0].Name] = true
		}
		if len(rest) == 0 { // it never holds
			rest = attribute.Condition{{Name: attribute.NodeName, Operator: attribute.Undefined}}
		}
		list = withItem(list, rest.String())
	}
	return slices.DeleteFunc(list, func(text string) bool { return implied[text] })
}
