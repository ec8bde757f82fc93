package witness

import (
	"strings"
	"testing"
)

// explore visits every state that next can reach from the starts. It returns the number of states
// and the first violation that next reports.
func explore[S comparable](starts []S, next func(s S, visit func(S)) (violation string)) (states int, violation string) {
	for _, start := range starts { // runs from different starts share no state
		seen, stack := map[S]struct{}{start: {}}, []S{start}
		visit := func(s S) {
			if _, ok := seen[s]; !ok {
				seen[s] = struct{}{}
				stack = append(stack, s)
			}
		}
		for len(stack) > 0 && violation == "" {
			s := stack[len(stack)-1]
			stack = stack[:len(stack)-1]
			violation = next(s, visit)
		}
		if states += len(seen); violation != "" {
			break
		}
	}
	return states, violation
}

// expect checks the result of a search. An empty want means that there must be no violation.
func expect(t *testing.T, states int, violation, want string) {
	t.Helper()
	t.Logf("%d states; violation: %q", states, violation)
	if (violation == "") != (want == "") || !strings.HasPrefix(violation, want) {
		t.Errorf("violation = %q, want %q", violation, want)
	}
}
