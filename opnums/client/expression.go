package client

import "strings"

// Sets parses a dependency expression such as "[A] and ([B] or [C])". A resource needs one provider
// from each returned set. known lists the names of existing resources.
func Sets(expression string, known []string) (sets [][]string) {
	names := map[string]string{}
	for _, n := range known {
		names[strings.ToLower(n)] = n
	}
	for {
		before, name, after, found := cutName(expression, names)
		if !found {
			return sets
		}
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
	for i, r := range rest {
		if to, ok := known[strings.ToLower(rest[:i])]; ok && r == ']' {
			name, after = to, rest[i+1:]
		}
	}
	return before, name, after, found
}
