package manifest

import (
	"context"
	"errors"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// maxBatchGroups limits the groups of one batch. Smaller plans use smaller batches, so that every
// worker's node gets some of the groups if the server does not spread them itself.
const maxBatchGroups = 50

var errResponseLost = errors.New("the response was lost")

// batch is one request that creates objects, with the steps that it replaces.
type batch struct {
	objects   []bulk.Object
	steps     []*Step
	uncertain bool // a response was lost, so the server may have created the objects
	done      bool
}

// add takes over the steps that create objects or give them their first settings.
func (b *batch) add(steps []Step) {
	for i := range steps {
		s := &steps[i]
		if s.creates != nil {
			b.objects = append(b.objects, *s.creates)
		}
		if s.creates != nil || s.initializes {
			b.steps = append(b.steps, s)
		}
	}
}

func (b *batch) send(c *client.Client) error {
	err := ops.CreateObjects(c, b.objects...)
	b.uncertain, b.done = b.uncertain || client.Unready(err), err == nil
	return err
}

// finish records the outcome in the steps. A step that is done has no function.
func (b *batch) finish(p *progress) {
	for _, s := range b.steps {
		if s.uncertain = s.uncertain || b.uncertain; b.done {
			s.do = nil
			p.record(s, nil)
			p.advance()
		} else if b.uncertain {
			p.record(s, errResponseLost)
		}
	}
}

// createInBatches creates the new groups of a large plan, many in one transaction. It returns the
// remaining steps. The steps of a batch that fails remain too: they either succeed group by group,
// or report the cause.
func (a *Applier) createInBatches(ctx context.Context, steps []Step, p *progress) []Step {
	var groups [][]Step
	for part := range chunksByGroup(steps) {
		if first := part[0].creates; first != nil && first.Class == bulk.ClassGroup {
			groups = append(groups, part)
		}
	}
	size := min(maxBatchGroups, len(groups)/workers)
	for worker := 0; size > 1 && len(groups) > 0 && ctx.Err() == nil; worker++ {
		var b batch
		for n := 0; n < size && len(groups) > 0 && len(b.objects) < bulk.MaxObjects/2; n, groups = n+1, groups[1:] {
			b.add(groups[0])
		}
		// A node that waits longer for its turn would have to read all objects again.
		err := a.Connect(ctx, worker%workers, b.send)
		if b.finish(p); errors.Is(err, ops.ErrNoBulk) || exit.Code(err) == exit.NoServer {
			break
		}
	}
	return slices.DeleteFunc(steps, func(s Step) bool { return s.do == nil })
}

// createTogether creates the new objects of one group in one transaction. The steps remain if the
// server cannot do that. They also remain if a lost response leaves the outcome unknown.
func (a *Applier) createTogether(ctx context.Context, c *client.Client, steps []Step, p *progress) error {
	var b batch
	if b.add(steps); len(b.steps) < 2 && !slices.ContainsFunc(b.objects, func(o bulk.Object) bool { return o.Spread }) {
		return nil
	}
	all := *b.steps[0]
	all.do = b.send
	err := a.doStep(ctx, c, &all)
	if b.finish(p); errors.Is(err, ops.ErrNoBulk) {
		return nil
	}
	if err != nil {
		p.record(&all, err)
	}
	return err
}
