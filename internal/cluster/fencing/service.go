package fencing

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/resmon/types"
	"clusd/resmon/types/stonith"
)

// pollInterval is how often a node checks the records while it waits for a time to pass.
const pollInterval = 250 * time.Millisecond

// Loss is what the failover plan says about an incarnation that is Down.
type Loss struct {
	Seen     bool // the plan has had it Up, and now has it Down
	Disks    bool // disks, or groups with WaitForPowerOff, wait for the node
	Stopping bool // the node may still be stopping a group cleanly
}

// Planner connects a Service to the failover plan.
type Planner interface {
	// Loss reads what the plan says about a lost incarnation.
	Loss(tx *registry.Tx, lost failover.Place) (Loss, error)
	// Release tells the planner, when tx commits, that a device has switched an incarnation off.
	Release(tx *registry.Tx, lost failover.Place, attempt uint64, device string) error
}

// Result is the outcome of one use of a device.
type Result string

// The results.
const (
	Confirmed Result = "confirmed"
	Failed    Result = "failed"
	Late      Result = "late" // the agent ended after the cluster had given up on it
)

// Service is one node's part in fencing. It uses no CPU while all nodes are Up.
type Service struct {
	db       *clusdb.DB
	planner  Planner
	findType func(name string) (types.Info, error)
	log      zerolog.Logger
	wake     chan struct{}

	seen map[sighting]time.Time // when each was first seen; owned by Run

	mu      sync.Mutex // guards what follows
	busy    map[uint32]bool
	results map[Result]uint64
}

// sighting is something that a node measures time from: an open attempt, or a failure.
type sighting struct {
	target      uint32
	attempt     uint64
	incarnation uint64
	failures    int
}

// New returns a Service. It does nothing until Run is called.
func New(db *clusdb.DB, planner Planner, findType func(name string) (types.Info, error), log zerolog.Logger) *Service {
	return &Service{
		db: db, planner: planner, findType: findType, log: log, wake: make(chan struct{}, 1),
		busy: map[uint32]bool{}, results: map[Result]uint64{Confirmed: 0, Failed: 0, Late: 0},
	}
}

// Results returns how often this process has had each result.
func (s *Service) Results() map[Result]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.results)
}

func (s *Service) count(r Result) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.results[r]++
}

// Wake makes the service check for work. It does not block.
func (s *Service) Wake() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Concerns reports whether a change of the database may give the service work. Changes of the
// plan are not included.
func Concerns(o *registry.ChangeOp) bool {
	switch o.Kind { //nolint:exhaustive // no other change matters
	case registry.NodeUp, registry.NodeDown:
		return true
	case registry.VolatileSet:
		return strings.HasPrefix(o.Value.Name, recordsAt)
	case registry.ValueSet:
		name := o.Value.Name
		return strings.EqualFold(name, stonith.Plugs) || strings.EqualFold(name, stonith.FenceAlways) || name == schema.ValPersistentState
	}
	return false
}

// Run fences nodes until ctx ends. It returns when its agents have ended.
func (s *Service) Run(ctx context.Context) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	for ctx.Err() == nil {
		began := time.Now()
		w, err := s.findWork()
		if err != nil {
			s.log.Debug().Err(err).Msg("failed to read the fencing records")
		}
		// A search may read all resources, so searches get at most 20% of a CPU.
		rest := 4 * time.Since(began)
		for _, x := range w.expired {
			s.abandon(ctx, x)
		}
		for _, node := range w.targets {
			s.setBusy(node, true)
			attempts.Go(func() {
				s.fence(ctx, node)
				sleep(ctx, pollInterval)
				s.setBusy(node, false)
				s.Wake()
			})
		}
		sleep(ctx, rest)
		var poll <-chan time.Time
		if err != nil || w.waits {
			poll = time.After(pollInterval)
		}
		select {
		case <-ctx.Done():
		case <-s.wake:
		case <-poll:
		}
	}
}

func (s *Service) setBusy(node uint32, busy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[node] = busy
}

func (s *Service) isBusy(node uint32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.busy[node]
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// work is what a node should do now.
type work struct {
	mayHaveDevices func() bool // reads all resources, once for all lost nodes of a search

	targets []uint32   // nodes to fence
	expired []sighting // attempts to abandon
	waits   bool       // more may become due without a change of the database
}

// findWork reads the local replica. The transactions that act on the result check it again.
func (s *Service) findWork() (w work, err error) {
	seen := map[sighting]time.Time{}
	passed := func(x sighting, d time.Duration) bool {
		if seen[x] = s.seen[x]; seen[x].IsZero() {
			seen[x] = time.Now()
		}
		over := time.Since(seen[x]) >= d
		w.waits = w.waits || !over
		return over
	}
	err = s.db.Local(func(tx *registry.Tx) error {
		nodes, failed := tx.NodeStates()
		if self, _ := nodeStates(nodes).of(s.db.NodeID()); failed != nil || !self.Up {
			return failed
		}
		w.mayHaveDevices = sync.OnceValue(func() bool {
			devices, unread := Devices(tx)
			return len(devices) > 0 || unread != nil
		})
		for _, n := range nodes {
			failed = errors.Join(failed, s.findWorkFor(tx, n, nodes, &w, passed))
		}
		return failed
	})
	if err == nil {
		s.seen = seen
	}
	return w, err
}

func (s *Service) findWorkFor(tx *registry.Tx, n registry.NodeState, nodes nodeStates, w *work, passed func(sighting, time.Duration) bool) error {
	r, err := Read(tx, n.Node)
	if err != nil {
		return err
	}
	for _, a := range r.Open {
		if x := (sighting{target: n.Node, attempt: a.ID}); passed(x, s.db.Constants().Stretch(a.Limit)+settleTime) {
			w.expired, w.waits = append(w.expired, x), true
		}
	}
	r.follow(n)
	if n.Node == s.db.NodeID() || r.running(nodes) || r.Device != "" || s.isBusy(n.Node) || n.Up && !r.Requested {
		return nil
	}
	if !passed(sighting{target: n.Node, incarnation: n.Incarnation, failures: r.Failures}, r.pause(s.db.NodeID())) {
		return nil
	}
	if !r.Requested && (n.Reason != lease.LeaseOver || !w.mayHaveDevices()) {
		return nil
	}
	now, later, err := s.needed(tx, n)
	if w.waits = w.waits || later; r.Requested || now {
		w.targets = append(w.targets, n.Node)
	}
	return err
}

// needed reports whether a node should be fenced now without a request, or will be once it has had
// the time to stop its groups cleanly.
func (s *Service) needed(tx *registry.Tx, n registry.NodeState) (now, later bool, err error) {
	if n.Up || n.Reason != lease.LeaseOver || !s.db.AllKnow(registry.FencingVersion) {
		return false, false, nil
	}
	_, devices, err := devicesOf(tx, n.Node)
	if err != nil || len(devices) == 0 {
		return false, false, err
	}
	loss, err := s.planner.Loss(tx, failover.Place{Node: n.Node, Incarnation: n.Incarnation})
	always := slices.ContainsFunc(devices, func(d Device) bool { return d.Properties.Number(stonith.FenceAlways) != 0 })
	wanted := err == nil && (loss.Disks || always && loss.Seen)
	return wanted && !loss.Stopping, wanted && loss.Stopping, err
}

// abandon closes an attempt whose node has not done so in time, so that the target can join again.
func (s *Service) abandon(ctx context.Context, x sighting) {
	ctx, cancel := context.WithTimeout(ctx, settleTime)
	defer cancel()
	err := s.db.Commit(ctx, who, func(tx *registry.Tx) error {
		return edit(tx, x.target, func(r *Record, _ registry.NodeState, _ nodeStates) error {
			r.abandon(x.attempt)
			return nil
		})
	})
	if err == nil {
		s.log.Warn().Uint32("target_id", x.target).Msg("gave up on a fencing attempt whose node has not reported a result")
	}
}
