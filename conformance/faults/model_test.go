package faults

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// model describes one object: a value, three values that are set together, or a key. The state is
// the value, or "" if there is none.
func model() porcupine.Model {
	return porcupine.Model{
		Init:              func() any { return "" },
		Step:              func(state, input, _ any) (bool, any) { return step(state.(string), input.(*op)) },
		DescribeOperation: func(input, _ any) string { return input.(*op).String() },
		DescribeState:     func(state any) string { return fmt.Sprintf("%q", state) },
	}
}

// step reports whether the client's view of o is possible in a state, and returns the next state.
func step(state string, o *op) (ok bool, next string) {
	if o.outcome == succeeded && o.foundKnown && o.found != (state != "") {
		return false, state
	}
	switch o.kind {
	case opWrite:
		return true, o.value
	case opRemove:
		return true, ""
	case opCreate:
		return true, cmp.Or(state, o.value)
	case opRead:
		// A read without an answer has seen nothing.
		differs := func(seen string) bool { return seen != state }
		return !slices.ContainsFunc(o.seen, differs), state
	case opAdd:
	}
	return false, state
}

// Time limits for checking one object. A stalled machine produces many unanswered calls, which slow
// the check down, so an undecided history gets a second, longer attempt.
const (
	checkTime     = time.Minute
	longCheckTime = 5 * time.Minute
)

// violation is an object whose history is not linearizable, or could not be checked in time.
type violation struct {
	object string
	result porcupine.CheckResult
	around []*op
	info   porcupine.LinearizationInfo
}

func (v *violation) String() string {
	var b strings.Builder
	verdict := "is not linearizable"
	if v.result == porcupine.Unknown {
		verdict = fmt.Sprintf("could not be checked within %s", longCheckTime)
	}
	fmt.Fprintf(&b, "the history of %s %s; operations near the end of the longest linearization:\n", v.object, verdict)
	for _, o := range v.around {
		fmt.Fprintln(&b, o)
	}
	return b.String()
}

// check returns the objects whose histories are not linearizable.
func check(history []*op) []*violation {
	var violations []*violation
	objects := map[string][]*op{}
	for _, o := range history {
		// A failed operation must have no effect, and an unanswered read has none.
		if o.kind == opAdd || o.outcome == failed || o.outcome == unknown && o.kind == opRead {
			continue
		}
		objects[o.object] = append(objects[o.object], o)
	}
	for _, object := range slices.Sorted(maps.Keys(objects)) {
		ops := objects[object]
		timed := timeline(ops)
		result := porcupine.CheckOperationsTimeout(model(), timed, checkTime)
		if result == porcupine.Unknown {
			result = porcupine.CheckOperationsTimeout(model(), timed, longCheckTime)
		}
		if result == porcupine.Ok {
			continue
		}
		v := &violation{object: object, result: result}
		_, v.info = porcupine.CheckOperationsVerbose(model(), timed, checkTime)
		v.around = around(ops, v.info)
		violations = append(violations, v)
	}
	return violations
}

// timeline converts operations for porcupine. An operation with an unknown outcome may take effect
// at any time after its call. If a read saw its value, that read bounds the time, which only
// shortens the search.
func timeline(ops []*op) []porcupine.Operation {
	seen := map[string]time.Duration{}
	for _, o := range ops {
		for _, value := range o.seen {
			if first, ok := seen[value]; !ok || o.ret < first {
				seen[value] = o.ret
			}
		}
	}
	var timed []porcupine.Operation
	for _, o := range ops {
		p := porcupine.Operation{ClientId: o.client, Input: o, Call: int64(o.call), Return: int64(o.ret)}
		if o.outcome == unknown {
			p.Return = math.MaxInt64
			if first, ok := seen[o.value]; ok && o.kind == opWrite && first >= o.call {
				p.Return = int64(first)
			}
		}
		timed = append(timed, p)
	}
	return timed
}

// around returns the operations near the first one that the longest linearization omits.
func around(ops []*op, info porcupine.LinearizationInfo) []*op {
	const before, after = 25, 15
	ops = slices.Clone(ops)
	slices.SortFunc(ops, func(a, b *op) int { return cmp.Compare(a.call, b.call) })
	explained := map[*op]bool{}
	for _, partition := range info.PartialLinearizationsOperations() {
		var longest []porcupine.Operation
		for _, some := range partition {
			if len(some) > len(longest) {
				longest = some
			}
		}
		for _, p := range longest {
			explained[p.Input.(*op)] = true
		}
	}
	at := max(0, slices.IndexFunc(ops, func(o *op) bool { return o.outcome == succeeded && !explained[o] }))
	return ops[max(0, at-before):min(len(ops), at+after)]
}

// checkSet compares the values that were added to an object with its final contents.
func checkSet(history []*op, object string, final []string) error {
	present := map[string]bool{}
	for _, value := range final {
		present[value] = true
	}
	var wrong []string
	for _, o := range history {
		if o.kind != opAdd || o.object != object {
			continue
		}
		switch is := present[o.value]; {
		case o.outcome == succeeded && !is:
			wrong = append(wrong, "lost: "+o.String())
		case o.outcome == failed && is:
			wrong = append(wrong, "present although its write failed: "+o.String())
		}
		delete(present, o.value)
	}
	for value := range present {
		wrong = append(wrong, "never added: "+value)
	}
	if len(wrong) == 0 {
		return nil
	}
	return fmt.Errorf("%s: %d wrong:\n%s", object, len(wrong), strings.Join(wrong[:min(len(wrong), 20)], "\n"))
}

// report fails the test if there are violations, and saves porcupine's visualizations in dir.
func report(tb testing.TB, violations []*violation, dir string) {
	tb.Helper()
	const maxShown = 5
	for _, v := range violations[:min(len(violations), maxShown)] {
		path := filepath.Join(dir, strings.NewReplacer(`\`, "-", " ", "-").Replace(v.object)+".html")
		err := os.MkdirAll(dir, 0o755)
		if err == nil {
			err = porcupine.VisualizePath(model(), v.info, path)
		}
		if err != nil {
			tb.Error(err)
		}
		tb.Errorf("%s\nvisualization in %s", v, path)
	}
	if len(violations) > maxShown {
		tb.Errorf("%d more objects have histories that are not linearizable", len(violations)-maxShown)
	}
}
