package resmon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"clusd/resmon/guard"
	"clusd/resmon/internal/logstore"
	"clusd/resmon/internal/seal"
	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative pb/host.proto pb/type.proto

// Monitor runs the resources of this node. It is safe for concurrent use.
type Monitor struct {
	o      Options
	events *events
	ctx    context.Context // ends with the monitor
	end    context.CancelFunc
	leases chan guard.Lease // the newest lease, waiting to be sent to the guardian
	wg     sync.WaitGroup   // all goroutines except those of events and output
	output *logstore.Store  // nil without Options.OutputDir

	mu       sync.Mutex    // guards what follows, and the slots
	guardian *guardian     // nil while one is being replaced
	greeting *guardian     // a new guardian that has not answered yet, or nil
	changed  chan struct{} // closed and replaced when a guardian is set or finishes a forced stop
	slots    map[string]*slot
	hosts    map[string]*host
	lease    guard.Lease
	ending   string    // reason for the running forced stop, or ""
	endsBy   time.Time // latest end of that stop
	leaving  bool      // no more commands are run
	closing  bool      // the guardian is expected to exit

	suspensions suspensions
}

// withDefaults validates o and fills in defaults.
func (o Options) withDefaults() (Options, error) {
	if len(o.Dir) == 0 || len(o.Dir) > guard.MaxDir {
		return o, fmt.Errorf("the directory of the guardian, %q, must be a path of 1 to %d bytes: it holds sockets", o.Dir, guard.MaxDir)
	}
	if o.Program == nil {
		self, err := os.Executable()
		if err != nil {
			return o, fmt.Errorf("find this program: %w", err)
		}
		o.Program = []string{self}
	}
	if o.StopBudget == 0 {
		o.StopBudget = guard.DefaultStop
	}
	o.SuspendLimit = cmp.Or(o.SuspendLimit, guard.DefaultSuspendLimit)
	if o.HostMemory == 0 {
		o.HostMemory = 512 << 20
	}
	if o.HostSilence == 0 {
		o.HostSilence = 15 * time.Second
	}
	if o.Types == nil {
		var err error
		if o.Types, err = types.NewRegistry(types.Generic()); err != nil {
			return o, err
		}
	}
	if o.Log == nil {
		o.Log = func(string, string, map[string]string) {}
	}
	return o, nil
}

// Start starts or adopts the guardian. It returns once the resources of an earlier clusd have been
// stopped or adopted. ctx applies only to Start itself.
func Start(ctx context.Context, o Options) (*Monitor, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	m := &Monitor{
		o: o, events: newEvents(), leases: make(chan guard.Lease, 1), changed: make(chan struct{}),
		slots: map[string]*slot{}, hosts: map[string]*host{}, lease: guard.Lease{StopBudget: int64(o.StopBudget)},
	}
	if err = dropOldJournal(o.Dir); err != nil {
		return nil, err
	}
	if o.OutputDir != "" {
		m.output = logstore.New(o.OutputDir)
	}
	m.ctx, m.end = context.WithCancel(context.Background())
	g, err := m.connectGuardian(ctx)
	if err != nil {
		m.end()
		m.events.close()
		return nil, fmt.Errorf("start the guardian: %w", err)
	}
	if err := m.sealAdopted(ctx, g); err != nil {
		m.o.Log("warn", "secrets may stay in the journal in clear text until their resources stop", map[string]string{"error": err.Error()})
	}
	if err := errors.Join(m.adopt(ctx, g), m.readJournal(g.welcome.Left)); err != nil {
		g.link.Close()
		m.end()
		m.events.close()
		return nil, fmt.Errorf("adopt resources: %w", err)
	}
	m.inherit(g.welcome.Frozen)
	m.noteAllUnused()
	m.reportLeft(g.welcome.Left)
	m.reportLate(guard.TakeLateStops(o.Dir)...)
	m.setGuardian(g)
	m.wg.Go(m.sendLeases)
	m.wg.Go(m.watchGuardian)
	return m, nil
}

// Sweep stops the resources that were left when clusd and its guardian died together. It should run
// at once, because the next clusd may start only after the lease has ended. It does nothing while a
// guardian answers, and kills one that does not. It needs a dedicated process, which starts hosts
// as a guardian does.
func Sweep(o Options, as guard.Options) error {
	o, err := o.withDefaults()
	if err != nil {
		return err
	}
	if _, err = os.Stat(filepath.Join(o.Dir, guard.JournalOf)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err = errors.Join(err, dropOldJournal(o.Dir)); err != nil {
		return err
	}
	o.killHungGuardian()
	s := (&Monitor{o: o}).settings()
	s.Held.Until = guard.Now() + s.StopBudget // clusd has only just died
	return guard.Sweep(as, s)
}

func (m *Monitor) reportLeft(left []guard.Result) {
	for _, r := range left {
		if r.Reason != "" || !r.Proved {
			m.events.add(Event{Kind: FoundLeft, Resource: r.ID, Proved: r.Proved, Reason: r.Reason})
		}
		if !r.Proved {
			m.mu.Lock()
			s := m.slot(r.ID)
			s.dirty, s.stuck = true, true
			m.mu.Unlock()
		}
	}
}

// dropOldJournal removes a journal from before the last boot. None of its resources is running, but
// their types may be unable to prove that. A directory named after the boot ID identifies the boot;
// an older clusd does not create it.
func dropOldJournal(dir string) error {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil //nolint:nilerr // without a boot ID, keep the journal
	}
	at := filepath.Join(dir, "boot")
	now := filepath.Join(at, strings.TrimSpace(string(id)))
	if _, err = os.Stat(now); err == nil {
		return nil
	}
	if _, err = os.Stat(at); err == nil {
		err = errors.Join(
			os.RemoveAll(filepath.Join(dir, guard.JournalOf)), os.RemoveAll(filepath.Join(dir, guard.RootOf)), os.RemoveAll(at), // in this order
		)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.MkdirAll(now, 0o700)
}

// readJournal records which resources may be running, and the configuration with which they were
// started. left holds the results for those that the guardian stopped before it answered.
func (m *Monitor) readJournal(left []guard.Result) error {
	entries, err := guard.ReadJournal(m.o.Dir)
	for errors.Is(err, fs.ErrNotExist) { // the guardian has just removed an entry
		entries, err = guard.ReadJournal(m.o.Dir)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, e := range entries {
		at := slices.IndexFunc(left, func(r guard.Result) bool { return r.ID == e.ID })
		if at >= 0 && left[at].Proved {
			continue
		}
		s, ran := m.slot(e.ID), &pb.Resource{}
		s.dirty = true
		if protojson.Unmarshal(e.Resource, ran) == nil {
			s.ran = new(seal.Open(pb.ToResource(ran)))
			s.ran.Group, s.ran.StopTime = e.Group, time.Duration(e.StopTime)
		}
		// It failed, and the previous clusd did not notice or did not finish handling that.
		if at < 0 && !s.online && e.Number != 0 {
			if s.host == nil {
				s.spec = seal.Open(pb.ToResource(ran))
			}
			s.online, s.number, s.last = true, e.Number, max(s.last, e.Number)
			s.fail("its resource host had died, or could not stop it, when clusd was replaced")
		}
	}
	return err
}

// Lease tells the guardian that the incarnation's resources may run until the given time, in
// nanoseconds of CLOCK_BOOTTIME. An earlier end than the last one is ignored, unless the
// incarnation is new. An end of 0 means that the incarnation has ended, and stops everything at
// once. Lease does not block.
func (m *Monitor) Lease(incarnation uint64, until int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.lease.Incarnation == incarnation && until <= m.lease.Until && until != 0 {
		return
	}
	begins := guard.Now() >= m.lease.Until
	m.lease.Incarnation, m.lease.Until = incarnation, until
	m.pushLease()
	if begins {
		m.warm()
	}
}

// StopBudget replaces Options.StopBudget. A shorter budget applies at once, and a longer one from
// the next lease. 0 changes nothing.
func (m *Monitor) StopBudget(d time.Duration) {
	m.mu.Lock()
	changed := d != 0 && int64(d) != m.lease.StopBudget
	if changed {
		m.lease.StopBudget = int64(d)
	}
	if changed && m.lease.Until != 0 {
		m.pushLease()
	}
	m.mu.Unlock()
	if changed {
		saveBudget(m.o.Dir, d)
	}
}

// Peers replaces Options.Peers and Options.Alone.
func (m *Monitor) Peers(ctx context.Context, p guard.Peers) error {
	m.mu.Lock()
	m.o.Peers, m.o.Alone = p.Peers, p.Alone
	m.mu.Unlock()
	g, err := m.guardianNow(ctx)
	if err != nil {
		return err
	}
	return g.link.Call(ctx, guard.OpPeers, p, nil)
}

// pushLease queues the lease for sending. m.mu is held.
func (m *Monitor) pushLease() {
	select {
	case <-m.leases:
	default:
	}
	m.leases <- m.lease
}

// sendLeases sends leases to the guardian, and kills a guardian that does not answer.
func (m *Monitor) sendLeases() {
	for {
		select {
		case <-m.ctx.Done():
			return
		case l := <-m.leases:
			m.mu.Lock()
			g, next := m.guardian, m.greeting
			m.mu.Unlock()
			if g == nil {
				// It is stopping the old guardian's leftovers, and this lease extends its time; it
				// gets the newest lease again after it has answered.
				if next != nil {
					_ = next.link.Notify(guard.OpLease, l) // listen notices a lost guardian
				}
				continue
			}
			ctx, cancel := context.WithTimeout(m.ctx, 8*time.Duration(l.StopBudget))
			err := g.link.Call(ctx, guard.OpLease, l, nil)
			cancel()
			if errors.Is(err, context.DeadlineExceeded) {
				g.kill("it did not accept a lease in time")
			}
		}
	}
}

// Do starts a command without blocking. The result arrives as an event.
func (m *Monitor) Do(c Command) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slot(c.Resource.ID).take(c)
}

// Events returns the events in order. They queue up without bound until they are received. The
// channel is closed after Stop or Detach.
func (m *Monitor) Events() <-chan Event { return m.events.out }

// Control passes a control code to a resource or type, and returns the output and a Win32 code.
// Code 1 (ERROR_INVALID_FUNCTION) selects the default handling. An error means that the host could
// not be asked.
func (m *Monitor) Control(ctx context.Context, r ControlRequest) (out []byte, code uint32, err error) {
	const leftToDefault = 1
	var h *host
	if r.Resource.ID == "" {
		h, err = m.typeHost(ctx, r.Resource.Type)
	} else {
		h, err = m.resourceHost(r.Resource)
	}
	if err != nil {
		return nil, 0, fmt.Errorf("control code %#x: %w", r.Code, err)
	}
	limit := positive(r.Resource.DeadlockTimeout, types.DefaultDeadlockTimeout)
	if h == nil {
		return nil, leftToDefault, nil
	}
	if r.Code == types.ControlNotify { // the caller's timeout is no reason to kill the host
		var stop context.CancelFunc
		ctx, stop = withoutDeadline(ctx)
		defer stop()
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, errDeadlock)
	defer cancel()
	a, err := h.client.Control(ctx, &pb.ControlRequest{Id: r.Resource.ID, Type: r.Resource.Type, Code: r.Code, In: r.In})
	if err != nil {
		if errors.Is(context.Cause(ctx), errDeadlock) || overdue(ctx, err) {
			h.kill(fmt.Sprintf("control code %#x did not return", r.Code), r.Resource.ID)
		}
		return nil, 0, fmt.Errorf("control code %#x: %w", r.Code, err)
	}
	return a.GetOut(), a.GetCode(), nil
}

// resourceHost returns the host that answers control codes for a resource, or nil. A resource that
// is not online is opened or reconfigured first, because clients query disks before they bring them
// online. During that, resourceHost acts as the slot's worker, so commands wait.
func (m *Monitor) resourceHost(r Resource) (*host, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.slot(r.ID)
	if s.working || m.leaving || s.host != nil && s.dirty {
		return s.host, nil
	}
	s.working, s.spec = true, r
	m.mu.Unlock()
	// Not the client's context: an interrupted Open could race with the next one.
	err := s.open(m.ctx)
	m.mu.Lock()
	s.working = false
	if len(s.queue) > 0 && !m.leaving {
		s.start()
	}
	if refused := (*types.Failure)(nil); errors.As(err, &refused) {
		return nil, nil // it cannot be opened here, so the type cannot answer
	}
	return s.host, err
}

// typesHost names the host that answers control codes for types as a whole. A hang there affects no
// resource.
const typesHost = "types" + hostGeneration

// hostGeneration is part of the names of all shared hosts. Raise it when a type gets a property or
// a duty that an earlier host would ignore. What starts after a reload then gets a new host.
const hostGeneration = "5"

// typeHost returns the host that answers for a type, or nil if the type has no control codes.
func (m *Monitor) typeHost(ctx context.Context, name string) (*host, error) {
	kind, err := m.o.Types.Find(name)
	if errors.Is(err, types.ErrUnknownType) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if _, answers := kind.Code.(types.TypeController); !answers {
		return nil, nil
	}
	return m.hostNamed(ctx, m.common(typesHost))
}

// common returns the full name of a shared host. A host keeps the type directories that it was
// started with, so the name includes a hash of HostArgs. After a reload with other directories, the
// next request starts a new host. The hash covers OutputDir and hostGeneration too, so that a host
// of an earlier release gets no more resources.
func (m *Monitor) common(name string) string {
	if len(m.o.HostArgs) == 0 {
		return name
	}
	h := fnv.New32a()
	_, _ = fmt.Fprintf(h, "%q %q %s", m.o.HostArgs, m.o.OutputDir, hostGeneration) // never fails
	return fmt.Sprintf("%s-%08x", name, h.Sum32())
}

// Status returns the current state of the monitor.
func (m *Monitor) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Status{Unfenced: true}
	if g := m.guardian; g != nil {
		w := g.welcome // an adopted guardian may predate the options
		s.Watchdog = w.Watchdog && w.Seconds != 0 && w.Seconds < guard.SlowWatchdog
		s.Unfenced = w.SelfFence == "" && !s.Watchdog
		s.Guardian, s.Cgroups, s.Locked = g.welcome.Process, g.welcome.Root.Cgroup != "", g.welcome.Locked
	}
	m.suspensions.show(&s)
	count := map[*host]int{}
	for id, slot := range m.slots {
		if slot.host != nil {
			count[slot.host]++
		}
		if slot.stuck {
			s.Leftovers = append(s.Leftovers, id)
		}
		if slot.isFrozen() {
			s.Frozen = append(s.Frozen, *slot.frozen)
		}
	}
	for name, h := range m.hosts {
		s.Hosts = append(s.Hosts, HostStatus{name, h.process, count[h]})
	}
	slices.Sort(s.Leftovers)
	slices.SortFunc(s.Hosts, func(a, b HostStatus) int { return strings.Compare(a.Name, b.Name) })
	return s
}

// Busy reports whether a resource is starting or stopping, which its own timeouts limit. Further
// attempts after a failed stop do not count.
func (m *Monitor) Busy() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, s := range m.slots {
		if s.working && s.dirty && !s.stuck {
			return true
		}
	}
	return false
}

// Detach leaves the resources running, for as long as the last lease allows, so that a later Start
// with Adopt can take them over. It neither waits for running commands nor reports their results.
func (m *Monitor) Detach(ctx context.Context) error {
	return m.leave(ctx, func(g *guardian) error {
		m.mu.Lock()
		lease := m.lease
		m.mu.Unlock()
		if lease.Incarnation != 0 { // the newest lease may not have been sent yet
			if err := g.link.Notify(guard.OpLease, lease); err != nil {
				return err
			}
		}
		return g.link.Call(ctx, guard.OpDetach, nil, nil)
	}, false)
}

// StopAll terminates all resources but keeps the monitor running. nil proves that all have stopped;
// an error names those that may still be running.
func (m *Monitor) StopAll(ctx context.Context) error {
	g, err := m.guardianNow(ctx)
	if err != nil {
		return err
	}
	var e guard.Ended
	if err := g.link.Call(ctx, guard.OpStopAll, nil, &e); err != nil {
		return fmt.Errorf("stop everything: %w", err)
	}
	return unproved(e.Results)
}

func unproved(results []guard.Result) error {
	var errs []error
	for _, r := range results {
		if !r.Proved {
			errs = append(errs, fmt.Errorf("resource %s is not proved stopped: %s", r.ID, r.Reason))
		}
	}
	return errors.Join(errs...)
}

// Stop terminates all resources and ends the guardian. The error names those that could not be
// proved stopped.
func (m *Monitor) Stop(ctx context.Context) error {
	m.flushOutput(ctx)
	var e guard.Ended
	err := m.leave(ctx, func(g *guardian) error { return g.link.Call(ctx, guard.OpStop, nil, &e) }, true)
	if err != nil {
		return fmt.Errorf("stop everything: %w", err)
	}
	return unproved(e.Results)
}

// leave sends the guardian its last request and ends the monitor. ends says whether the guardian
// exits after that request. A guardian that dies meanwhile is replaced first.
func (m *Monitor) leave(ctx context.Context, goodbye func(*guardian) error, ends bool) error {
	m.mu.Lock()
	m.leaving = true
	m.mu.Unlock()
	var g *guardian
	err := link.ErrClosed
	for errors.Is(err, link.ErrClosed) {
		var none error
		if g, none = m.guardianNow(ctx); none != nil {
			return none
		}
		if err = goodbye(g); errors.Is(err, link.ErrClosed) {
			m.awaitLoss(g)
		}
	}
	m.mu.Lock()
	m.closing = true
	m.mu.Unlock()
	m.end()
	g.link.Close()
	if err == nil && ends {
		g.awaitEnd(ctx)
	}
	m.mu.Lock()
	for _, h := range m.hosts {
		_ = h.conn.Close() // this does not affect the process
	}
	m.mu.Unlock()
	close(m.events.drop)
	m.events.close()
	m.wg.Wait()
	return err
}

// awaitLoss waits until g, whose link has ended, is no longer the current guardian.
func (m *Monitor) awaitLoss(g *guardian) {
	for {
		m.mu.Lock()
		lost := m.guardian != g
		m.mu.Unlock()
		if lost {
			return
		}
		time.Sleep(time.Millisecond)
	}
}
