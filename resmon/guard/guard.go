// Package guard implements the guardian: a small process that is the parent of all resource hosts,
// and that outlives clusd long enough to stop the resources that clusd started. It knows when the
// run lease ends, and starts stopping resources one stop budget earlier, whatever clusd does.
//
// One goroutine executes Run and stops resources. Others read each link (clusd's and each host's),
// reap children, feed the watchdog and write the log. guardian.mu guards their shared state. None
// of them waits for clusd.
package guard

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/link"
	"clusd/resmon/scope"
)

// Options are the settings that do not come from clusd.
type Options struct {
	// Reporter builds a Reporter from the peer data in Settings or OpPeers. It is called in
	// advance, because reporting must not depend on a disk. If it is nil, nothing is reported.
	Reporter func(peers string) (Reporter, error)
	Reboot   func() // resets the machine at once; nil is the real reset
}

// Reporter notifies the other nodes after this node's clusd has died, using this node's
// certificate. Both methods may retry until ctx ends.
type Reporter interface {
	// ServerDead reports that the clusd process has exited, so that other nodes stop waiting for
	// its replies.
	ServerDead(ctx context.Context, incarnation uint64) error
	// Stopped reports that all resources of the incarnation have stopped.
	Stopped(ctx context.Context, incarnation uint64) error
}

// Timeouts for reporting to the other nodes, and for waiting for an earlier guardian's lock.
const (
	reportTime = 10 * time.Second
	lockTime   = 20 * time.Second
)

// GCPercent is the GC target of the guardian and the hosts. They compute little, so memory matters
// more than CPU.
const GCPercent = 25

// guardian is the state of the process.
type guardian struct {
	Settings
	options       Options
	root          scope.Root
	journal       *journal
	reaper        *reaper
	alarm         *alarm
	logs          chan Log
	reviews       chan struct{}   // signals the loop to check the holds again
	left          chan *link.Conn // links to clusd that have ended
	restarts      chan restart    // requests of a clusd that follows a dead one
	quit          chan struct{}   // closed when clusd has asked the guardian to exit
	quitting      sync.Once
	reportCtx     context.Context // cancelled when a new clusd takes over reporting to the other nodes
	cancelReports context.CancelFunc
	locked        bool
	lastLogged    sync.Map // for logOnce: the context in which each message was last logged

	stops    sync.Mutex     // held by stopAll; guards orphans and unseen
	orphans  []int          // escaped processes that the last forced stop killed but did not see exit
	unseen   error          // why orphans may be incomplete
	scanning chan struct{}  // holds a token while killLost scans all processes
	writes   sync.Mutex     // held during journal writes, which may be slow; taken before mu
	clearing sync.WaitGroup // goroutines that remove stopped resources from the journal

	mu       sync.Mutex // guards what follows, StopBudget, SuspendLimit, SelfFence, HostArgs and Alone
	watchdog *watchdog  // or nil
	begun    bool       // the first Settings have arrived
	ready    bool       // and have been applied
	clusd    *link.Conn // nil while there is none
	server   int        // pidfd of clusd, or -1
	reporter Reporter   // or nil
	detached bool
	lease    Lease
	entries  map[string]*Entry
	hosts    map[string]*hosting
	stopping bool
	retrying bool  // stopOthers is running: nothing may start, but clusd keeps its hosts
	over     bool  // clusd has asked the guardian to exit, or is gone for good: nothing may start
	fired    bool  // a watchdog is about to reset the machine
	killed   []int // hosts that had not exited after the last forced stop killed them

	holds      map[string]*hold // for entries whose lease has ended
	outside    map[string]bool  // entries whose work only their stop program ends
	lastUntil  int64            // the end of the last lease; unlike lease.Until it survives the end of the incarnation
	turn       uint64           // numbers suspensions and resumptions for the hosts
	cleanStops int              // in progress
}

// hosting is a host that is starting, or has started once ready is closed.
type hosting struct {
	ready chan struct{}
	host  *host
	err   error
}

func newGuardian(o Options) (*guardian, error) {
	r, err := newReaper()
	if err != nil {
		return nil, err
	}
	a, err := newAlarm()
	if err != nil {
		return nil, err
	}
	g := &guardian{
		options: o, reaper: r, alarm: a, logs: make(chan Log, 256), left: make(chan *link.Conn, 16), quit: make(chan struct{}), scanning: make(chan struct{}, 1),
		reviews: make(chan struct{}, 1), entries: map[string]*Entry{}, hosts: map[string]*hosting{}, server: -1,
		restarts: make(chan restart),
	}
	if o.Reboot == nil {
		g.options.Reboot = g.reset
	}
	g.reportCtx, g.cancelReports = context.WithCancel(context.Background())
	return g, nil
}

// Run is the guardian's main function. clusd starts the process with a link on descriptor LinkFD.
// Run returns when there is nothing left to guard.
func Run(o Options) error {
	debug.SetGCPercent(GCPercent)
	// Catch and drop these signals. Ignoring them would be inherited by the resources' programs.
	// They are sent to a whole process group or terminal, so clusd gets them too.
	signal.Notify(make(chan os.Signal, 1), unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGPIPE)
	g, err := newGuardian(o)
	if err != nil {
		return err
	}
	// Running unlocked is better than not running; Welcome reports it.
	g.locked = lockMemory() == nil
	if g.locked {
		go keepLocked(time.Tick(relockInterval))
	}
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("-1000"), 0) // needs privilege
	f := os.NewFile(LinkFD, "link")
	conn, err := net.FileConn(f)
	_ = f.Close()
	if err != nil {
		return fmt.Errorf("the guardian is started by clusd only: %w", err)
	}
	g.serve(conn)
	return g.loop()
}

// loop waits for a reason to stop resources, and stops them.
func (g *guardian) loop() error {
	var again <-chan time.Time // set while resources are still running after the end of the lease
	// How often a retry has interrupted clusd's own stop, and when the next one may.
	cut, next := 0, time.Time{}
	for {
		select {
		case _, ok := <-g.alarm.c:
			if !ok {
				return errors.New("the timer has failed")
			}
			cut, next = 0, time.Time{}
			again = g.leaseEnds()
		case <-g.reviews:
			again = g.leaseEnds()
		case <-again:
			busy, others := g.clusdStops()
			if busy && time.Now().Before(next) {
				g.stopOthers(others)
				again = time.After(min(endAgain, time.Until(next)))
				continue
			}
			if busy {
				cut++
			}
			again = g.leaseEnds()
			next = time.Now().Add(endAgain << min(cut, endCuts))
		case conn := <-g.left:
			if !g.clusdLeft(conn) {
				continue
			}
			if restarted, err := g.end("clusd has died"); !restarted {
				return err
			}
		case <-g.quit:
			return g.finish()
		}
	}
}

// Resources that are still running after the end of the lease are retried every endAgain, because
// the obstacle may go away and the next lease may be far off. A resource that clusd is stopping may
// need more time, so it is left to clusd for a period that doubles with each retry.
const (
	endAgain = time.Second
	endCuts  = 9 // doublings; enough to outlast any Terminate, which DeadlockTimeout limits
)

const leaseOver = "the run lease ends" // reason for a stop at the end of the lease

// deadline returns when a stop that starts now must be complete: at the end of the lease, but at
// least one stop budget from now. Other nodes start nothing before the lease ends, unless they are
// told that everything has stopped, so after clusd's death a slow stop may use the whole lease. A
// live clusd keeps renewing its lease and waits for the result, so its deadline is capped.
func (g *guardian) deadline() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := Now()
	end := max(g.lease.Until, now+g.StopBudget)
	if g.clusd != nil {
		end = min(end, now+max(int64(freshTime), g.StopBudget))
	}
	return end
}

// clusdLeft handles the end of a link and reports whether clusd is gone for good. After that,
// nothing may start under its lease, because the other nodes are about to be told that this node
// has stopped.
func (g *guardian) clusdLeft(conn *link.Conn) (gone bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case conn == nil: // the lease that covered a reload has expired
		gone = g.detached
	case conn != g.clusd:
		// Not clusd's link, unless no hello has arrived yet: then it was our parent's.
		gone = !g.begun
	default:
		g.clusd = nil
		gone = !g.detached
	}
	g.over = g.over || gone
	return gone
}

// end stops everything, reports to the other nodes, and finishes. If it can freeze guests instead,
// it first waits for the next clusd, and returns true if that has taken over.
func (g *guardian) end(reason string) (restarted bool, err error) {
	g.mu.Lock()
	ready := g.ready
	g.mu.Unlock()
	if !ready {
		return false, errors.New("clusd died before anything was started; the next clusd will stop any leftover resources")
	}
	ctx, cancel := context.WithCancel(g.reportCtx)
	defer cancel()
	reported := make(chan struct{})
	go func() {
		defer close(reported)
		g.reportServerDead(ctx)
	}()
	g.freezeGuests()
	g.stopGently(reason)
	stopped := g.stopUntilDone(g.stopAwake, reason, g.deadline())
	if g.waitEnd() != 0 {
		if stopped && g.awaitRestart(ctx) {
			return true, nil
		}
		deadline := g.deadline()
		if stopped { // only frozen resources are left, so their hosts get the time to clean up
			deadline = Now() + int64(freshTime)
		}
		stopped = g.stopUntilDone(g.stopAll, reason, deadline)
	}
	if stopped {
		g.reportStopped(ctx)
	}
	g.awaitReport(reported)
	return false, g.finish()
}

// finish removes the guardian's files and cgroups. If the watchdog is about to fire, it blocks
// until the reset.
func (g *guardian) finish() error {
	g.reaper.killAll(time.Second)
	g.mu.Lock()
	until, w := g.lease.Until, g.watchdog
	left := len(g.entries) > 0 && (w != nil || g.SelfFence != "")
	g.mu.Unlock()
	if left { // the resources may run until the lease ends, and no longer
		time.Sleep(remaining(until))
		g.fence()
	}
	g.mu.Lock()
	fired := g.fired
	g.mu.Unlock()
	if fired {
		select {}
	}
	err := g.root.RemoveAll()
	g.mu.Lock()
	// Nothing carries this tag any more, and the next guardian may be able to use cgroups.
	if g.root.Cgroup == "" && len(g.entries) == 0 {
		err = errors.Join(err, os.Remove(filepath.Join(g.Dir, RootOf)))
	}
	g.mu.Unlock()
	if w != nil {
		err = errors.Join(err, w.disarm())
	}
	g.clearing.Wait()
	// Remove the socket just before the exit frees the lock, so that a missing socket means a free
	// lock.
	err = errors.Join(err, os.RemoveAll(filepath.Join(g.Dir, SocketOf)))
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.Spare && len(g.entries) == 0 {
		err = errors.Join(err, os.RemoveAll(g.Dir))
	}
	return err
}

// serve handles a connection from clusd or a would-be successor.
func (g *guardian) serve(conn net.Conn) {
	l := link.New(conn)
	go func() {
		_ = l.Serve(func(m link.Message) { g.fromClusd(l, m) }) // the cause does not matter
		g.left <- l
	}()
}

// fromClusd handles a message from clusd.
func (g *guardian) fromClusd(l *link.Conn, m link.Message) {
	g.mu.Lock()
	// The first hello is still being handled.
	attached := g.clusd == l || m.Op == OpLease && !g.begun
	free, ready := g.clusd == nil || g.detached, g.ready
	g.mu.Unlock()
	greets := m.Op == OpHello || m.Op == OpSucceed
	stopsOrphan := m.Op == OpStop && free
	switch {
	case m.Op == OpPing:
		l.Reply(m, nil, nil)
	case !attached && !greets && !stopsOrphan:
		l.Reply(m, nil, errors.New("say hello first"))
	case m.Op == OpStop:
		g.quitting.Do(func() { go g.stopAndQuit(l, m) })
	case m.Op == OpLease:
		var lease Lease
		err := m.Decode(&lease)
		switch {
		case err == nil && ready:
			err = g.setLease(lease)
		case err == nil:
			g.prolong(lease)
		}
		l.Reply(m, nil, err)
	case m.Op == OpDetach:
		g.mu.Lock()
		g.detached = true
		g.mu.Unlock()
		l.Reply(m, nil, nil)
	default:
		go func() { // may be slow or need the disk, and must not delay leases
			out, err := g.handleSlow(l, m)
			l.Reply(m, out, err)
		}()
	}
}

func (g *guardian) handleSlow(l *link.Conn, m link.Message) (any, error) {
	var s Settings
	var h HostReply
	var e Entry
	var p Peers
	var t Thaw
	err := fmt.Errorf("unknown message %q", m.Op)
	switch m.Op {
	case OpHello:
		if err = m.Decode(&s); err == nil {
			return g.hello(l, s)
		}
	case OpSucceed:
		if err = m.Decode(&s); err == nil {
			return g.succeed(l, s)
		}
	case OpThaw:
		if err = m.Decode(&t); err == nil {
			err = g.allowThaw(t)
		}
	case OpHost:
		if err = m.Decode(&h); err == nil {
			return g.findHost(h.Name)
		}
	case OpKill:
		if err = m.Decode(&h); err == nil {
			err = g.killHost(h)
		}
	case OpStopAll:
		return Ended{"clusd says so", g.stopAll("clusd says so", g.deadline())}, nil
	case OpStart:
		if err = m.Decode(&e); err == nil {
			err = g.start(e)
		}
	case OpForget:
		if err = m.Decode(&e); err == nil {
			err = g.forget(e.ID)
		}
	case OpPeers:
		if err = m.Decode(&p); err == nil {
			err = g.setPeers(p)
		}
	}
	return nil, err
}

// hello attaches the clusd at the other end of l to this guardian.
func (g *guardian) hello(l *link.Conn, s Settings) (*Welcome, error) {
	if s.Version != Version {
		return nil, fmt.Errorf("this guardian speaks version %d", Version)
	}
	g.mu.Lock()
	first := !g.begun
	if g.clusd != nil && !g.detached || g.stopping || g.over {
		g.mu.Unlock()
		return nil, errors.New("the guardian already has a clusd, or is stopping leftover resources")
	}
	if first { // before further leases arrive
		// A lease received meanwhile is newer.
		g.Settings, g.lease.Until = s, cmp.Or(g.lease.Until, s.Held.Until)
	}
	g.clusd, g.begun, g.detached, g.HostArgs, g.SuspendLimit = l, true, false, s.HostArgs, s.SuspendLimit
	g.mu.Unlock()
	w := &Welcome{Version: Version, Process: os.Getpid(), Locked: g.locked, Refusals: true}
	var err error
	if first {
		if err = lockDir(g.Dir); err == nil {
			w.Left, err = g.begin()
		}
		if err == nil {
			err = g.listen()
		}
	} else {
		g.logRejected(g.arm(s))
	}
	if err == nil {
		err = g.setPeers(Peers{s.Peers, s.Alone})
	}
	if !first { // not a reason to stop running resources
		g.logRejected(err)
		err = nil
	}
	g.watchServer(s.Process)
	w.Root = g.root
	g.mu.Lock()
	if w.SelfFence = g.SelfFence; g.watchdog != nil {
		w.Watchdog, w.Seconds = true, g.watchdog.seconds
	}
	g.ready = err == nil
	for _, h := range g.hosts {
		select {
		case <-h.ready:
			if h.err == nil {
				w.Hosts = append(w.Hosts, h.host.HostReply)
			}
		default:
		}
	}
	g.mu.Unlock()
	return w, err
}

// logRejected logs settings that cannot be applied on this machine. Welcome reports the effective ones.
func (g *guardian) logRejected(err error) {
	if err != nil {
		g.log("error", "not all settings were taken over", map[string]string{"error": err.Error()})
	}
}

// begin takes over the locked directory and stops the resources that an earlier guardian left in
// it.
func (g *guardian) begin() ([]Result, error) {
	go g.writeLogs()
	var err error
	if g.journal, err = openJournal(g.Dir); err != nil {
		return nil, err
	}
	entries, err := ReadJournal(g.Dir)
	if err != nil {
		return nil, err
	}
	if err = g.openRoot(len(entries) > 0); err != nil {
		return nil, err
	}
	g.logRejected(g.arm(g.Settings)) // before any slow step: a dead guardian's watchdog is still running
	return g.stopLeft(entries)
}

const noCgroupsWarning = "process trees are not held by control groups"

// openRoot finds or creates the root of the scopes. It reuses an earlier guardian's root only while
// processes may be in it or its tag is needed to find leftovers. That root may be in the session of
// an administrator who ran clusd by hand, and systemd kills everything in a session when it ends.
func (g *guardian) openRoot(left bool) error {
	name := filepath.Join(g.Dir, RootOf)
	if b, err := os.ReadFile(name); err == nil && json.Unmarshal(b, &g.root) == nil && g.root.Mark != "" {
		if g.root.Cgroup == "" { // the tag is the only way to find processes
			g.log("warn", noCgroupsWarning, map[string]string{"error": "an earlier run used none, and may have left processes behind"})
			return nil
		}
		if exists(g.root.Cgroup) || left && os.Mkdir(g.root.Cgroup, 0o755) == nil {
			return nil
		}
		// The old cgroup was removed when empty, or belongs to another machine or boot.
	}
	g.root = scope.Root{Mark: fmt.Sprintf("%d-%x", g.Node, Now())}
	if dir, err := scope.NewCgroup("clusd-" + g.root.Mark); err == nil {
		g.root.Cgroup = dir
	} else {
		g.log("warn", noCgroupsWarning, map[string]string{"error": err.Error()})
	}
	b, err := json.Marshal(g.root)
	if err != nil {
		return err
	}
	return os.WriteFile(name, b, 0o600)
}

func exists(dir string) bool {
	_, err := os.Stat(dir)
	return err == nil
}

// listen opens the socket by which a later clusd finds this guardian.
func (g *guardian) listen() error {
	name := filepath.Join(g.Dir, SocketOf)
	if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: name, Net: "unix"})
	if err != nil {
		return err
	}
	if err := os.Chmod(name, 0o600); err != nil {
		return err
	}
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			g.serve(conn)
		}
	}()
	return nil
}
