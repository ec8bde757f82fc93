package rule

import (
	"errors"
	"maps"
	"slices"
	"testing"
)

func TestModel(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(5400) {
		if err := simulate(realRule(), seed, seen); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	t.Log(seen)
	for _, name := range []string{
		"promote the primary", "promote at Final", "promote the highest", "catch up with the primary",
		"catch up with a standby", "await the silent", "await the members", "rest", "store fewer",
		"store as many", "store more", "tell", "confirm", "commit", "copy", "rewind", "late write", "healed",
		"WAL is lost", "keep", "replace", "hand over", "expose", "failed upgrade", "way back",
	} {
		if seen[name] < 20 {
			t.Errorf("the model reached %q only %d times", name, seen[name])
		}
	}
}

// FuzzModel tries more seeds.
func FuzzModel(f *testing.F) {
	f.Add(uint64(1 << 32))
	f.Fuzz(func(t *testing.T, seed uint64) {
		if err := simulate(realRule(), seed, map[string]int{}); err != nil {
			t.Fatal(err)
		}
	})
}

// situation is the input of Next, and its true result.
type situation struct {
	Quorum
	Step
	recorded, wanted []Member
}

// instead returns a mutant that applies another action to the wanted members in some situations.
func instead(action Action, when func(situation) bool) func(*rule) {
	return func(r *rule) {
		r.next = func(recorded []Member, q Quorum, wanted []Member, strict bool) Step {
			step := Next(recorded, q, wanted, strict)
			if !q.Unsure && when(situation{q, step, recorded, wanted}) {
				return Step{action, wanted}
			}
			return step
		}
	}
}

// misjudge returns a mutant that shows Judge a changed record or changed positions.
func misjudge(change func(r *Record, self Member, positions map[Member]Point)) func(*rule) {
	return func(r *rule) {
		r.judge = func(record Record, self Member, positions map[Member]Point) Verdict {
			record.Standbys, positions = slices.Clone(record.Standbys), maps.Clone(positions)
			change(&record, self, positions)
			return Judge(record, self, positions)
		}
	}
}

// keep returns a mutant that carries a part of the old record across a promotion.
func keep(part func(old Record, next *Record)) func(*rule) {
	return func(r *rule) {
		r.promoted = func(old Record, m Member, end Point) Record {
			next := old.Promoted(m, end)
			part(old, &next)
			return next
		}
	}
}

var mutants = map[string]func(*rule){
	"add: tell first": instead(Tell, func(s situation) bool {
		return s.Action == Store && len(s.recorded) > 0 && len(s.wanted) > 0 && !slices.Equal(s.Told, s.wanted)
	}),
	"remove: record first": instead(Store, func(s situation) bool {
		return s.Action == Tell && len(s.recorded) > len(s.wanted)
	}),
	"start from the empty set: record first": instead(Store, func(s situation) bool {
		return s.Action == Tell && len(s.recorded) == 0 && len(s.wanted) > 0
	}),
	"commit alone: tell first": instead(Tell, func(s situation) bool {
		return s.Action == Store && len(s.wanted) == 0 && len(s.Told) > 0
	}),
	"no barrier": instead(Store, func(s situation) bool {
		return s.Action == Rest && len(s.wanted) > 0 && !slices.Equal(s.recorded, s.wanted)
	}),
	"barrier before the walsenders have reloaded":  func(r *rule) { r.skipSenders = true },
	"barrier before the checkpointer has reloaded": func(r *rule) { r.skipFlag = true },
	"unconditional write":                          func(r *rule) { r.unconditional = true },
	"a diverged standby connects":                  func(r *rule) { r.skipRewind = true },
	"a failed write is forgotten": func(r *rule) {
		r.next = func(recorded []Member, q Quorum, wanted []Member, strict bool) Step {
			q.Unsure = false
			return Next(recorded, q, wanted, strict)
		}
	},
	"no serial number": func(r *rule) {
		r.withStandbys = func(record Record, members []Member) Record {
			record.Standbys = members
			return record
		}
	},
	"a silent member is ignored": misjudge(func(r *Record, _ Member, positions map[Member]Point) {
		r.Standbys = slices.DeleteFunc(r.Standbys, func(m Member) bool { return positions[m].LSN == 0 })
	}),
	"not the highest": misjudge(func(_ *Record, self Member, positions map[Member]Point) {
		for m, position := range positions {
			positions[m] = Point{Timeline: position.Timeline, LSN: min(position.LSN, positions[self].LSN)}
		}
	}),
	"members are compared by node": misjudge(func(r *Record, _ Member, positions map[Member]Point) {
		for m := range positions {
			if i := slices.IndexFunc(r.Standbys, func(s Member) bool { return s.Node == m.Node }); i >= 0 {
				r.Standbys[i] = m
			}
		}
	}),
	"a standby outside the set is promoted": misjudge(func(r *Record, self Member, _ map[Member]Point) {
		r.Standbys = union(r.Standbys, []Member{self})
	}),
	"the set is kept across a promotion": keep(func(old Record, next *Record) {
		next.Standbys = slices.DeleteFunc(slices.Clone(old.Standbys), func(m Member) bool { return m == next.Primary })
	}),
	"Final is kept across a promotion": keep(func(old Record, next *Record) { next.Final = old.Final }),
	"the primary ignores the standbys": misjudge(func(r *Record, self Member, positions map[Member]Point) {
		maps.DeleteFunc(positions, func(m Member, _ Point) bool { return self == r.Primary && m != self })
	}),
	"the primary ignores standbys outside the set": misjudge(func(r *Record, _ Member, _ map[Member]Point) { r.Began = false }),
	"the primary counts members of older timelines": misjudge(func(_ *Record, self Member, positions map[Member]Point) {
		for m, p := range positions {
			positions[m] = Point{Timeline: positions[self].Timeline, LSN: p.LSN}
		}
	}),
	"no floor":                    misjudge(func(r *Record, _ Member, _ map[Member]Point) { r.Floor = 0 }),
	"a floor that no standby has": func(r *rule) { r.ownFloor = true },
	"a standby ahead of its own primary is rewound": keep(func(_ Record, next *Record) { next.Resumed = nil }),
	"only the last resumption counts":               keep(func(_ Record, next *Record) { next.Resumed = newest(next.Resumed, 1) }),
	"a primary that has lost WAL follows":           keep(func(old Record, next *Record) { next.Former = old.Former }),
	"any standby inherits a failed promotion": func(r *rule) {
		r.heir = func(record Record, candidate Member, _ map[Member]Point) (Member, bool) {
			if len(record.Standbys) == 0 {
				return Member{}, false
			}
			return record.Standbys[0], record.Standbys[0] != candidate
		}
	},
	"the set outlasts a stranger's confirmations": func(r *rule) {
		r.withExposed = func(record Record, id string) Record { return record.WithExposed(id).WithStandbys(record.Standbys) }
	},
}

// firstFailure returns the error of the first seed that fails.
func firstFailure(t *testing.T, mutate func(*rule)) error {
	t.Helper()
	r := realRule()
	mutate(&r)
	for seed := range uint64(5000) {
		if err := simulate(r, seed, map[string]int{}); err != nil {
			t.Logf("seed %d: %v", seed, err)
			return err
		}
	}
	return nil
}

func TestMutants(t *testing.T) {
	for name, mutate := range mutants {
		t.Run(name, func(t *testing.T) {
			if err := firstFailure(t, mutate); !errors.Is(err, errInvariant) && !errors.Is(err, errLost) {
				t.Errorf("the model finds no danger to a commit: %v", err)
			}
		})
	}
	t.Run("the set never grows", func(t *testing.T) {
		mutate := instead(Rest, func(s situation) bool { return s.Action == Store && len(s.recorded) > 0 })
		if err := firstFailure(t, mutate); !errors.Is(err, errStuck) {
			t.Errorf("got %v, want %v", err, errStuck)
		}
	})
}

// However often a primary restarts, the record stays small and forgets no lost WAL.
func TestManyResumptions(t *testing.T) {
	r := Record{Primary: Member{"a", "1"}, Began: true}
	for n := range uint64(100) {
		r = r.Promoted(r.Primary, Point{Timeline: n + 1, LSN: LSN(100 * n)})
	}
	for n := range uint64(100) {
		if fate := r.Fate(Member{"b", "2"}, Point{Timeline: n + 1, LSN: LSN(100*n + 8)}); fate != Keep || len(r.Resumed) > maxResumed {
			t.Fatalf("timeline %d has the fate %d in %v", n+1, fate, r.Resumed)
		}
	}
}
