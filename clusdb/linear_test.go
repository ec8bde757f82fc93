package clusdb

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"clusd/clusdb/registry"
)

// regOp is one operation on a small registry of values "v0".."v3", for the linearizability checker.
type regOp struct {
	kind string // get, set, delete, swap (set both v0 and v1), move (read v0, write v1), sum
	name string
	arg  string
}

// unknown is the output of a write that may have been applied, or may be applied later.
const unknown = "?"

// regModel says what the operations do to a map of values.
func regModel() porcupine.Model {
	type state = map[string]string
	copyOf := func(s state) state {
		c := make(state, len(s))
		for k, v := range s {
			c[k] = v
		}
		return c
	}
	return porcupine.Model{
		Init: func() any { return state{} },
		Step: func(st, in, out any) (bool, any) {
			s, op, got := st.(state), in.(regOp), out.(string)
			next := copyOf(s)
			want := "ok"
			switch op.kind {
			case "get":
				want = s[op.name]
			case "set":
				next[op.name] = op.arg
			case "delete":
				if _, ok := s[op.name]; !ok {
					want = "absent"
				}
				delete(next, op.name)
			case "pair":
				next["v0"], next["v1"] = op.arg, op.arg
			case "append":
				next["v1"] = lastBytes(s["v0"]+op.arg, 40)
				want = s["v0"]
			case "both":
				want = s["v0"] + "|" + s["v1"]
			}
			return got == want || got == unknown, next
		},
		Equal: func(a, b any) bool { return fmt.Sprint(a) == fmt.Sprint(b) },
	}
}

// do carries out an operation on the database.
func (op regOp) do(db *DB, id registry.KeyID) (string, error) {
	return op.doCtx(context.Background(), db, id)
}

func (op regOp) doCtx(ctx context.Context, db *DB, id registry.KeyID) (string, error) {
	out := "ok"
	var err error
	switch op.kind {
	case "get", "both":
		read := look
		if op.kind == "both" {
			read = func(ctx context.Context, db *DB, fn func(tx *registry.Tx) error) error { return db.View(ctx, fn) }
		}
		err = read(ctx, db, func(tx *registry.Tx) (err error) {
			if op.kind == "get" {
				out, err = tx.String(id, op.name)
				return err
			}
			a, err := tx.String(id, "v0")
			if err != nil {
				return err
			}
			b, err := tx.String(id, "v1")
			out = a + "|" + b
			return err
		})
	case "set":
		err = db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetString(id, op.name, op.arg) })
	case "delete":
		err = db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.DeleteValue(id, op.name) })
		if errors.Is(err, registry.ErrNotFound) {
			return "absent", nil
		}
	case "pair":
		err = db.Update(ctx, registry.Who{}, func(tx *registry.Tx) error {
			return errors.Join(tx.SetString(id, "v0", op.arg), tx.SetString(id, "v1", op.arg))
		})
	case "append":
		err = db.Update(ctx, registry.Who{}, func(tx *registry.Tx) (err error) {
			if out, err = tx.String(id, "v0"); err != nil {
				return err
			}
			return tx.SetString(id, "v1", lastBytes(out+op.arg, 40))
		})
	}
	return out, err
}

func randomOp(r *rand.Rand, n int) regOp {
	kinds := []string{"get", "get", "both", "set", "set", "delete", "pair", "append"}
	return regOp{kind: kinds[r.IntN(len(kinds))], name: fmt.Sprint("v", r.IntN(4)), arg: fmt.Sprint(n, ";")}
}

// The history of concurrent clients is linearizable.
func TestLinearizable(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	model := regModel()
	for round := range rounds(t, 2, 5, 100) {
		var id registry.KeyID
		update(t, db, func(tx *registry.Tx) (err error) {
			id, _, err = tx.CreateKey(registry.Root, fmt.Sprint("lin", round), nil)
			return err
		})
		const clients, each = 8, 60
		history := make([][]porcupine.Operation, clients)
		start := time.Now()
		var wg sync.WaitGroup
		for c := range clients {
			wg.Go(func() {
				r := rand.New(rand.NewPCG(uint64(round), uint64(c)))
				for i := range each {
					op := randomOp(r, c*each+i)
					call := time.Since(start)
					out, err := op.do(db, id)
					if err != nil {
						t.Errorf("%+v: %v", op, err)
						return
					}
					history[c] = append(history[c], porcupine.Operation{
						ClientId: c, Input: op, Output: out, Call: int64(call), Return: int64(time.Since(start)),
					})
				}
			})
		}
		wg.Wait()
		var all []porcupine.Operation
		for _, h := range history {
			all = append(all, h...)
		}
		if res := porcupine.CheckOperationsTimeout(model, all, 10*time.Minute); res != porcupine.Ok {
			t.Fatalf("round %d: history is %s", round, res)
		}
	}
}

// The checker rejects a history with a stale read.
func TestLinearizableCanFail(t *testing.T) {
	t.Parallel()
	h := []porcupine.Operation{
		{ClientId: 0, Input: regOp{kind: "set", name: "v0", arg: "1"}, Output: "ok", Call: 0, Return: 1},
		{ClientId: 1, Input: regOp{kind: "get", name: "v0"}, Output: "", Call: 2, Return: 3},
	}
	if porcupine.CheckOperations(regModel(), h) {
		t.Fatal("the checker accepted a stale read")
	}
}

// Concurrent read-modify-write operations lose no update.
func TestConflicts(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	const clients, each = 16, 20
	var wg sync.WaitGroup
	for range clients {
		wg.Go(func() {
			for range each {
				err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) error {
					n, err := tx.DWord(registry.Root, "Counter", 0)
					if err != nil {
						return err
					}
					return tx.SetDWord(registry.Root, "Counter", n+1)
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	view(t, db, func(tx *registry.Tx) error {
		n, err := tx.DWord(registry.Root, "Counter", 0)
		if err == nil && n != clients*each {
			err = fmt.Errorf("counter is %d, want %d", n, clients*each)
		}
		return err
	})
}

// If many clients create the same keys, exactly one creates each key, and all get its ID.
func TestConcurrentCreate(t *testing.T) {
	t.Parallel()
	db := opened(t, formed(t))
	const clients = 16
	ids := make([]registry.KeyID, clients)
	news := make([]bool, clients)
	var wg sync.WaitGroup
	for c := range clients {
		wg.Go(func() {
			err := db.Update(context.Background(), registry.Who{}, func(tx *registry.Tx) (err error) {
				name := "shared"
				if c%2 == 1 {
					name = strings.ToUpper(name)
				}
				ids[c], news[c], err = tx.CreateKey(registry.Root, name+`\sub`, nil)
				return err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	created := 0
	for c := range clients {
		if ids[c] != ids[0] {
			t.Errorf("client %d has id %d, client 0 has %d", c, ids[c], ids[0])
		}
		if news[c] {
			created++
		}
	}
	if created != 1 {
		t.Errorf("%d clients created the key", created)
	}
}

func lastBytes(s string, n int) string { return s[max(0, len(s)-n):] }
