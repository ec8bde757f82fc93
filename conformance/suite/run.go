package suite

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"sync"
	"time"

	"clusd/msrpc/ndr"
	"clusd/opnums/wire"
)

// Target describes the server under test and the accounts to use.
type Target struct {
	Host    string   // name or address, with the port of the endpoint mapper if that is not 135
	Admin   Account  // an account with full access
	Reader  *Account // a read-only account; optional
	Nobody  *Account // an account that can log on but has no rights; optional
	Spare   *Spare   // a node that may be stopped and evicted; optional
	Program string   // long-running command that exists on every node; if empty, resources stay offline
	Script  string   // Generic Script on every node that comes online but hangs when taken offline; optional

	// Adapter manipulates a node's adapter on a dedicated network. The verb is "add", "cut" (take
	// its link down) or "remove", which may be repeated. If Adapter is nil, networks are not
	// changed.
	Adapter func(ctx context.Context, verb string) error
	// Upgrade names a third-party resource type and the path of its binary on the node under test.
	// It is optional.
	Upgrade struct{ Type, Program string }

	// Relay returns the address to which datagrams for a server's UDP address are sent. It is
	// optional, and lets a test disturb the traffic.
	Relay func(address string) string

	Patience time.Duration // timeout for each call and each background operation; default 30 s
}

// Options selects the cases and controls how they run.
type Options struct {
	Match    *regexp.Regexp // matched against Case.ID; nil selects all cases
	Dialects []Dialect      // nil selects all dialects that the server supports
	Workers  int            // number of concurrent cases; default 8
	Force    bool           // assume that no other run is in progress, and clean up after an earlier one
	Progress func(done, of int, r *Result)
}

// Info is what a target reports about itself.
type Info struct {
	Cluster, Node        string
	Version              string
	Nodes                []string // nodes that are up
	Down                 []string
	Paused               []string // paused or joining nodes; cases do not touch them
	Networks, Interfaces []string
	Dialects             []Dialect
}

// runner is one run of the suite.
type runner struct {
	target     Target
	opts       Options
	info       *Info
	was        claimRecord
	spareState *spareState // nil without a spare node, or before it is stopped
}

// job is a case to run in one dialect.
type job struct {
	c *Case
	d Dialect
}

// Look queries a target for its identity, objects and supported dialects.
func Look(ctx context.Context, target Target) (*Info, error) {
	s, err := dial(ctx, &target, target.Admin, Dialect{Version: 3})
	if err != nil {
		return nil, err
	}
	defer s.close()
	info := &Info{Dialects: []Dialect{s.dialect}}
	for _, d := range []Dialect{{Version: 3, Syntax: ndr.NDR64}, {Version: 2}, {Version: 2, UDP: true}} {
		other, err := dial(ctx, &target, target.Admin, d)
		if err == nil && d.UDP {
			err = other.probe()
		}
		switch {
		case errors.Is(err, ErrDialect):
			continue
		case err != nil:
			return nil, fmt.Errorf("%s: %w", d, err)
		}
		other.close()
		info.Dialects = append(info.Dialects, d)
	}
	return info, info.read(s)
}

// probe makes a first call over UDP, where dialing sends nothing. It closes s if that fails. A
// server that ignores this client does not support the dialect for it.
func (s *Session) probe() error {
	s.timeout = min(s.timeout, 10*time.Second)
	_, err := s.call(&wire.GetClusterNameIn{})
	if err != nil {
		s.close()
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return ErrDialect
	}
	return err
}

// read fills i with the cluster's names, version, nodes, networks and interfaces.
func (i *Info) read(s *Session) error {
	out, err := s.call(&wire.GetClusterNameIn{})
	if err != nil {
		return fmt.Errorf("ask for the cluster's name: %w", err)
	}
	name := out.(*wire.GetClusterNameOut)
	i.Cluster, i.Node = name.ClusterName, name.NodeName
	if out, err = s.call(&wire.GetClusterVersion2In{}); err != nil {
		return fmt.Errorf("ask for the version: %w", err)
	}
	v := out.(*wire.GetClusterVersion2Out)
	i.Version = fmt.Sprintf("%s %d.%d.%d", v.VendorID, v.MajorVersion, v.MinorVersion, v.BuildNumber)
	for kind, list := range map[uint32]*[]string{1: &i.Nodes, 0x10: &i.Networks, 0x20: &i.Interfaces} {
		if *list, err = enumerate(s, kind); err != nil {
			return fmt.Errorf("list cluster objects: %w", err)
		}
	}
	all := i.Nodes
	i.Nodes = nil
	for _, node := range all {
		state, err := stateOfNode(s, node)
		if err != nil {
			return fmt.Errorf("state of %s: %w", node, err)
		}
		list := &i.Paused
		switch state {
		case nodeUp:
			list = &i.Nodes
		case nodeDown:
			list = &i.Down
		}
		*list = append(*list, node)
	}
	return nil
}

// single reports whether the cluster has exactly one node.
func (i *Info) single() bool { return len(i.Nodes)+len(i.Down)+len(i.Paused) == 1 }

// States of nodes ([MS-CMRP] 3.1.4.2.69).
const (
	nodeUp     = 0
	nodeDown   = 1
	nodePaused = 2
)

func stateOfNode(s *Session, name string) (uint32, error) {
	out, err := s.call(&wire.OpenNodeIn{NodeName: name})
	if err != nil {
		return 0, err
	}
	state, err := s.call(&wire.GetNodeStateIn{Node: out.(*wire.OpenNodeOut).Node})
	if err != nil {
		return 0, err
	}
	return state.(*wire.GetNodeStateOut).State, nil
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
	total := len(together) + len(alone) + len(slices.Concat(late[:]...))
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
			opts.Progress(len(report.Results)+len(report.LeftOut), total, &result)
		}
	}
	report.Took = time.Since(report.Began)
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
// are encoded alike.
func (r *runner) plan() (together, alone []job, late [phases][]job) {
	refused := map[int]bool{}
	for _, c := range Cases() {
		if r.opts.Match != nil && !r.opts.Match.MatchString(c.ID()) {
			continue
		}
		both := c.both || len(c.codes) > 0 && c.Only != 2 && c.phase == anytime && !refused[c.opnum]
		refused[c.opnum] = refused[c.opnum] || both && !c.both
		for _, d := range r.opts.Dialects {
			if !slices.Contains(c.versions(), d.Version) || d.Syntax == ndr.NDR64 && !both {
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

// execute runs jobs on a number of workers, numbered from first, and waits for them.
func (r *runner) execute(ctx context.Context, jobs []job, first, workers int, results chan<- Result) {
	queue := make(chan job)
	var all sync.WaitGroup
	for n := range workers {
		all.Go(func() {
			w := &worker{run: r, number: first + n, sessions: map[sessionKey]*Session{}, pools: map[*Session]*pool{}}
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
	serial   int // counter for unique names
	sessions map[sessionKey]*Session
	pools    map[*Session]*pool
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

// execute runs a case and removes the objects that it created.
func (w *worker) execute(ctx context.Context, j job) Result {
	began := time.Now()
	result := Result{Case: *j.c, Dialect: j.d}
	s, err := w.session(ctx, w.run.target.Admin, j.d)
	if err != nil {
		result.Faults = []string{"connect: " + err.Error()}
		return result
	}
	t := &T{Session: s, ctx: ctx, worker: w, known: map[any]object{}}
	t.run(j.c)
	if len(t.faults) > 0 {
		w.drop(s) // a call may still be outstanding
	}
	if err := w.clean(ctx, t); err != nil {
		t.Errorf("clean up: %v", err)
	}
	result.Faults, result.Lacks, result.Took = t.faults, t.lacks, time.Since(began)
	if d := deviations()[j.c.ID()]; len(t.faults) == 1 && t.faults[0] == d.fault {
		result.Known = d.why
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
