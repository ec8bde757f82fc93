//go:build system || long

package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
)

// object is the target of operations: one value, several values that are always set together, or a
// key itself if values is empty.
type object struct {
	name   string // in histories
	key    string
	values []string
}

// perform makes the call that o describes, and records the result in o.
func (b *object) perform(s *rawrpc.Session, o *op) error {
	switch {
	case o.kind == opAdd:
		return s.SetValue(b.key, o.value, encode(o.value))
	case len(b.values) == 0:
		return b.performKey(s, o)
	case o.kind == opRead:
		return b.read(s, o)
	case len(b.values) > 1:
		return s.ExecuteBatch(b.key, b.batch(o))
	case o.kind == opRemove:
		o.foundKnown, o.found = true, true
		return s.DeleteValue(b.key, b.values[0])
	}
	return s.SetValue(b.key, b.values[0], encode(o.value))
}

func (b *object) performKey(s *rawrpc.Session, o *op) error {
	switch o.kind { //nolint:exhaustive // the others do not apply to keys
	case opCreate:
		existed, err := s.CreateKey(b.key)
		o.foundKnown, o.found = err == nil, existed
		return err
	case opRemove:
		o.foundKnown, o.found = true, true
		return s.DeleteKey(b.key)
	}
	h, err := s.OpenKey(b.key)
	switch {
	case err == nil:
		o.seen = []string{keyExists}
		return s.CloseKey(h)
	case errors.Is(err, win32.ErrFileNotFound):
		o.seen = []string{""}
		return nil
	}
	return err
}

// read reads all parts at once, or one of them.
func (b *object) read(s *rawrpc.Session, o *op) error {
	if len(b.values) > 1 && o.part == "" {
		parts, err := s.ReadBatch(b.key, b.values)
		for _, data := range parts {
			o.seen = append(o.seen, decodeIf(data))
		}
		return err
	}
	data, err := s.QueryValue(b.key, cmp.Or(o.part, b.values[0]))
	if errors.Is(err, win32.ErrFileNotFound) {
		data, err = nil, nil
	}
	if err == nil {
		o.seen = []string{decodeIf(data)}
	}
	return err
}

func decodeIf(data []byte) string {
	if data == nil {
		return ""
	}
	return decode(data)
}

// batch sets or deletes all parts.
func (b *object) batch(o *op) []rawrpc.BatchCommand {
	var commands []rawrpc.BatchCommand
	for _, name := range b.values {
		if o.kind == opRemove {
			commands = append(commands, rawrpc.BatchCommand{Command: rawrpc.BatchDelete, Name: name})
		} else {
			commands = append(commands, rawrpc.BatchCommand{Command: rawrpc.BatchSet, Type: rawrpc.TypeBinary, Name: name, Data: encode(o.value)})
		}
	}
	return commands
}

// load is a set of clients that work on the objects below one key until they are stopped.
type load struct {
	c       *cluster
	key     string
	objects []*object
	log     *object // the target of opAdd
	began   time.Time
	workers []*worker
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	acked atomic.Int64 // changes that succeeded

	mu         sync.Mutex // protects the following
	unexpected []error
}

const (
	workersPerNode = 4 // workers whose home is a given node
	workersAtLeast = 8
)

// startLoad creates the objects below a new key and starts the clients.
func startLoad(tb testing.TB, c *cluster, name string, seed uint64) *load {
	tb.Helper()
	key := `Faults\` + name
	l := &load{c: c, key: key, began: time.Now(), log: &object{name: name + ` log`, key: key + `\Log`}}
	for i := range 6 {
		l.objects = append(l.objects, &object{fmt.Sprintf("%s value %d", name, i), key + `\Values`, []string{fmt.Sprint("v", i)}})
	}
	for i := range 4 {
		l.objects = append(l.objects, &object{fmt.Sprintf("%s triple %d", name, i), fmt.Sprintf(`%s\Triples\%d`, key, i), []string{"a", "b", "c"}})
	}
	for i := range 3 {
		l.objects = append(l.objects, &object{fmt.Sprintf("%s key %d", name, i), fmt.Sprintf(`%s\Keys\%d`, key, i), nil})
	}
	for _, path := range []string{`\Log`, `\Values`, `\Keys`, `\Triples\0`, `\Triples\1`, `\Triples\2`, `\Triples\3`} {
		c.Nodes[0].Must(tb, func(s *rawrpc.Session) error {
			_, err := s.CreateKey(key + path)
			return err
		})
	}
	ctx, cancel := context.WithCancel(tb.Context())
	l.cancel = cancel
	for i := range max(workersAtLeast, workersPerNode*len(c.Nodes)) {
		w := &worker{
			load: l, client: i, home: i % len(c.Nodes), rand: rand.New(rand.NewPCG(seed, uint64(i))),
			sessions: make([]*rawrpc.Session, len(c.Nodes)), retry: make([]time.Time, len(c.Nodes)),
		}
		l.workers = append(l.workers, w)
		l.wg.Go(func() { w.run(ctx) })
	}
	tb.Cleanup(func() { cancel(); l.wg.Wait() })
	return l
}

// more waits until count more changes have succeeded.
func (l *load) more(ctx context.Context, count int64) error {
	from := l.acked.Load()
	return nodes.Poll(ctx, nodes.Patience, func() error {
		if done := l.acked.Load() - from; done < count {
			return fmt.Errorf("%d of %d changes succeeded", done, count)
		}
		return nil
	})
}

// stop stops the clients and returns the history. It appends a read of every object on every node,
// so all nodes must be ready.
func (l *load) stop(tb testing.TB) []*op {
	tb.Helper()
	l.cancel()
	l.wg.Wait()
	var history []*op
	for _, w := range l.workers {
		history = append(history, w.history...)
	}
	for _, err := range l.unexpected {
		tb.Error(err)
	}
	for _, n := range l.c.Nodes {
		for _, b := range l.objects {
			var o *op
			n.Must(tb, func(s *rawrpc.Session) error {
				o = &op{client: len(l.workers) + n.Index, node: n.Index, kind: opRead, object: b.name, call: time.Since(l.began)}
				err := b.perform(s, o)
				o.ret = time.Since(l.began)
				return err
			})
			history = append(history, o)
		}
	}
	return history
}

// check stops the load, verifies the history and returns it.
func (l *load) check(tb testing.TB) []*op {
	tb.Helper()
	history := l.stop(tb)
	report(tb, check(history), nodes.Kept(tb))
	for _, n := range l.c.Nodes {
		if err := l.missing(tb, n, history); err != nil {
			tb.Errorf("%s: %v", n.Name, err)
		}
	}
	return history
}

// missing compares the values that were added to the log with those that a node has.
func (l *load) missing(tb testing.TB, n *nodes.Node, history []*op) error {
	tb.Helper()
	var names []string
	n.Must(tb, func(s *rawrpc.Session) (err error) {
		names, err = valueNames(s, l.log.key)
		return err
	})
	return checkSet(history, l.log.name, names)
}

// summary counts outcomes, for the log of the test.
func summary(history []*op) string {
	var counts [3]int
	for _, o := range history {
		counts[o.outcome]++
	}
	return fmt.Sprintf("%d operations: %d ok, %d refused, %d unknown", len(history), counts[succeeded], counts[failed], counts[unknown])
}
