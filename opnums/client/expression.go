package client

import "strings"

// Sets reads an expression of dependencies, "[A] and ([B] or [C])": a resource needs one of each set. known are the names of resources.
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

// cutName cuts an expression around the first name in brackets, and gives what is known for that, by its lower case. Names may have brackets of
// their own: it ends at the last one up to which it is known, else at the first.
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
