package faults

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/soak"
)

// hist builds a history by hand. Each operation is given its call time and return time.
type hist []*op

func (h *hist) add(call, ret int, o *op) *hist {
	o.call, o.ret, o.object = time.Duration(call), time.Duration(ret), "x"
	*h = append(*h, o)
	return h
}

func (h *hist) write(call, ret int, value string, out outcome) *hist {
	return h.add(call, ret, &op{kind: opWrite, value: value, outcome: out})
}

func (h *hist) read(call, ret int, seen ...string) *hist {
	return h.add(call, ret, &op{kind: opRead, seen: seen})
}

func (h *hist) remove(call, ret int, found bool) *hist {
	return h.add(call, ret, &op{kind: opRemove, foundKnown: true, found: found})
}

func (h *hist) create(call, ret int, existed bool) *hist {
	return h.add(call, ret, &op{kind: opCreate, value: keyExists, foundKnown: true, found: existed})
}

func TestCheckerVerdicts(t *testing.T) {
	h := func() *hist { return &hist{} }
	for name, tt := range map[string]struct {
		history *hist
		wrong   bool
	}{
		"sequential":                    {h().write(1, 2, "a", succeeded).read(3, 4, "a").write(5, 6, "b", succeeded).read(7, 8, "b"), false},
		"lost write":                    {h().write(1, 2, "a", succeeded).write(3, 4, "b", succeeded).read(5, 6, "a"), true},
		"lost first write":              {h().write(1, 2, "a", succeeded).read(3, 4, ""), true},
		"read during the write, either": {h().write(1, 9, "a", succeeded).read(2, 3, "").read(4, 5, "a"), false},
		"stale read after a fresh one":  {h().write(1, 9, "a", succeeded).read(2, 3, "a").read(4, 5, ""), true},
		"torn batch":                    {h().write(1, 2, "a", succeeded).write(3, 9, "b", succeeded).read(4, 5, "a", "b", "a"), true},
		"whole batch":                   {h().write(1, 2, "a", succeeded).write(3, 9, "b", succeeded).read(4, 5, "b", "b", "b"), false},
		"part of a failed batch":        {h().write(1, 2, "a", failed).read(4, 5, "", "a", ""), true},
		"unknown write seen later":      {h().write(1, 2, "a", unknown).read(3, 4, "").read(5, 6, "a"), false},
		"unknown write never seen":      {h().write(1, 2, "a", unknown).read(3, 4, "").read(5, 6, ""), false},
		"unknown write seen too early":  {h().read(1, 2, "a").write(3, 4, "a", unknown), true},
		"unknown write twice":           {h().write(1, 2, "a", unknown).read(3, 4, "a").write(5, 6, "b", succeeded).read(7, 8, "b").read(9, 10, "a"), true},
		"failed write seen":             {h().write(1, 2, "a", failed).read(3, 4, "a"), true},
		"value never written":           {h().read(1, 2, "z"), true},
		"removed value comes back":      {h().write(1, 2, "a", succeeded).remove(3, 4, true).read(5, 6, "a"), true},
		"removed twice":                 {h().write(1, 2, "a", succeeded).remove(3, 4, true).remove(5, 6, true), true},
		"concurrent removals":           {h().write(1, 2, "a", succeeded).remove(3, 6, true).remove(4, 5, false), false},
		"key created twice":             {h().create(1, 2, false).create(3, 4, false), true},
		"key created, opened, deleted":  {h().create(1, 2, false).create(3, 4, true).remove(5, 6, true).read(7, 8, "").create(9, 10, false), false},
		"key is gone":                   {h().create(1, 2, false).read(3, 4, ""), true},
	} {
		t.Run(name, func(t *testing.T) {
			if got := check(*tt.history); len(got) > 0 != tt.wrong {
				t.Errorf("wrong: %t, want %t: %v", len(got) > 0, tt.wrong, got)
			}
		})
	}
}

// A valid history of one object does not hide a violation in another.
func TestCheckerChecksEachObject(t *testing.T) {
	h := (&hist{}).write(1, 2, "a", succeeded).read(3, 4, "a").write(1, 2, "b", succeeded).read(3, 4, "")
	(*h)[2].object, (*h)[3].object = "y", "y"
	if got := check(*h); len(got) != 1 || got[0].object != "y" {
		t.Fatalf("violations: %v, want one of y", got)
	}
}

// simulate generates the history of a correct store. Each operation takes effect at one instant
// between its call and its return. An operation with an unknown outcome takes effect at any time
// after its call, or never.
func simulate(seed uint64, clients, steps int) []*op {
	r := rand.New(rand.NewPCG(seed, 0))
	type running struct {
		o       *op
		applied bool
	}
	now, state := 0, ""
	var history []*op
	var open, pending []*running
	apply := func(c *running) {
		o := c.o
		c.applied, o.found = true, state != ""
		switch o.kind { //nolint:exhaustive // the model has the others
		case opWrite:
			state = o.value
		case opRemove:
			state = ""
		case opRead:
			o.seen = []string{state}
		}
	}
	for range steps {
		now++
		if len(pending) > 0 && r.IntN(10) == 0 {
			i := r.IntN(len(pending))
			apply(pending[i])
			pending = slices.Delete(pending, i, i+1)
		}
		if len(open) < clients && r.IntN(2) == 0 {
			o := &op{kind: []kind{opWrite, opWrite, opRead, opRead, opRead, opRemove}[r.IntN(6)], object: "x", call: time.Duration(now)}
			switch o.kind { //nolint:exhaustive // a read has no arguments
			case opWrite:
				o.value = fmt.Sprint(now)
			case opRemove:
				o.foundKnown = true
			}
			open = append(open, &running{o: o})
			history = append(history, o)
			continue
		}
		if len(open) == 0 {
			continue
		}
		i := r.IntN(len(open))
		c := open[i]
		lost := r.IntN(30) == 0
		switch {
		case !c.applied && !lost:
			apply(c)
			continue
		case lost:
			c.o.outcome, c.o.foundKnown = unknown, false
			if !c.applied && c.o.kind != opRead {
				pending = append(pending, c)
			}
		}
		c.o.ret = time.Duration(now)
		open = slices.Delete(open, i, i+1)
	}
	for _, c := range open {
		c.o.outcome, c.o.foundKnown = unknown, false
	}
	return history
}

func TestCheckerAcceptsValidHistories(t *testing.T) {
	for seed := range uint64(soak.Count(100, 5000)) {
		if got := check(simulate(seed, 5, 600)); len(got) > 0 {
			t.Fatalf("seed %d: %v", seed, got[0])
		}
	}
}

// The checker rejects an otherwise valid history in which one read returns a value that was
// overwritten before the read began.
func TestCheckerCatchesOneStaleRead(t *testing.T) {
	made := 0
	for seed := range uint64(soak.Count(100, 5000)) {
		history := simulate(seed, 5, 250)
		stale, old := replaced(history)
		if stale == nil {
			continue
		}
		made++
		was := stale.seen
		stale.seen = []string{old}
		if len(check(history)) == 0 {
			t.Fatalf("seed %d: %v instead of %q not noticed", seed, stale, was)
		}
	}
	if made < soak.Count(50, 2500) {
		t.Fatalf("only %d histories could be given a stale read", made)
	}
}

// replaced finds a late read and a value that it must not see.
func replaced(history []*op) (read *op, old string) {
	ok := func(o *op, k kind) bool { return o.kind == k && o.outcome == succeeded }
	for _, read := range slices.Backward(history) {
		if !ok(read, opRead) {
			continue
		}
		for _, newer := range history {
			if !ok(newer, opWrite) || newer.ret >= read.call {
				continue
			}
			for _, older := range history {
				if ok(older, opWrite) && older.ret < newer.call {
					return read, older.value
				}
			}
		}
	}
	return nil, ""
}

// The checker decides a history with many unknown outcomes in time. A round of the soak test has no
// more of them than this.
func TestCheckerIsFast(t *testing.T) {
	history := simulate(1, 12, 10000)
	if got := check(history); len(got) > 0 {
		t.Fatal(got[0].result)
	}
}

func TestSetChecker(t *testing.T) {
	add := func(value string, out outcome) *op {
		return &op{kind: opAdd, object: "log", value: value, outcome: out}
	}
	history := []*op{add("a", succeeded), add("b", unknown), add("c", unknown), add("d", failed), {kind: opRead, object: "log"}}
	for _, tt := range []struct {
		final []string
		want  string
	}{
		{[]string{"a", "b"}, ""},
		{[]string{"b"}, "lost: "},
		{[]string{"a", "d"}, "present although its write failed: "},
		{[]string{"a", "z"}, "never added: z"},
	} {
		err := checkSet(history, "log", tt.final)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: %v, want %q", tt.final, err, tt.want)
		}
	}
}

func TestEncodeShowsDamage(t *testing.T) {
	sizes := map[int]bool{}
	for i := range 500 {
		value := fmt.Sprintf("%d.%d", i%7, i)
		data := encode(value)
		sizes[len(data)] = true
		if len(data) > rawrpc.MaxValue || decode(data) != value {
			t.Fatalf("%s: %d bytes, decoded %s", value, len(data), decode(data))
		}
		for _, bad := range [][]byte{data[:len(data)-1], append(slices.Clone(data), 0), append([]byte{data[0] ^ 1}, data[1:]...), {}} {
			if decode(bad) == value {
				t.Fatalf("%s: %q not noticed", value, bad)
			}
		}
	}
	if len(sizes) < 50 {
		t.Errorf("only %d sizes", len(sizes))
	}
}

// The report of a violation lists the nearby operations and saves a visualization.
func TestReportShowsTheViolation(t *testing.T) {
	history := simulate(3, 5, 600)
	stale, old := replaced(history)
	stale.seen = []string{old}
	violations := check(history)
	if len(violations) != 1 || violations[0].result != porcupine.Illegal {
		t.Fatalf("violations: %v", violations)
	}
	if !slices.Contains(violations[0].around, stale) {
		t.Errorf("%v is not in\n%v", stale, violations[0])
	}
	dir := t.TempDir()
	report(&errorRecorder{TB: t}, violations, dir)
	if drawn, err := os.ReadFile(filepath.Join(dir, "x.html")); err != nil || !strings.Contains(string(drawn), "<svg") && len(drawn) < 10000 {
		t.Errorf("visualization: %d bytes, %v", len(drawn), err)
	}
	if !slices.IsSortedFunc(violations[0].around, func(a, b *op) int { return cmp.Compare(a.call, b.call) }) {
		t.Error("not in order of time")
	}
}

// errorRecorder records errors instead of failing the test.
type errorRecorder struct {
	testing.TB
	errors []string
}

func (b *errorRecorder) Helper() {}
func (b *errorRecorder) Errorf(f string, args ...any) {
	b.errors = append(b.errors, fmt.Sprintf(f, args...))
}
func (b *errorRecorder) Error(args ...any) { b.errors = append(b.errors, fmt.Sprint(args...)) }
