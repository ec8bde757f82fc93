package even6

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// The filters are those of [MS-EVEN6] 2.2.15. One side of a comparison must be a literal.
//
//	or       = and {"or" and}
//	and      = term {"and" term}
//	term     = operand [operator operand]
//	operand  = "(" or ")" | literal | function | path
//	function = "position()" | "band(" operand "," operand ")" | "timediff(" operand ["," operand] ")"
//	path     = step {"/" step}
//	step     = ["child::" | "attribute::" | "@"] ("*" | name | "text()") {"[" (number | or) "]"}
//
// The errors never quote a literal, because windows-report shows them.

// Limits of a query.
const (
	maxQueryBytes = 32 << 10 // also of a bookmark
	maxTokens     = 2048     // of all its filters
	maxNesting    = 32       // of brackets and parentheses
)

// tokenPattern matches a string, a number, a name or a symbol.
var tokenPattern = regexp.MustCompile(`^(?:'[^']*'|"[^"]*"|-?\.?\d[\w.]*|[\pL_][\pL\d_.-]*|[<>!]=|::|[<>=()\[\],/*@])`)

// mirrored holds the operators, each with the one that applies if the operands change sides.
var mirrored = map[string]string{"=": "=", "!=": "!=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// parser compiles the filters of one query.
type parser struct {
	now  time.Time // for timediff
	used int       // tokens of all filters so far

	tokens []string // the rest of the current filter
	depth  int
}

// filter compiles an XPath filter. The result applies to a node whose only child is the event.
func (p *parser) filter(text string) (condition, error) {
	if err := p.split(text); err != nil {
		return nil, err
	}
	c, err := p.or()
	if err == nil && len(p.tokens) > 0 {
		return nil, p.unexpected()
	}
	return c, err
}

func (p *parser) split(text string) error {
	p.tokens = nil
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		token := tokenPattern.FindString(text)
		if token == "" {
			return errors.New("an unknown symbol or an unclosed string")
		}
		p.used++
		if p.used > maxTokens {
			return fmt.Errorf("more than %d names, values and symbols", maxTokens)
		}
		p.tokens = append(p.tokens, token)
		text = text[len(token):]
	}
	return nil
}

// peek returns the next token, or "" at the end.
func (p *parser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

// accept consumes the given tokens if they come next.
func (p *parser) accept(tokens ...string) bool {
	if len(p.tokens) < len(tokens) || !slices.Equal(p.tokens[:len(tokens)], tokens) {
		return false
	}
	p.tokens = p.tokens[len(tokens):]
	return true
}

func (p *parser) expect(token string) error {
	if !p.accept(token) {
		return p.unexpected()
	}
	return nil
}

func (p *parser) unexpected() error {
	switch token := p.peek(); {
	case token == "":
		return errors.New("unexpected end")
	case isLiteral(token):
		return errors.New("unexpected value")
	default:
		return fmt.Errorf("unsupported %.40s", token)
	}
}

func isLiteral(token string) bool { return strings.IndexAny(token, `'"-.0123456789`) == 0 }

// list parses conditions that a keyword separates.
func (p *parser) list(keyword string, parse func() (condition, error)) (list []condition, err error) {
	for more := true; more; more = p.accept(keyword) {
		c, failed := parse()
		if failed != nil {
			return nil, failed
		}
		list = append(list, c)
	}
	return list, nil
}

func (p *parser) or() (condition, error) {
	list, err := p.list("or", p.and)
	return func(at focus) bool { return anyHolds(list, at) }, err
}

func (p *parser) and() (condition, error) {
	list, err := p.list("and", p.term)
	return func(at focus) bool { return allHold(list, at) }, err
}

// enter counts a level of brackets until leave is called.
func (p *parser) enter() error {
	p.depth++
	if p.depth > maxNesting {
		return fmt.Errorf("more than %d levels of brackets", maxNesting)
	}
	return nil
}

func (p *parser) leave() { p.depth-- }

// nested parses an expression and the bracket that closes it.
func (p *parser) nested(closing string) (condition, error) {
	defer p.leave()
	if err := p.enter(); err != nil {
		return nil, err
	}
	c, err := p.or()
	if err != nil {
		return nil, err
	}
	return c, p.expect(closing)
}

func (p *parser) term() (condition, error) {
	left, err := p.operand()
	operator := p.peek()
	if err != nil || mirrored[operator] == "" {
		return left.holds, err
	}
	p.accept(operator)
	right, err := p.operand()
	if err != nil {
		return nil, err
	}
	if right.literal == nil {
		left, operator, right = right, mirrored[operator], left
	}
	if right.literal == nil {
		return nil, errors.New("a comparison without a value")
	}
	return func(at focus) bool { return left.compares(at, operator, right.literal) }, nil
}

func (p *parser) operand() (o operand, err error) {
	switch {
	case p.accept("("):
		c, failed := p.nested(")")
		return operand{compute: func(at focus) any { return c(at) }}, failed
	case p.accept("position", "(", ")"):
		o.compute = func(at focus) any { return float64(at.position) }
	case p.accept("band", "("):
		return p.call(band, nil)
	case p.accept("timediff", "("):
		return p.call(timediff, &literal{isTime: true, time: p.now})
	case isLiteral(p.peek()):
		o.literal, err = p.literal()
	default:
		o.path, err = p.path()
	}
	return o, err
}

// call parses the two arguments of a function. With a fallback, the second one may be missing.
func (p *parser) call(function func(a, b any) any, fallback *literal) (operand, error) {
	defer p.leave()
	if err := p.enter(); err != nil {
		return operand{}, err
	}
	first, err := p.operand()
	second := operand{literal: fallback}
	if err == nil && (fallback == nil || p.peek() == ",") {
		if err = p.expect(","); err == nil {
			second, err = p.operand()
		}
	}
	if err != nil {
		return operand{}, err
	}
	return operand{compute: func(at focus) any { return function(first.value(at), second.value(at)) }}, p.expect(")")
}

// literal parses the next token, which must be a literal.
func (p *parser) literal() (*literal, error) {
	token := p.peek()
	p.accept(token)
	if token[0] == '\'' || token[0] == '"' {
		return newLiteral(token[1 : len(token)-1]), nil
	}
	l := newLiteral(token)
	if !l.isNumber {
		return nil, errors.New("an invalid number")
	}
	return l, nil
}

func (p *parser) path() (steps path, err error) {
	for more := true; more; more = p.accept("/") {
		s, failed := p.step()
		if failed != nil {
			return nil, failed
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// step accepts any name. One that the events lack selects nothing.
func (p *parser) step() (s step, err error) {
	s.attribute = p.accept("@") || p.accept("attribute", "::")
	if !s.attribute {
		p.accept("child", "::")
		s.text = p.accept("text", "(", ")")
	}
	s.name = "*"
	if !s.text {
		if s.name, err = p.name(); err != nil {
			return s, err
		}
	}
	for p.accept("[") {
		c, failed := p.predicate()
		if failed != nil {
			return s, failed
		}
		s.predicates = append(s.predicates, c)
	}
	return s, nil
}

// name parses the name of an element or attribute, but not that of a function or an axis.
func (p *parser) name() (string, error) {
	token := p.peek()
	isName := token != "" && !isLiteral(token) && !strings.ContainsAny(token, "<>=()[],/:@")
	isCalled := len(p.tokens) > 1 && (p.tokens[1] == "(" || p.tokens[1] == "::")
	if !isName || isCalled {
		return "", p.unexpected()
	}
	p.accept(token)
	return token, nil
}

// predicate parses what follows an opening bracket. A number stands for a position.
func (p *parser) predicate() (condition, error) {
	if n, err := strconv.Atoi(p.peek()); err == nil && p.accept(p.peek(), "]") {
		return func(at focus) bool { return at.position == n }, nil
	}
	return p.nested("]")
}
