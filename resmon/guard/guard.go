// Package guard is the guardian: a small process that is the parent of all resource hosts and outlives clusd by as much as it
// takes to stop what clusd had started. It knows the end of the run lease, and begins to stop everything so long before it as
// stopping may take, whatever clusd does.
//
// Goroutines: one that runs Run and stops things, one reader per link (clusd's and each host's), one that reaps, one that pets
// the watchdog, one that writes the log. What they share is behind guardian.mu. None of them waits for clusd.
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

// Options are what the guardian does not get from clusd.
type Options struct {
	// Reporter makes one of what clusd handed over with Settings or OpPeers. It is called ahead of need: telling must not depend on
	// a disk. nil reports nothing.
	Reporter func(peers string) (Reporter, error)
	Reboot   func() // resets the machine at once; nil is the real reset
}

// Reporter tells the other nodes, under this node's certificate, what has become of it when its clusd is dead. Both calls may
// try until ctx ends.
type Reporter interface {
	// ServerDead says that the process of clusd has ended, so that nobody waits for its answers.
	ServerDead(ctx context.Context, incarnation uint64) error
	// Stopped says that nothing of the incarnation runs any more.
	Stopped(ctx context.Context, incarnation uint64) error
}

// How long the last steps of a guardian may take.
const (
	reportTime = 10 * time.Second
	lockTime   = 20 * time.Second
)

// GCPercent is for the guardian and the hosts, where memory counts more than the little that they compute.
const GCPercent = 25

// guardian is the state of the process.
type guardian struct {
	Settings
	options  Options
	root     scope.Root
	journal  *journal
	reaper   *reaper
	alarm    *alarm
	logs     chan Log
	reviews  chan struct{}   // holds a token when the loop should look at the holds again
	left     chan *link.Conn // links to clusd that have ended
	quit     chan struct{}   // closed when clusd has asked for the end
	quitting sync.Once
	alone    context.Context // ends when another clusd is there, which itself tells the other nodes what has become of this one
	relieve  context.CancelFunc
	locked   bool
	said     sync.Map // by text, what logNew has said last

	stops    sync.Mutex     // held by stopAll; guards orphans and unseen
	orphans  []int          // processes that had left the control groups, were killed when all was stopped last, and took long to end
	unseen   error          // why there may be others
	looking  chan struct{}  // holds one while killLost looks at all processes
	writes   sync.Mutex     // held while the journal is written, for as long as the disk takes; before mu
	clearing sync.WaitGroup // what takes stopped resources out of the journal

	mu       sync.Mutex // guards what follows, StopBudget, SuspendLimit, SelfFence, HostArgs and Alone
	watchdog *watchdog  // or nil
	begun    bool       // the first Settings are here
	ready    bool       // and what they say is done
	clusd    *link.Conn // nil while there is none
	server   int        // descriptor of clusd's process, or -1
	reporter Reporter   // or nil
	detached bool
	lease    Lease
	entries  map[string]*Entry
	hosts    map[string]*hosting
	stopping bool
	retrying bool  // some of what the end of the lease has left is stopped again: nothing begins, but clusd has its hosts
	over     bool  // clusd has asked for the end, or is gone for good: nothing starts any more
	fired    bool  // a watchdog is about to reset the machine
	killed   []int // hosts that hung in the kernel when all were killed last

	holds      map[string]*hold // of entries whose lease has ended
	lastUntil  int64            // the end of the last lease; unlike lease.Until it survives the end of the incarnation
	turn       uint64           // numbers suspensions and resumptions for the hosts
	cleanStops int              // in progress
}

// hosting is a host that is being started, or has been once ready is closed.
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
		options: o, reaper: r, alarm: a, logs: make(chan Log, 256), left: make(chan *link.Conn, 16), quit: make(chan struct{}), looking: make(chan struct{}, 1),
		reviews: make(chan struct{}, 1), entries: map[string]*Entry{}, hosts: map[string]*hosting{}, server: -1,
	}
	if o.Reboot == nil {
		g.options.Reboot = g.reset
	}
	g.alone, g.relieve = context.WithCancel(context.Background())
	return g, nil
}

// Run is the guardian's main function: clusd has started this process with a link as descriptor LinkFD. It returns when there is
// nothing left to guard.
func Run(o Options) error {
	debug.SetGCPercent(GCPercent)
	// Caught and dropped, not ignored, which the programs that hosts start would inherit.
	signal.Notify(make(chan os.Signal, 1), unix.SIGTERM, unix.SIGINT, unix.SIGHUP, unix.SIGPIPE) // they go to a whole group or terminal; clusd gets them too
	g, err := newGuardian(o)
	if err != nil {
		return err
	}
	g.locked = lockMemory() == nil                                   // a guardian that may not lock is better than none; Welcome reports it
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

// loop waits for a reason to stop everything.
func (g *guardian) loop() error {
	var again <-chan time.Time  // while something runs that the end of the lease should have stopped
	cut, next := 0, time.Time{} // tries that have cut clusd short; when it may be cut short again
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
			if g.clusdLeft(conn) {
				return g.end("clusd has died")
			}
		case <-g.quit:
			return g.finish()
		}
	}
}

// After the end of the lease what is left is stopped again, since what has hindered that may be gone, and no other lease may come for long. Only what
// clusd itself is stopping is left to it for a while, each time twice as long: that may need its time.
const (
	endAgain = time.Second
	endCuts  = 9 // until the pauses are long enough for any Terminate, which has DeadlockTimeout
)

const leaseOver = "the run lease ends" // why everything is stopped then

// deadline is when what begins to stop now has to be stopped: by the end of the lease, if that still holds. The other nodes start nothing
// before it, or before they are told that all is stopped; so a slow stop may have all of it once clusd is dead. A clusd that lives renews
// its lease and waits for the answer: it gets one soon.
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

// clusdLeft takes the end of a link and reports whether clusd is gone for good. Then nothing may start any more, whoever comes: the other
// nodes are about to be told so.
func (g *guardian) clusdLeft(conn *link.Conn) (gone bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case conn == nil: // the lease that was to bridge a restart is over
		gone = g.detached
	case conn != g.clusd:
		gone = !g.begun // it was never clusd's; but one that ends before the first greeting is that of the clusd that started us
	default:
		g.clusd = nil
		gone = !g.detached
	}
	g.over = g.over || gone
	return gone
}

// end stops everything, reports to the other nodes, and leaves.
func (g *guardian) end(reason string) error {
	g.mu.Lock()
	ready := g.ready
	g.mu.Unlock()
	if !ready {
		return errors.New("clusd has died before anything was started; what an earlier one left is stopped by the next")
	}
	told := make(chan struct{})
	go func() {
		defer close(told)
		g.tellServerDead()
	}()
	g.stopGently(reason)
	if g.stopUntilDone(reason, g.deadline()) {
		g.tellStopped()
	}
	g.awaitTold(told)
	return g.finish()
}

// finish ends the guardian's own traces. A guardian whose watchdog is to fire stays until it does.
func (g *guardian) finish() error {
	g.reaper.killAll(time.Second)
	g.mu.Lock()
	until, w := g.lease.Until, g.watchdog
	left := len(g.entries) > 0 && (w != nil || g.SelfFence != "")
	g.mu.Unlock()
	if left { // it may run until then, and no longer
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
	if g.root.Cgroup == "" && len(g.entries) == 0 { // the next one has nothing to find by this mark, and may have control groups
		err = errors.Join(err, os.Remove(filepath.Join(g.Dir, RootOf)))
	}
	g.mu.Unlock()
	if w != nil {
		err = errors.Join(err, w.disarm())
	}
	g.clearing.Wait()
	// The socket goes with the lock: who finds no socket finds the lock free.
	err = errors.Join(err, os.RemoveAll(filepath.Join(g.Dir, SocketOf)))
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.Spare && len(g.entries) == 0 {
		err = errors.Join(err, os.RemoveAll(g.Dir))
	}
	return err
}

// serve speaks to one clusd, or to what may become one.
func (g *guardian) serve(conn net.Conn) {
	l := link.New(conn)
	go func() {
		_ = l.Serve(func(m link.Message) { g.fromClusd(l, m) }) // why it ended makes no difference
		g.left <- l
	}()
}

// fromClusd handles a message.
func (g *guardian) fromClusd(l *link.Conn, m link.Message) {
	g.mu.Lock()
	attached := g.clusd == l || m.Op == OpLease && !g.begun // the first greeting is on its way to hello
	free, ready := g.clusd == nil || g.detached, g.ready
	g.mu.Unlock()
	switch {
	case !attached && m.Op != OpHello && (m.Op != OpStop || !free):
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
		go func() { // it takes time, or a disk; leases must not wait for it
			out, err := g.slowly(l, m)
			l.Reply(m, out, err)
		}()
	}
}

func (g *guardian) slowly(l *link.Conn, m link.Message) (any, error) {
	var s Settings
	var h HostReply
	var e Entry
	var p Peers
	err := fmt.Errorf("unknown message %q", m.Op)
	switch m.Op {
	case OpHello:
		if err = m.Decode(&s); err == nil {
			return g.hello(l, s)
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

// hello makes the other end of l the clusd of this guardian.
func (g *guardian) hello(l *link.Conn, s Settings) (*Welcome, error) {
	if s.Version != Version {
		return nil, fmt.Errorf("this guardian speaks version %d", Version)
	}
	g.mu.Lock()
	first := !g.begun
	if g.clusd != nil && !g.detached || g.stopping || g.over {
		g.mu.Unlock()
		return nil, errors.New("the guardian has a clusd already, or is stopping what one left")
	}
	if first { // before leases come
		g.Settings, g.lease.Until = s, cmp.Or(g.lease.Until, s.Held.Until) // what was told since is newer
	}
	g.clusd, g.begun, g.detached, g.HostArgs, g.SuspendLimit = l, true, false, s.HostArgs, s.SuspendLimit
	g.mu.Unlock()
	w := &Welcome{Version: Version, Process: os.Getpid(), Locked: g.locked}
	var err error
	if first {
		if err = lockDir(g.Dir); err == nil {
			w.Left, err = g.begin()
		}
		if err == nil {
			err = g.listen()
		}
	} else {
		g.missed(g.arm(s))
	}
	if err == nil {
		err = g.setPeers(Peers{s.Peers, s.Alone})
	}
	if !first { // no reason to stop what runs
		g.missed(err)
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

// missed tells of settings that this machine cannot have. Welcome says what there is.
func (g *guardian) missed(err error) {
	if err != nil {
		g.log("error", "not all settings were taken over", map[string]string{"error": err.Error()})
	}
}

// begin takes over the directory, which is locked, and stops what an earlier guardian has left in it.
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
	g.missed(g.arm(g.Settings)) // before anything takes time: the watchdog of a guardian that has died still counts
	return g.stopLeft(entries)
}

const ungrouped = "process trees are not held by control groups"

// openRoot finds the place of the scopes, or makes one. What an earlier guardian used is kept while processes may be in it, and for the mark of what it
// has left. It may be in the session of an administrator who ran clusd by hand, with which systemd ends all that is there.
func (g *guardian) openRoot(left bool) error {
	name := filepath.Join(g.Dir, RootOf)
	if b, err := os.ReadFile(name); err == nil && json.Unmarshal(b, &g.root) == nil && g.root.Mark != "" {
		if g.root.Cgroup == "" { // the mark is all by which processes are found
			g.log("warn", ungrouped, map[string]string{"error": "an earlier run had none, and may have left something"})
			return nil
		}
		if exists(g.root.Cgroup) || left && os.Mkdir(g.root.Cgroup, 0o755) == nil {
			return nil
		}
		// It went when it was empty, is another machine's, or of before a restart.
	}
	g.root = scope.Root{Mark: fmt.Sprintf("%d-%x", g.Node, Now())}
	if dir, err := scope.NewCgroup("clusd-" + g.root.Mark); err == nil {
		g.root.Cgroup = dir
	} else {
		g.log("warn", ungrouped, map[string]string{"error": err.Error()})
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

// listen lets a later clusd find this guardian.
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
