package suite

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Options selects the cases and controls how they run.
type Options struct {
	Match    *regexp.Regexp // matched against Case.ID; nil selects all cases
	Dialects []Dialect      // nil selects all dialects that the server supports
	Workers  int            // number of concurrent cases; default 8
	Force    bool           // assume that no other run is in progress, and clean up after an earlier one
	Progress func(done, of int, r *Result)

	Deviations []Deviation // the failures to excuse

	DialSecond SecondDialer // for the cases of the kind Codec, which are not checked without it
}

// runner is one run of the suite.
type runner struct {
	target     Target
	opts       Options
	info       *Info
	was        claimRecord
	names      atomic.Int64 // counter for unique names
	outage     *outage      // nil until it has been observed
	spareState *spareState  // nil without a spare node, or before it is stopped
	restart    restartState

	interfaceNumbering string // the source of the server's numbers for states of interfaces, once known
}

// job is a case to run in one dialect.
type job struct {
	c *Case
	d Dialect
}

// refresh reloads r.info.
func (r *runner) refresh(s *Session) error {
	now := Info{Dialects: r.info.Dialects}
	err := now.read(s)
	*r.info = now
	return err
}

// enumerate lists the names of all objects of a type (CLUSTER_ENUM).
func enumerate(s *Session, kind uint32) ([]string, error) {
	out, err := s.call(&wire.CreateEnumIn{Type: kind})
	if err != nil {
		return nil, err
	}
	var names []string
	if list := out.(*wire.CreateEnumOut).Enum; list != nil {
		for _, e := range list.Entries {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// Run runs the cases. Failures of the server are recorded in the report. A non-nil error means that
// there is no report, that the run ended early, or that it could not clean up.
func Run(ctx context.Context, target Target, opts Options) (*Report, error) {
	info, err := Look(ctx, target)
	if err != nil {
		return nil, err
	}
	if opts.Dialects == nil {
		opts.Dialects = info.Dialects
	}
	if opts.Workers == 0 {
		opts.Workers = 8
	}
	r := &runner{target: target, opts: opts, info: info}
	before, err := r.acquire(ctx)
	if err != nil {
		return nil, err
	}
	report := &Report{Info: *info, Began: time.Now()}
	together, alone, late := r.plan()
	planned := slices.Concat(together, alone, slices.Concat(late[:]...))
	results := make(chan Result)
	var broken error
	go func() {
		defer close(results)
		r.execute(ctx, together, 1, opts.Workers, results)
		r.execute(ctx, alone, 0, 1, results)
		broken = r.executeLatePhases(ctx, &late, results)
	}()
	for result := range results {
		if result.Lacks == "" {
			report.Results = append(report.Results, result)
		} else {
			report.LeftOut = append(report.LeftOut, result)
		}
		if opts.Progress != nil {
			opts.Progress(len(report.Results)+len(report.LeftOut), len(planned), &result)
		}
	}
	report.Took = time.Since(report.Began)
	report.addUnreached(planned, errors.Join(context.Cause(ctx), broken))
	report.sort()
	return report, errors.Join(ctx.Err(), broken, r.release(ctx, before))
}

// inventory lists all cluster objects and the keys directly under the registry root.
func inventory(s *Session) ([]string, error) {
	all, err := enumerate(s, 0x3f) // of all classes
	for _, list := range []func(*Session) ([]string, error){listSets, listKeys} {
		more, lerr := list(s)
		all, err = append(all, more...), errors.Join(err, lerr)
	}
	slices.Sort(all)
	return all, err
}

// plan selects the jobs to run. In NDR64 it runs only one refusal per method, because all refusals
// are encoded alike. Over UDP, the cases of the control methods stand for those of all codes.
func (r *runner) plan() (together, alone []job, late [phases][]job) {
	refused := map[int]bool{}
	for _, c := range Cases() {
		if r.opts.Match != nil && !r.opts.Match.MatchString(c.ID()) {
			continue
		}
		both := c.both || len(c.codes) > 0 && c.Only != 2 && c.phase == anytime && !refused[c.opnum]
		refused[c.opnum] = refused[c.opnum] || both && !c.both
		overUDP := c.Kind != Control && c.Kind != Property && !c.tcpOnly
		for _, d := range r.opts.Dialects {
			skipsSyntax := d.Syntax == ndr.NDR64 && !both
			skipsTransport := d.UDP && !overUDP
			if !slices.Contains(c.versions(), d.Version) || skipsSyntax || skipsTransport {
				continue
			}
			switch j := (job{&c, d}); {
			case c.phase != anytime:
				late[c.phase] = append(late[c.phase], j)
			case c.Alone:
				alone = append(alone, j)
			default:
				together = append(together, j)
			}
		}
	}
	return together, alone, late
}

// overTCP marks a case that does not run over UDP.
func overTCP(c Case) Case { c.tcpOnly = true; return c }

// execute runs jobs on a number of workers, numbered from first, and waits for them.
func (r *runner) execute(ctx context.Context, jobs []job, first, workers int, results chan<- Result) {
	queue := make(chan job)
	var all sync.WaitGroup
	for n := range workers {
		all.Go(func() {
			w := r.newWorker(first + n)
			defer w.close()
			for j := range queue {
				if ctx.Err() == nil {
					results <- w.execute(context.WithoutCancel(ctx), j) // finish the case, so that it undoes its changes
				}
			}
		})
	}
	for _, j := range jobs {
		if ctx.Err() != nil {
			break
		}
		queue <- j
	}
	close(queue)
	all.Wait()
}

// sessionKey identifies a session by account and dialect.
type sessionKey struct {
	account Account
	dialect Dialect
}

// worker runs cases one at a time and reuses its sessions.
type worker struct {
	run      *runner
	number   int
	sessions map[sessionKey]*Session
	pools    map[*Session]*pool
}

func (r *runner) newWorker(number int) *worker {
	return &worker{run: r, number: number, sessions: map[sessionKey]*Session{}, pools: map[*Session]*pool{}}
}

// pool holds the objects that the cases of a session share.
type pool struct {
	shared map[sharedKey]reflect.Value
	known  map[any]object
}

func (w *worker) pool(s *Session) *pool {
	p := w.pools[s]
	if p == nil {
		p = &pool{map[sharedKey]reflect.Value{}, map[any]object{}}
		w.pools[s] = p
	}
	return p
}

// close closes the sessions. Their shared objects are removed later, by sweep.
func (w *worker) close() {
	for _, s := range w.sessions {
		s.close()
	}
}

func (w *worker) session(ctx context.Context, a Account, d Dialect) (*Session, error) {
	s := w.sessions[sessionKey{a, d}]
	if s != nil {
		return s, nil
	}
	s, err := dial(ctx, &w.run.target, a, d)
	if err == nil {
		w.sessions[sessionKey{a, d}] = s
	}
	return s, err
}

// drop closes and forgets a session that may be broken.
func (w *worker) drop(s *Session) {
	s.close()
	delete(w.pools, s)
	for k, have := range w.sessions {
		if have == s {
			delete(w.sessions, k)
		}
	}
}

// attempt is a job that has begun.
type attempt struct {
	job
	t     *T
	began time.Time
}

// execute runs a case and removes the objects that it created.
func (w *worker) execute(ctx context.Context, j job) Result { return w.finish(ctx, w.begin(ctx, j)) }

// begin runs a case. The objects that it has created stay until finish.
func (w *worker) begin(ctx context.Context, j job) *attempt {
	a := &attempt{j, &T{ctx: ctx, worker: w}, time.Now()}
	w.perform(ctx, a, j.c.Run)
	return a
}

// perform runs a part of a case on the worker's session.
func (w *worker) perform(ctx context.Context, a *attempt, part func(*T)) {
	t := a.t
	s, err := w.session(ctx, w.run.target.Admin, a.d)
	if err != nil {
		t.Errorf("connect: %v", err)
		return
	}
	for _, reused := range w.sessions {
		clear(reused.sent)
	}
	t.Session, t.known, t.waiting = s, map[any]object{}, nil
	t.run(&Case{Run: part})
	t.collectCalls()
	if len(t.faults) > 0 {
		w.drop(s) // a call may still be outstanding
	}
}

// collectCalls adds the requests that the sessions of the case have sent to t.calls.
func (t *T) collectCalls() {
	for _, s := range slices.AppendSeq(slices.Clone(t.waiting), maps.Values(t.worker.sessions)) {
		t.calls.add(s.sent)
	}
}

// finish removes the objects of a case, and returns its result.
func (w *worker) finish(ctx context.Context, a *attempt) Result {
	t := a.t
	if err := w.clean(ctx, t); err != nil {
		t.Errorf("clean up: %v", err)
	}
	result := Result{Case: *a.c, Dialect: a.d, Faults: t.faults, Took: time.Since(a.began), calls: t.calls}
	result.Known = excuse(w.run.opts.Deviations, a.c.ID(), t.faults)
	if len(t.faults) == 0 { // a skip must not hide an earlier failure
		result.Lacks, result.NotImplemented = t.lacks, t.unimplemented
		result.WindowsNote = t.windowsNote
	}
	return result
}

func (t *T) run(c *Case) {
	defer func() {
		for _, s := range t.waiting {
			s.close()
		}
		if x := recover(); x != nil && x != any(stop{}) {
			t.Errorf("unusable response: %v", x) // for example, an empty or missing list
		}
	}()
	c.Run(t)
}

// clean runs a case's cleanup functions in reverse order.
func (w *worker) clean(ctx context.Context, t *T) error {
	var errs []error
	for range 2 { // a second pass removes objects that others depended on
		if len(t.undo) == 0 {
			return nil
		}
		janitor, err := w.session(ctx, w.run.target.Admin, Dialect{Version: 3})
		if err != nil {
			return err
		}
		var again []func(*Session) error
		errs = nil
		for _, undo := range slices.Backward(t.undo) {
			if err := undo(janitor); err != nil {
				again, errs = append(again, undo), append(errs, err)
			}
		}
		slices.Reverse(again)
		t.undo = again
		if slices.ContainsFunc(errs, func(err error) bool { return !errors.As(err, new(Status)) }) {
			w.drop(janitor) // the connection may be broken
		}
	}
	return errors.Join(errs...)
}

// sweep removes all objects whose names start with Prefix.
func sweep(s *Session) error {
	if err := dropOwnWitness(s); err != nil {
		return err
	}
	for _, class := range []struct {
		list   func(*Session) ([]string, error)
		remove func(*Session, string) error
	}{
		{func(s *Session) ([]string, error) { return enumerate(s, 8) }, removeGroup},
		{listSets, removeSet},
		{listSets, removeSet}, // second pass, for sets that others depended on
		{func(s *Session) ([]string, error) { return enumerate(s, 2) }, removeType},
		{listKeys, removeKey},
	} {
		all, err := class.list(s)
		if err != nil {
			return err
		}
		for _, name := range all {
			if !isOurs(name) {
				continue
			}
			if err := class.remove(s, name); err != nil && !same(err, Status(145)) {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}
