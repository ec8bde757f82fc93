package client

import (
	"regexp"
	"strings"

	"clusd/internal/api/names"
	"clusd/opnums/wire"
)

// Sets parses a dependency expression such as "[A] and ([B] or [C])". A resource needs one provider
// from each returned set. known lists the names of existing resources.
func Sets(expression string, known []string) (sets [][]string) {
	folded := map[string]string{}
	for _, n := range known {
		folded[names.Fold(n)] = n
	}
	sets, _ = ParseDependencies(expression, folded)
	return sets
}

// The grammar of [MS-CMRP] 3.1.4.2.109, without white space and with # for each name.
var expressionShape = regexp.MustCompile(`^(|#(or#)+|(#|\(#(or#)*\))(and(#|\(#(or#)*\)))*)$`)

// ParseDependencies is like Sets, but also reports whether the syntax is valid. known maps the
// lower-case names and IDs of resources to the text to return for them. A letter that the cluster
// keeps apart from its lower case, such as "İ", stays as it is in a key.
func ParseDependencies(expression string, known map[string]string) (sets [][]string, valid bool) {
	var shape strings.Builder
	for {
		before, name, after, found := cutName(expression, known)
		if !found {
			shape.WriteString(strings.ReplaceAll(expression, "#", "?"))
			return sets, expressionShape.MatchString(strings.ToLower(strings.Join(strings.Fields(shape.String()), "")))
		}
		shape.WriteString(strings.ReplaceAll(before, "#", "?") + "#")
		if sets == nil || strings.Contains(strings.ToLower(before), "and") {
			sets = append(sets, nil)
		}
		last := len(sets) - 1
		sets[last] = append(sets[last], name)
		expression = after
	}
}

// cutName splits an expression around its first bracketed name, and translates the name through
// known, whose keys are lower case. Names may contain brackets, so the name ends at the last "]"
// that yields a known name, or else at the first "]".
func cutName(expression string, known map[string]string) (before, name, after string, found bool) {
	before, rest, _ := strings.Cut(expression, "[")
	name, after, found = strings.Cut(rest, "]")
	const maxBrackets = 16 // in one name; the limit keeps the search linear
	for end, n := len(name), 0; found && n < maxBrackets; n++ {
		if to, ok := known[names.Fold(rest[:end])]; ok {
			name, after = to, rest[end+1:]
		}
		next := strings.IndexByte(rest[end+1:], ']')
		if next < 0 {
			break
		}
		end += 1 + next
	}
	return before, name, after, found
}

// term returns "[ID]" for an object. Expressions use IDs because a name may contain brackets.
func (c *Client) term(class *Class, name string) (term string, err error) {
	err = c.With(class, name, func(o *Object) error {
		id, failed := o.ID()
		term = "[" + id + "]"
		return failed
	})
	return term, err
}

// DependencyIDs returns the resource's dependency expression as the server has it, with IDs.
func (o *Object) DependencyIDs() (string, error) {
	out, err := call[wire.GetResourceDependencyExpressionOut](o.c, 110, &handleIn{o.h})
	if err != nil {
		return "", err
	}
	return out.DependencyExpression, nil
}

// DependOn makes the resource need one provider from each set. Unlike that of SetDependencies, its
// cost does not grow with the cluster.
func (o *Object) DependOn(sets [][]string) error {
	all := make([]string, len(sets))
	for i, set := range sets {
		terms := make([]string, len(set))
		for j, name := range set {
			var err error
			if terms[j], err = o.c.term(Resources, name); err != nil {
				return err
			}
		}
		all[i] = "(" + strings.Join(terms, " or ") + ")"
	}
	_, err := call[wire.Result](o.c, 109, &wire.SetResourceDependencyExpressionIn{Resource: wire.HRes(o.h), DependencyExpression: strings.Join(all, " and ")})
	return reword(err, resourceOnline, "the resource is running and a new provider is not (ERROR_RESOURCE_ONLINE, 5019): bring the provider online first")
}
