package opnums

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// registryState is the state that the clients change: two values of a key, and a subkey with one
// value. "-" means absent.
type registryState struct{ v, w, sub, subV string }

func newState() registryState { return registryState{"-", "-", "-", "-"} }

// registryCall is one call of a client: the values that it writes, and which call it is.
type registryCall struct {
	kind string
	data string
}

// step returns the state after a call, and the call's result.
func (s registryState) step(c registryCall) (registryState, string) {
	switch c.kind {
	case "set v":
		s.v = c.data
	case "set w":
		s.w = c.data
	case "delete v":
		if s.v == "-" {
			return s, "2"
		}
		s.v = "-"
	case "query w":
		return s, s.w
	case "batch": // both values, all or nothing
		s.v, s.w = c.data, c.data
	case "failing batch":
		return s, "87 at 3"
	case "create":
		created := s.sub == "-"
		s.sub = "+"
		return s, fmt.Sprint(created)
	case "delete":
		if s.sub == "-" {
			return s, "2"
		}
		s.sub, s.subV = "-", "-"
	case "fill": // a batch that creates the sub-key and sets its value
		s.sub, s.subV, s.w = "+", c.data, c.data
	case "read": // all values at once
		return s, s.v + " " + s.w + " " + s.subV
	case "count":
		return s, fmt.Sprint(strings.Count(s.v+s.w, "d")) // data begins with d
	}
	return s, "0"
}

func kinds() []string {
	return []string{"set v", "set w", "delete v", "query w", "batch", "failing batch", "create", "delete", "fill", "read", "count"}
}

// do performs a call through the dispatcher, and returns its result in the form that step uses.
func (r registryCall) do(tb testing.TB, c *client, h wire.HKey) string {
	tb.Helper()
	switch r.kind {
	case "set v", "set w":
		return fmt.Sprint(set(tb, c, h, r.kind[4:], 3, []byte(r.data)))
	case "delete v":
		return fmt.Sprint(must[wire.DeleteValueOut](tb, c, 33, wire.DeleteValueIn{Key: h, ValueName: "v"}).Status)
	case "query w":
		out := query(tb, c, h, "w", 16)
		if win32.Status(out.Status) == win32.ErrFileNotFound {
			return "-"
		}
		return string(out.Data[:out.Required])
	case "batch":
		return fmt.Sprint(execute(tb, c, h, setCommand("v", r.data), setCommand("w", r.data)).Status)
	case "failing batch":
		out := execute(tb, c, h, setCommand("v", r.data), dropCommand("no such key"), setCommand("w", r.data))
		return fmt.Sprintf("%d at %d", out.Status, out.FailedCommand)
	case "create":
		out := must[wire.CreateKeyOut](tb, c, 29, wire.CreateKeyIn{Key: h, SubKey: "sub", DesiredAccess: maximumAllowed})
		if out.Status == 0 {
			must[wire.CloseKeyOut](tb, c, 37, wire.CloseKeyIn{Key: out.Key})
		}
		return fmt.Sprint(out.Disposition == createdNewKey)
	case "delete":
		return fmt.Sprint(must[wire.DeleteKeyOut](tb, c, 35, wire.DeleteKeyIn{Key: h, SubKey: "sub"}).Status)
	case "fill":
		return fmt.Sprint(execute(tb, c, h, setCommand("w", r.data), createCommand("sub"), setCommand("v", r.data)).Status)
	case "count":
		return fmt.Sprint(must[wire.QueryInfoKeyOut](tb, c, 38, wire.QueryInfoKeyIn{Key: h}).Values)
	}
	return r.readAll(tb, c, h)
}

func (r registryCall) readAll(tb testing.TB, c *client, h wire.HKey) string {
	tb.Helper()
	got, _ := readBatchEx(tb, c, h, BatchCommand{Type: BatchReadValue, Name: "v"}, BatchCommand{Type: BatchReadValue, Name: "w"},
		BatchCommand{Type: BatchReadKey, Name: "sub"}, BatchCommand{Type: BatchReadValue, Name: "v"})
	var words []string
	for _, g := range got {
		switch g.Type { //nolint:exhaustive // keys are answered alike, there or not
		case BatchReadValue:
			words = append(words, string(g.Data))
		case BatchReadError:
			words = append(words, "-")
		}
	}
	return strings.Join(words, " ")
}

func registryHistory() porcupine.Model {
	return porcupine.Model{
		Init: func() any { return newState() },
		Step: func(state, input, output any) (bool, any) {
			next, answer := state.(registryState).step(input.(registryCall))
			return answer == output.(string), next
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%v -> %v", input, output) },
	}
}

// The registry is linearizable for concurrent clients.
func TestRegistryLinearizable(t *testing.T) {
	t.Parallel()
	s := newServer(t)
	const clients, calls, rounds = 4, 40, 6
	for round := range rounds {
		var (
			mu      sync.Mutex
			history []porcupine.Operation
			wg      sync.WaitGroup
			start   = time.Now()
			path    = fmt.Sprintf("Round%d", round)
		)
		for id := range clients {
			c := s.client(administrator())
			h := mustCreate(t, c, rootKey(t, c), path)
			random := rand.New(rand.NewPCG(uint64(round), uint64(id)))
			wg.Go(func() {
				for i := range calls {
					call := registryCall{kinds()[random.IntN(len(kinds()))], fmt.Sprintf("d%d.%d", id, i)}
					op := porcupine.Operation{ClientId: id, Input: call, Call: time.Since(start).Nanoseconds()}
					op.Output = call.do(t, c, h)
					op.Return = time.Since(start).Nanoseconds()
					mu.Lock()
					history = append(history, op)
					mu.Unlock()
				}
			})
		}
		wg.Wait()
		if got := porcupine.CheckOperationsTimeout(registryHistory(), history, time.Minute); got != porcupine.Ok {
			t.Fatalf("round %d: history is %s: %+v", round, got, history)
		}
	}
}

// The checker rejects a read that sees only half of a batch.
func TestHistoryCheckerRejects(t *testing.T) {
	t.Parallel()
	history := []porcupine.Operation{
		{ClientId: 0, Input: registryCall{"batch", "d1"}, Output: "0", Call: 0, Return: 10},
		{ClientId: 1, Input: registryCall{"read", ""}, Output: "d1 - -", Call: 5, Return: 20},
	}
	if porcupine.CheckOperations(registryHistory(), history) {
		t.Error("accepted a torn batch")
	}
	history[1].Output = "d1 d1 -"
	if !porcupine.CheckOperations(registryHistory(), history) {
		t.Error("rejected a whole batch")
	}
}
