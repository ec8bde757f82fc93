// Package wql parses and evaluates queries in the WMI Query Language ([MS-WMI] 2.2.1): SELECT,
// ASSOCIATORS OF and REFERENCES OF. Keywords, names and comparisons of strings ignore case.
//
// Errors have the status cim.InvalidQuery, or cim.NotSupported for a clause that clusd lacks.
package wql

import (
	"strings"
	"time"

	"clusd/internal/winproto/cim"
)

// Limits of a query.
const (
	MaxBytes     = 32 << 10
	maxDepth     = 64  // of parentheses and NOT, and of the parts of a dotted name
	maxLikeChars = 512 // of one pattern
)

// Statement is a *Select or an *Association.
type Statement interface{ statement() }

// Select is a SELECT statement. [Select.Bind] checks it against its class.
type Select struct {
	Class   string
	Within  time.Duration // the polling interval of an event query, or 0
	columns []string      // nil for *
	where   condition     // nil if there is none
}

// Association is an ASSOCIATORS OF or REFERENCES OF statement.
type Association struct {
	References bool
	Path       cim.Path
	Filter     cim.AssociationFilter
}

func (*Select) statement()      {}
func (*Association) statement() {}

// Parse parses a query.
func Parse(query string) (Statement, error) {
	if len(query) > MaxBytes {
		return nil, cim.Errorf(cim.InvalidQuery, "the query is longer than %d bytes", MaxBytes)
	}
	p := &parser{scanner: scanner{text: query, rest: strings.TrimRight(query, "\x00")}}
	p.next()
	var s Statement
	switch {
	case p.accept("SELECT"):
		s = p.selection()
	case p.accept("ASSOCIATORS"):
		s = p.association(false)
	case p.accept("REFERENCES"):
		s = p.association(true)
	default:
		p.expected("SELECT, ASSOCIATORS OF or REFERENCES OF")
	}
	if p.token.kind != end {
		p.expected("the end of the query")
	}
	if p.err != nil {
		return nil, p.err
	}
	return s, nil
}

// parser is a recursive descent parser. After an error the scanner reports only the end of the
// query, so no method needs to return one.
type parser struct {
	scanner
	depth  int
	events bool // the query has WITHIN
}

func (p *parser) is(word string) bool {
	return (p.token.kind == name || p.token.kind == symbol) && strings.EqualFold(p.token.text, word)
}

func (p *parser) accept(word string) bool {
	found := p.is(word)
	if found {
		p.next()
	}
	return found
}

func (p *parser) require(word string) {
	if !p.accept(word) {
		p.expected(word)
	}
}

// take returns the text of the next token, which must be of the given kind.
func (p *parser) take(k kind, what string) string {
	t := p.token
	if t.kind != k {
		p.expected(what)
	}
	p.next()
	return t.text
}

func (p *parser) unsupported(what string) {
	p.fail(cim.Errorf(cim.NotSupported, "clusd does not support %s", what))
}

func (p *parser) selection() *Select {
	s := new(Select)
	all := false
	for more := true; more; more = p.accept(",") {
		if p.accept("*") {
			all = true
		} else {
			s.columns = append(s.columns, p.property()[0]) // a dotted name selects the whole object
		}
	}
	if all {
		s.columns = nil
	}
	p.require("FROM")
	s.Class = p.take(name, "a class name")
	if p.events = p.accept("WITHIN"); p.events {
		s.Within = p.interval()
	}
	if p.accept("WHERE") {
		s.where = p.junction("OR")
	}
	if p.is("GROUP") {
		p.unsupported("GROUP")
	}
	return s
}

func (p *parser) property() []string {
	var parts []string
	for more := true; more; more = p.accept(".") {
		if len(parts) == maxDepth {
			p.expected("a shorter name")
		}
		parts = append(parts, p.take(name, "a property name"))
	}
	return parts
}

// junction parses conditions that are joined by the keyword OR or AND.
func (p *parser) junction(keyword string) condition {
	j := &junction{all: keyword == "AND"}
	for more := true; more; more = p.accept(keyword) {
		if j.all {
			j.parts = append(j.parts, p.factor())
		} else {
			j.parts = append(j.parts, p.junction("AND"))
		}
	}
	if len(j.parts) == 1 {
		return j.parts[0]
	}
	return j
}

func (p *parser) factor() condition {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxDepth {
		p.fail(cim.Errorf(cim.InvalidQuery, "the query is nested more than %d levels deep", maxDepth))
	}
	switch {
	case p.accept("NOT"):
		return negation{p.factor()}
	case p.accept("("):
		c := p.junction("OR")
		p.require(")")
		return c
	case p.token.kind == text || p.token.kind == number || p.isNamedConstant():
		value := p.constant()
		op := p.operator().mirrored()
		return &comparison{property: p.property(), op: op, value: value}
	}
	return p.predicate(p.property())
}

// predicate parses what follows the name of a property.
func (p *parser) predicate(property []string) condition {
	var c condition
	negated := p.accept("NOT")
	switch {
	case p.accept("LIKE"):
		pattern, err := compileLike(p.take(text, "a pattern in quotes"))
		if err != nil {
			p.fail(err)
		}
		c = &like{property, pattern}
	case p.accept("ISA"):
		c = &isA{property, p.className()}
	case negated:
		p.expected("LIKE or ISA")
	case p.accept("IS"):
		negated = p.accept("NOT")
		p.require("NULL")
		c = &comparison{property: property, op: equal}
	default:
		op := p.operator()
		if p.events && p.token.kind == name && !p.isNamedConstant() {
			return &relation{left: property, op: op, right: p.property()}
		}
		c = &comparison{property: property, op: op, value: p.constant()}
	}
	if negated {
		return negation{c}
	}
	return c
}

// className parses a name with or without quotes.
func (p *parser) className() string {
	if p.token.kind == text {
		return p.take(text, "")
	}
	return p.take(name, "a name")
}

var operators = map[string]operator{
	"=": equal, "<>": less | greater, "!=": less | greater,
	"<": less, "<=": less | equal, ">": greater, ">=": greater | equal,
}

func (p *parser) operator() operator {
	op, ok := operators[p.token.text]
	if !ok || p.token.kind != symbol {
		p.expected("a comparison")
	}
	p.next()
	return op
}

func (p *parser) isNamedConstant() bool { return p.is("TRUE") || p.is("FALSE") || p.is("NULL") }

// constant returns nil for NULL.
func (p *parser) constant() *constant {
	t := p.token
	switch {
	case p.accept("NULL"):
		return nil
	case p.accept("TRUE"), p.accept("FALSE"):
	case t.kind == text, t.kind == number:
		p.next()
	default:
		p.expected("a string, a number, TRUE, FALSE or NULL")
	}
	return newConstant(t.text)
}

func (p *parser) association(references bool) *Association {
	a := &Association{References: references}
	p.require("OF")
	var err error
	if a.Path, err = cim.ParsePath(p.take(braced, "an object path in braces")); err != nil {
		p.fail(err)
	}
	if !p.accept("WHERE") {
		return a
	}
	options := map[string]*string{"resultclass": &a.Filter.AssocClass, "role": &a.Filter.Role}
	if !references {
		options["resultclass"], options["resultrole"] = &a.Filter.ResultClass, &a.Filter.ResultRole
		options["assocclass"] = &a.Filter.AssocClass
	}
	for more := true; more; more = p.token.kind != end {
		switch option := strings.ToLower(p.token.text); {
		case p.accept("KeysOnly"): // whole instances have the keys too
		case p.is("ClassDefsOnly"), p.is("SchemaOnly"), p.is("RequiredQualifier"), p.is("RequiredAssocQualifier"):
			p.unsupported(p.token.text)
		case p.token.kind == name && options[option] != nil:
			p.next()
			p.require("=")
			*options[option] = p.className()
		default:
			p.expected("an option such as ResultClass")
		}
	}
	return a
}
