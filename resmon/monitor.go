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
	"clusd/resmon/link"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

//go:generate protoc --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative pb/host.proto pb/type.proto

// Monitor runs the resources of this node. Its methods may be called by any goroutine.
type Monitor struct {
	o      Options
	events *events
	ctx    context.Context // ends with the monitor
	end    context.CancelFunc
	leases chan guard.Lease // the newest, on its way to the guardian
	wg     sync.WaitGroup   // all goroutines but the one of events

	mu       sync.Mutex    // guards what follows, and the slots
	guardian *guardian     // nil while one is being replaced
	greeting *guardian     // a new one, which has not answered yet; or nil
	changed  chan struct{} // closed, and made anew, when guardian is set or has stopped everything
	slots    map[string]*slot
	hosts    map[string]*host
	lease    guard.Lease
	ending   string    // why the guardian is stopping everything; "" when it is not
	endsBy   time.Time // and when it has ended that at the latest
	leaving  bool      // no command is carried out any more
	closing  bool      // the end of the guardian is no loss

	suspensions suspensions
}

// withDefaults fills in what Options leave open.
func (o Options) withDefaults() (Options, error) {
	if len(o.Dir) == 0 || len(o.Dir) > guard.MaxDir {
		return o, fmt.Errorf("the directory of the guardian, %q, must be named in 1 to %d octets: it holds sockets", o.Dir, guard.MaxDir)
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

// Start starts the guardian, or finds the one that runs, and returns when what an earlier run of clusd left has been stopped
// or adopted. ctx bounds Start only.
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
	m.ctx, m.end = context.WithCancel(context.Background())
	g, err := m.meetGuardian(ctx)
	if err != nil {
		m.end()
		m.events.close()
		return nil, fmt.Errorf("start the guardian: %w", err)
	}
	if err := errors.Join(m.adopt(ctx, g), m.readJournal(g.welcome.Left)); err != nil {
		g.link.Close()
		m.end()
		m.events.close()
		return nil, fmt.Errorf("adopt resources: %w", err)
	}
	m.tellLeft(g.welcome.Left)
	m.setGuardian(g)
	m.wg.Go(m.sendLeases)
	return m, nil
}

// Sweep stops what a clusd has left that has died together with its guardian, at once: the next start may come when the lease is over. It does nothing
// while a guardian lives. It is for a process of its own, which starts hosts as a guardian does.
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
	s := (&Monitor{o: o}).settings()
	s.Held.Until = guard.Now() + s.StopBudget // it has just died
	return guard.Sweep(as, s)
}

func (m *Monitor) tellLeft(left []guard.Result) {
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

// dropOldJournal forgets what ran before this machine was started: none of it runs now, and a type that is asked to stop it may not be able
// to say so. A directory has the name of the boot; there is none if an older clusd wrote the journal.
func dropOldJournal(dir string) error {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return nil //nolint:nilerr // who cannot tell keeps the journal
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

// readJournal takes over what may run, and as what it was brought online. What the guardian has stopped before it answered is in left.
func (m *Monitor) readJournal(left []guard.Result) error {
	entries, err := guard.ReadJournal(m.o.Dir)
	for errors.Is(err, fs.ErrNotExist) { // the guardian has just taken one out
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
			s.ran = new(pb.ToResource(ran))
			s.ran.Group, s.ran.StopTime = e.Group, time.Duration(e.StopTime)
		}
		if at < 0 && !s.online && e.Number != 0 { // it has failed, which was not dealt with to the end, or not even seen
			if s.host == nil {
				s.spec = pb.ToResource(ran)
			}
			s.online, s.number, s.last = true, e.Number, max(s.last, e.Number)
			s.fail("its resource host had died, or could not stop it, when clusd was replaced")
		}
	}
	return err
}

// Lease tells the guardian that resources may run until an instant, in nanoseconds of CLOCK_BOOTTIME, as this incarnation.
// Ends that lie before the last one are ignored, unless the incarnation is new; an end of 0 says that the incarnation is over, and
// everything is stopped at once. It does not block.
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

// StopBudget replaces Options.StopBudget: a shorter one at once, a longer one from the next lease on; 0 changes nothing.
func (m *Monitor) StopBudget(d time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old := m.lease.StopBudget
	m.lease.StopBudget = cmp.Or(int64(d), old)
	if m.lease.StopBudget != old && m.lease.Until != 0 {
		m.pushLease()
	}
}

// Peers replaces Options.Peers and Options.Alone: what the guardian needs to report to the other nodes when this program is dead.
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

// pushLease puts the lease on its way. m.mu is held.
func (m *Monitor) pushLease() {
	select {
	case <-m.leases:
	default:
	}
	m.leases <- m.lease
}

// sendLeases passes leases on, and takes a guardian that does not answer for dead.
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
				if next != nil { // it is stopping what the last one left, and may take that long; it gets the newest once it has answered
					_ = next.link.Notify(guard.OpLease, l) // if it is gone, that is seen elsewhere
				}
				continue
			}
			ctx, cancel := context.WithTimeout(m.ctx, 8*time.Duration(l.StopBudget))
			err := g.link.Call(ctx, guard.OpLease, l, nil)
			cancel()
			if errors.Is(err, context.DeadlineExceeded) {
				g.kill("it did not take a lease")
			}
		}
	}
}

// Do carries out a command. It does not block; what becomes of the command is an event.
func (m *Monitor) Do(c Command) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.slot(c.Resource.ID).take(c)
}

// Events returns the events in order. They queue up without bound until they are received. The channel is closed after Stop or Detach.
func (m *Monitor) Events() <-chan Event { return m.events.out }

// Control passes a control code to the code of a type and returns its output and Win32 code. The code 1
// (ERROR_INVALID_FUNCTION) means that the type leaves it to the default. An error means that the host could not be asked.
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

// resourceHost returns the host that answers for a resource, or nil if none does. One that is not online is opened, or takes its new
// configuration: clients ask about disks before they bring them online. This stands in for the worker of the slot then, so that commands wait.
func (m *Monitor) resourceHost(r Resource) (*host, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.slot(r.ID)
	if s.working || m.leaving || s.host != nil && s.dirty {
		return s.host, nil
	}
	s.working, s.spec = true, r
	m.mu.Unlock()
	err := s.open(m.ctx) // not by the client's context: an Open that is cut short could meet the next one
	m.mu.Lock()
	s.working = false
	if len(s.queue) > 0 && !m.leaving {
		s.start()
	}
	if refused := (*types.Failure)(nil); errors.As(err, &refused) {
		return nil, nil // it cannot be opened here, so none of its code answers
	}
	return s.host, err
}

// typesHost is the name of the host that answers for types as a whole: code of a type that hangs there hangs no resource.
const typesHost = "types"

// typeHost returns the host that answers for a type, or nil for one that has no answers.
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

// common is the name of a host that is not a resource's own. It looks for types where it was told to when it was started; so after a reload
// with other folders the next that is needed is another one.
func (m *Monitor) common(name string) string {
	if len(m.o.HostArgs) == 0 {
		return name
	}
	h := fnv.New32a()
	_, _ = fmt.Fprintf(h, "%q", m.o.HostArgs) // never fails
	return fmt.Sprintf("%s-%08x", name, h.Sum32())
}

// Status returns what can be shown of the monitor.
func (m *Monitor) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := Status{Unfenced: true}
	if g := m.guardian; g != nil {
		w := g.welcome // an adopted one may be older than the options
		s.Unfenced = w.SelfFence == "" && (!w.Watchdog || w.Seconds == 0 || w.Seconds >= guard.SlowWatchdog)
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
	}
	for name, h := range m.hosts {
		s.Hosts = append(s.Hosts, HostStatus{name, h.process, count[h]})
	}
	slices.Sort(s.Leftovers)
	slices.SortFunc(s.Hosts, func(a, b HostStatus) int { return strings.Compare(a.Name, b.Name) })
	return s
}

// Detach leaves the resources running for a later Start with Adopt, for as long as the lease that was told last allows. Commands
// that run are not waited for, and what becomes of them is not told.
func (m *Monitor) Detach(ctx context.Context) error {
	return m.leave(ctx, func(g *guardian) error {
		m.mu.Lock()
		lease := m.lease
		m.mu.Unlock()
		if lease.Incarnation != 0 { // the newest may be behind on its way
			if err := g.link.Notify(guard.OpLease, lease); err != nil {
				return err
			}
		}
		return g.link.Call(ctx, guard.OpDetach, nil, nil)
	}, false)
}

// StopAll terminates everything, but keeps the monitor. nil is a proof that nothing runs; an error names what may.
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

// Stop terminates everything and ends the guardian. The error names what could not be proved stopped.
func (m *Monitor) Stop(ctx context.Context) error {
	var e guard.Ended
	err := m.leave(ctx, func(g *guardian) error { return g.link.Call(ctx, guard.OpStop, nil, &e) }, true)
	if err != nil {
		return fmt.Errorf("stop everything: %w", err)
	}
	return unproved(e.Results)
}

// leave says goodbye to the guardian, which ends by that or not, and ends the monitor. A guardian that dies meanwhile is replaced
// first.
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
		_ = h.conn.Close() // the process lives on or is dead
	}
	m.mu.Unlock()
	close(m.events.drop)
	m.events.close()
	m.wg.Wait()
	return err
}

// awaitLoss returns when a guardian whose link has ended is no longer the one that everybody talks to.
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
