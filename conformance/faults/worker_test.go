//go:build system || long

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"clusd/conformance/internal/rawrpc"
	"clusd/conformance/nodes"
	"clusd/opnums/win32"
)

const (
	think     = time.Millisecond      // between two operations of a worker
	retryHome = 20 * time.Millisecond // between attempts to reach the home node
	retryAway = time.Second           // between attempts to reach another node
)

// worker is a client that performs one operation at a time, mostly on its home node.
type worker struct {
	load     *load
	client   int
	home     int
	rand     *rand.Rand
	sessions []*rawrpc.Session // by node; nil: not connected
	retry    []time.Time
	number   int // counter for unique values
	history  []*op
}

func (w *worker) run(ctx context.Context) {
	defer func() {
		for _, s := range w.sessions {
			if s != nil {
				s.Close()
			}
		}
	}()
	for ctx.Err() == nil {
		node := w.home
		if w.rand.IntN(20) == 0 {
			node = w.rand.IntN(len(w.sessions))
		}
		pause := think
		if err := w.operate(ctx, node); err != nil {
			pause = retryHome
		}
		nodes.Sleep(ctx, pause)
	}
}

// operate performs one operation on a node. An error means that the node is not serving.
func (w *worker) operate(ctx context.Context, node int) error {
	s, err := w.session(ctx, node)
	if err != nil {
		return err
	}
	o, b := w.draw()
	if len(b.values) > 0 || o.kind == opAdd {
		// Opening the handle is not part of the recorded operation.
		if _, err = s.Key(b.key); err != nil {
			w.drop(node)
			if errors.Is(err, win32.ErrFileNotFound) {
				w.complain(fmt.Errorf("%s is missing, although no client deletes it", b.key))
			}
			return err
		}
	}
	o.node = node
	o.call = time.Since(w.load.began)
	err = b.perform(s, o)
	o.ret = time.Since(w.load.began)
	if unexpected := o.setOutcome(err); unexpected != nil {
		w.complain(unexpected)
	}
	w.history = append(w.history, o)
	if o.outcome == succeeded {
		if o.kind != opRead {
			w.load.acked.Add(1)
		}
		return nil
	}
	o.foundKnown, o.seen = false, nil
	if !errors.Is(err, win32.ErrDiskFull) {
		w.drop(node)
	}
	return err
}

func (w *worker) complain(err error) {
	w.load.mu.Lock()
	defer w.load.mu.Unlock()
	w.load.unexpected = append(w.load.unexpected, err)
}

func (w *worker) drop(node int) {
	w.sessions[node].Close()
	w.sessions[node] = nil
}

// session returns the session with a node. It connects if necessary, but not too soon after a
// failure.
func (w *worker) session(ctx context.Context, node int) (*rawrpc.Session, error) {
	if s := w.sessions[node]; s != nil {
		return s, nil
	}
	if time.Now().Before(w.retry[node]) {
		return nil, errors.New("the last connection attempt failed recently")
	}
	timeout, retry := nodes.LongTimeout, retryHome
	if node != w.home {
		timeout, retry = nodes.ShortTimeout, retryAway
	}
	s, err := w.load.c.Nodes[node].Connect(ctx, timeout)
	if err != nil {
		w.retry[node] = time.Now().Add(retry)
		return nil, err
	}
	w.sessions[node] = s
	return s, nil
}

// draw chooses the next operation.
func (w *worker) draw() (*op, *object) {
	w.number++
	value := fmt.Sprintf("%d.%d", w.client, w.number)
	dice := w.rand.IntN(100)
	if dice < 10 {
		return &op{client: w.client, kind: opAdd, object: w.load.log.name, value: value}, w.load.log
	}
	b := w.load.objects[w.rand.IntN(len(w.load.objects))]
	o := &op{client: w.client, object: b.name}
	switch {
	case dice < 50:
		o.kind, o.value = opWrite, value
		if len(b.values) == 0 {
			o.kind, o.value = opCreate, keyExists
		}
	case dice < 62:
		o.kind = opRemove
	default:
		o.kind = opRead
		if len(b.values) > 1 && dice < 80 {
			o.part = b.values[w.rand.IntN(len(b.values))]
		}
	}
	return o, b
}
