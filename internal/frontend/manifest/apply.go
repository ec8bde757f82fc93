package manifest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync"
	"time"

	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// Applier runs the steps of a plan.
type Applier struct {
	// Connect opens a connection for the worker with the given index and calls fn with it.
	Connect func(ctx context.Context, worker int, fn func(c *client.Client) error) error
	// RetryTimeout limits how long a step is retried while the cluster elects a leader or restarts.
	RetryTimeout time.Duration
	// Progress receives progress reports and notes.
	Progress io.Writer
	// Report, if set, receives the outcome of each step that has run, with the step's index. The error
	// client.Later is a success. A step whose batch has failed may be reported again. Calls do not
	// overlap.
	Report func(step int, err error)

	// creating lets one step at a time create an object. Creations through different nodes conflict,
	// and the cluster would commit each of them several times until it succeeds.
	creating sync.Mutex

	rehearses bool // the steps run in a dry run
}

// workers is the number of groups that are processed concurrently. The cluster commits concurrent
// changes in one batch.
const workers = 8

// Apply runs the steps phase by phase and reports progress. The steps of one group run in order.
func (a *Applier) Apply(ctx context.Context, steps []Step) error {
	p := &progress{out: a.Progress, report: a.Report, total: len(steps), began: time.Now()}
	steps = slices.Clone(steps)
	for i := range steps {
		steps[i].index = i
	}
	var err error
	for current := range phases {
		now := slices.DeleteFunc(slices.Clone(steps), func(s Step) bool {
			return s.phase != current || err != nil && !s.stops
		})
		if current == phaseConfigure {
			now = a.createInBatches(ctx, now, p)
		}
		err = cmp.Or(err, a.runPhase(ctx, now, p))
	}
	if err != nil && p.done > 0 && !a.rehearses {
		err = fmt.Errorf("%w\n%d of %d steps are done: remove the cause and run the command again", err, p.done, len(steps))
	}
	return err
}

func (a *Applier) runPhase(ctx context.Context, steps []Step, p *progress) error {
	queue := make(chan []Step, len(steps))
	for part := range chunksByGroup(steps) {
		queue <- part
	}
	close(queue)
	errs := make([]error, min(workers, len(queue)))
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() {
			if errs[i] = a.runWorker(ctx, i, queue, p); errs[i] != nil {
				for range queue { // drain the queue, so that the other workers stop after their current group
				}
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// chunksByGroup splits steps into consecutive runs that belong to one group.
func chunksByGroup(steps []Step) iter.Seq[[]Step] {
	return func(yield func([]Step) bool) {
		for len(steps) > 0 {
			n := 1
			for n < len(steps) && steps[n].group == steps[0].group {
				n++
			}
			if !yield(steps[:n]) {
				return
			}
			steps = steps[n:]
		}
	}
}

// runWorker runs the queued steps, one group at a time, on its own connection.
func (a *Applier) runWorker(ctx context.Context, worker int, queue <-chan []Step, p *progress) error {
	var failed error // hidden from Connect, which would continue with the next group at another node
	err := a.Connect(ctx, worker, func(c *client.Client) error {
		for steps := range queue {
			if failed = a.runGroup(ctx, c, steps, p); failed != nil {
				break
			}
		}
		return nil
	})
	return cmp.Or(exit.Classify(ctx, failed), err)
}

// runGroup runs the steps of one group. The first creation takes the later ones with it.
func (a *Applier) runGroup(ctx context.Context, c *client.Client, steps []Step, p *progress) error {
	first := slices.IndexFunc(steps, func(s Step) bool { return s.creates != nil })
	for i := range steps {
		if i == first {
			if err := a.createTogether(ctx, c, steps[i:], p); err != nil {
				return err
			}
		}
		if steps[i].do == nil {
			continue
		}
		err := a.doStep(ctx, c, &steps[i])
		p.record(&steps[i], err)
		if errors.Is(err, client.Later) {
			p.note(err)
		} else if err != nil {
			return err
		}
		p.advance()
	}
	return nil
}

// doStep runs one step. If the connection is lost, it retries at another node.
func (a *Applier) doStep(ctx context.Context, c *client.Client, s *Step) error {
	began := time.Now()
	responseLost := s.uncertain // a response was lost, so the server may have run the step
	try := func() error {
		if s.Action == "create" {
			a.creating.Lock()
			defer a.creating.Unlock()
		}
		err := s.do(c)
		if responseLost && (client.Exists(err) || errors.Is(err, s.done)) {
			return nil
		}
		responseLost = responseLost || client.Unready(err)
		return err
	}
	err := c.Do(ctx, try)
	if a.rehearses && errors.Is(err, s.early) { // a dry run finishes the pending work at once
		err = try()
	}
	for err != nil && (client.Unready(err) || errors.Is(err, client.Busy) || errors.Is(err, s.early)) && time.Since(began) < a.RetryTimeout && ctx.Err() == nil {
		ops.Sleep(ctx, a.RetryTimeout/100)
		err = c.Do(ctx, try)
	}
	if errors.Is(err, client.Pending) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.Description, err)
	}
	return nil
}

// progress prints about 20 progress reports. With fewer than 20 steps it reports only the end.
type progress struct {
	out    io.Writer
	report func(step int, err error) // may be nil
	total  int
	began  time.Time

	mu   sync.Mutex // guards done
	done int
}

// record passes on the outcome of a step.
func (p *progress) record(s *Step, err error) {
	if p.report == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.report(s.index, err)
}

func (p *progress) advance() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done++
	const times, fewSteps = 20, 100 // a short plan reports only its end
	if p.done != p.total && (p.total < fewSteps || p.done%(p.total/times) != 0) {
		return
	}
	spent := time.Since(p.began)
	left := spent * time.Duration(p.total-p.done) / time.Duration(p.done)
	fmt.Fprintf(p.out, "%d of %d steps done, about %s left\n", p.done, p.total, left.Round(time.Second))
}

// note prints a remark about a successful step.
func (p *progress) note(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(p.out, printable.String(err.Error()))
}
