package admin

import (
	"slices"
	"strings"

	"clusd/clusdb"
	"clusd/opnums/win32"
)

// Expression is what an object depends on: on all of the sets, and of each set on any one
// ([MS-CMRP] 3.1.4.2.109). The members are names or ids; nil depends on nothing.
type Expression [][]string

// String writes an expression so that parseExpression reads it: "([a] or [b]) and ([c])".
func (e Expression) String() string {
	var b strings.Builder
	for i, set := range e {
		if i > 0 {
			b.WriteString(" and ")
		}
		b.WriteString("([" + strings.Join(set, "] or [") + "])")
	}
	return b.String()
}

// Members lists all objects of an expression.
func (e Expression) Members() []string { return slices.Concat(e...) }

func (e Expression) has(id string) bool { return contains(e.Members(), id) }

// without takes an object out; a set that has no other goes too.
func (e Expression) without(id string) Expression {
	var kept Expression
	for _, set := range e {
		if set = without(slices.Clone(set), id); len(set) > 0 {
			kept = append(kept, set)
		}
	}
	return kept
}

// token is one of "(", ")", "and", "or", or a name, which kind tells by '['.
type token struct {
	kind byte // '(' ')' '&' '|' '['
	name string
}

// splitExpression splits an expression. Blanks may stand between tokens; words are of any case, as in the examples of 4.4.
func splitExpression(s string) ([]token, error) {
	var list []token
	for s = strings.TrimLeft(s, " \t\r\n"); s != ""; s = strings.TrimLeft(s, " \t\r\n") {
		n := 1
		switch {
		case s[0] == '(' || s[0] == ')':
			list = append(list, token{kind: s[0]})
		case s[0] == '[':
			end := strings.IndexByte(s, ']')
			if end < 2 {
				return nil, win32.ErrInvalidParameter
			}
			list, n = append(list, token{'[', s[1:end]}), end+1
		case len(s) >= 3 && strings.EqualFold(s[:3], "and"):
			list, n = append(list, token{kind: '&'}), 3
		case len(s) >= 2 && strings.EqualFold(s[:2], "or"):
			list, n = append(list, token{kind: '|'}), 2
		default:
			return nil, win32.ErrInvalidParameter
		}
		s = s[n:]
	}
	return list, nil
}

// ParseExpression reads "([a] or [b]) and [c]": sets in parentheses or single objects joined by "and", or
// one set without parentheses. Nothing between the quotes depends on nothing. An error is ERROR_INVALID_PARAMETER.
func ParseExpression(s string) (Expression, error) {
	rest, err := splitExpression(s)
	if err != nil || len(rest) == 0 {
		return nil, err
	}
	var e Expression
	for {
		set, bare, after, ok := cutSet(rest)
		if !ok {
			return nil, win32.ErrInvalidParameter
		}
		e, rest = append(e, set), after
		alone := len(e) == 1 && len(rest) == 0
		if bare && len(set) > 1 && !alone {
			return nil, win32.ErrInvalidParameter
		}
		if len(rest) == 0 {
			return e, nil
		}
		if rest[0].kind != '&' {
			return nil, win32.ErrInvalidParameter
		}
		rest = rest[1:]
	}
}

// cutSet reads one set off the front; bare says that it has no parentheses.
func cutSet(list []token) (set []string, bare bool, rest []token, ok bool) {
	bare = len(list) == 0 || list[0].kind != '('
	if !bare {
		list = list[1:]
	}
	for {
		if len(list) == 0 || list[0].kind != '[' {
			return nil, bare, nil, false
		}
		set, list = append(set, list[0].name), list[1:]
		if len(list) == 0 || list[0].kind != '|' {
			break
		}
		list = list[1:]
	}
	if bare {
		return set, true, list, true
	}
	if len(list) == 0 || list[0].kind != ')' {
		return nil, false, nil, false
	}
	return set, false, list[1:], true
}

// parseConjunction reads what a group or a group set depends on: objects joined by "and". Parentheses and, since the grammar
// prints them so, braces must match but say nothing ([MS-CMRP] 3.1.4.2.157, 3.1.4.2.159).
func parseConjunction(s string) ([]string, error) {
	list, err := splitExpression(strings.NewReplacer("{", "(", "}", ")").Replace(s))
	if err != nil || len(list) == 0 {
		return nil, err
	}
	var names []string
	depth, operand := 0, true // operand: one must come next
	for _, t := range list {
		switch {
		case t.kind == '(' && operand:
			depth++
		case t.kind == '[' && operand:
			names, operand = append(names, t.name), false
		case t.kind == '&' && !operand:
			operand = true
		case t.kind == ')' && !operand && depth > 0:
			depth--
		default:
			return nil, win32.ErrInvalidParameter
		}
	}
	if depth > 0 || operand {
		return nil, win32.ErrInvalidParameter
	}
	return names, nil
}

// graph is who depends on whom among some objects.
type graph struct {
	ids   []string // all objects, in order
	needs map[string]Expression
}

// MaxDependencyDepth is how many steps a dependency may be long ([MS-CMRP] 3.1.1.1.2).
const MaxDependencyDepth = 100

func newGraph() *graph { return &graph{needs: make(map[string]Expression)} }

func (g *graph) set(id string, e Expression) {
	folded := clusdb.FoldName(id)
	if _, ok := g.needs[folded]; !ok {
		g.ids = append(g.ids, id)
	}
	g.needs[folded] = e
}

func (g *graph) providers(id string) Expression { return g.needs[clusdb.FoldName(id)] }

// dependents lists who depends on an object directly.
func (g *graph) dependents(id string) []string {
	var list []string
	for _, other := range g.ids {
		if g.providers(other).has(id) {
			list = append(list, other)
		}
	}
	return list
}

// measure gives how many steps the longest chain of providers of an object has; ok is false when a chain leads back.
func (g *graph) measure(id string, known map[string]int) (int, bool) {
	const visiting = -1
	folded := clusdb.FoldName(id)
	if d, seen := known[folded]; seen {
		return d, d != visiting
	}
	known[folded] = visiting
	most := 0
	for _, p := range g.needs[folded].Members() {
		d, ok := g.measure(p, known)
		if !ok {
			return 0, false
		}
		most = max(most, d+1)
	}
	known[folded] = most
	return most, true
}

// check says whether the graph is as it must be.
func (g *graph) check() error {
	known := make(map[string]int)
	for _, id := range g.ids {
		d, ok := g.measure(id, known)
		if !ok {
			return win32.ErrCircularDependency
		}
		if d > MaxDependencyDepth {
			return win32.ErrDependencyTreeTooComplex
		}
	}
	return nil
}

// tree lists an object with all that it is connected with, in either direction, in the order of the graph.
func (g *graph) tree(id string) []string {
	member := map[string]bool{clusdb.FoldName(id): true}
	for grown := true; grown; {
		grown = false
		for _, other := range g.ids {
			folded := clusdb.FoldName(other)
			for _, p := range g.needs[folded].Members() {
				p = clusdb.FoldName(p)
				if member[folded] != member[p] {
					member[folded], member[p], grown = true, true, true
				}
			}
		}
	}
	var list []string
	for _, other := range g.ids {
		if member[clusdb.FoldName(other)] {
			list = append(list, other)
		}
	}
	return list
}
