// Package checkpoint has files and directories follow resources from node to node: what a resource's registry and crypto checkpoints
// name ([MS-CMRP] 3.1.1.1.1.1) is what it was when the resource ran last, whichever node it comes online on.
//
// It stands between the engine and the monitor. Before an Online it restores the files from the cluster database; while the resource
// is online it stores what has changed, each second; and when the resource is proved stopped it stores the last of it before the engine
// hears of that, so before another node may begin.
//
// A node that dies takes with it what was not stored yet: another node begins with what the database has. But when the resource comes
// online again where it died, the files of that node are the newer ones, and count.
//
// Files that the database never had are on one node only: they could not be stored, or were changed or made while the resource was not online there. The
// database knows what each node had when both were the same; a restore sets aside what is something else.
package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/failover/engine"
	"clusd/resmon"
)

// CheckCode is the control code that asks the node of a resource what speaks against a path as a checkpoint.
const CheckCode = 0x01a00411

// Monitor is the monitor of a node's resources whose files follow them.
type Monitor struct {
	engine.Monitor // what runs them

	db      *clusdb.DB
	local   func(func(tx *clusdb.Tx) error) error                      // db.Local
	sync    func(ctx context.Context, at string, was, is []file) error // syncFiles
	log     zerolog.Logger
	storing context.Context // ends when it is too late to store anything
	tooLate context.CancelFunc
	out     chan resmon.Event
	own     chan resmon.Event // events that no monitor made, on their way to out
	done    chan struct{}     // closed when nothing is handed on any more
	wg      sync.WaitGroup    // of the followers
	settled chan string       // resources whose last files are stored

	// of Run's goroutine, by resource
	said   map[string]status         // what its monitor has told last
	behind map[string][]resmon.Event // what waits until its last files are stored, from its stop on

	mu        sync.Mutex           // guards what follows
	at        map[string]*follower // by resource: from its Online until the next one, or until it is closed
	restoring map[string]bool      // resources whose files are being restored, also if nobody waits for that any more
}

// status is the part of events that says how a resource is.
type status struct {
	host        int
	text        string
	information uint64
}

// follower looks after the files of one resource, on a goroutine of its own and, when that has ended, on that of settle.
type follower struct {
	id     string
	number uint64 // of the Online; 0 when the resource was online before
	cancel context.CancelFunc
	over   chan struct{} // closed when its goroutine has ended

	// guarded by Monitor.mu
	ready   bool             // the files are restored, and the monitor has the Online
	queue   []resmon.Command // what was asked for before
	stopped bool             // the resource is, so its files here are no longer the newest

	listed  uint64            // when the paths were listed that the stamps are of
	stamps  map[string]stamp  // of what was compared with the database
	refused string            // why it has not the newest
	noted   map[string]string // by path: what the database has of that
}

// New makes a Monitor over another one, whose events nobody else takes. Run must run.
func New(m engine.Monitor, db *clusdb.DB, log zerolog.Logger) *Monitor {
	f := &Monitor{
		Monitor: m, db: db, local: db.Local, sync: syncFiles, log: log, at: map[string]*follower{}, restoring: map[string]bool{}, said: map[string]status{},
		behind: map[string][]resmon.Event{}, settled: make(chan string), out: make(chan resmon.Event), own: make(chan resmon.Event), done: make(chan struct{}),
	}
	f.storing, f.tooLate = context.WithCancel(context.Background())
	return f
}

// Events implements engine.Monitor.
func (m *Monitor) Events() <-chan resmon.Event { return m.out }

// lastStore is how long files may be stored after the end of the engine, and how long the last state of a resource's files is waited for: a file
// system may hang.
const lastStore = 5 * time.Second

// Run hands on events until the monitor has given its last one. After the end of ctx nobody takes them any more, but files
// are still stored.
func (m *Monitor) Run(ctx context.Context) {
	defer m.tooLate()
	defer m.await()
	defer close(m.done)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastStore, m.tooLate) })()
	in := m.Monitor.Events()
	for in != nil || len(m.behind) > 0 {
		select {
		case e, ok := <-in:
			if ok {
				m.take(ctx, e)
			} else {
				in = nil
			}
		case id := <-m.settled:
			waited := m.behind[id]
			delete(m.behind, id)
			m.pass(ctx, waited[0])
			for _, e := range waited[1:] {
				m.take(ctx, e)
			}
		case e := <-m.own:
			if e.Kind == resmon.StatusText {
				e = m.complete(e)
			}
			m.hand(ctx, e)
		}
	}
	m.abandon()
	close(m.out)
}

// take hands on an event of the monitor. That a resource is stopped waits until its files are stored, and so does what it says after that; other
// resources do not.
func (m *Monitor) take(ctx context.Context, e resmon.Event) {
	if waits, ok := m.behind[e.Resource]; ok {
		m.behind[e.Resource] = append(waits, e)
		return
	}
	f := m.stopped(e)
	if f == nil {
		m.pass(ctx, e)
		return
	}
	m.behind[f.id] = []resmon.Event{e}
	m.wg.Go(func() {
		m.settle(f)
		m.settled <- f.id
	})
}

func (m *Monitor) pass(ctx context.Context, e resmon.Event) {
	m.note(e)
	m.hand(ctx, e)
}

func (m *Monitor) hand(ctx context.Context, e resmon.Event) {
	select {
	case m.out <- e:
	case <-ctx.Done():
	}
}

// await waits for the followers, but not for long for one that hangs.
func (m *Monitor) await() {
	defer time.AfterFunc(lastStore, m.tooLate).Stop()
	over := make(chan struct{})
	go func() {
		defer close(over)
		m.wg.Wait()
	}()
	select {
	case <-over:
	case <-m.storing.Done():
	}
}

// note keeps what a monitor says of a resource's status: it says nothing twice.
func (m *Monitor) note(e resmon.Event) {
	s := m.said[e.Resource]
	if e.Host != 0 {
		s.host = e.Host
	}
	switch e.Kind { //nolint:exhaustive // the others do not bear the status
	case resmon.Closed:
		delete(m.said, e.Resource)
		return
	case resmon.Onlined, resmon.StatusText:
		s.text, s.information = e.Text, e.StatusInformation
	}
	m.said[e.Resource] = s
}

// complete adds to a text about checkpoints the rest of the resource's status, which the engine would take for changed. No text stands
// for the resource's own.
func (m *Monitor) complete(e resmon.Event) resmon.Event {
	s := m.said[e.Resource]
	e.Host, e.StatusInformation = s.host, s.information
	if e.Text == "" {
		e.Text = s.text
	}
	return e
}

// abandon ends the followers whose resources nobody tells of any more.
func (m *Monitor) abandon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.at {
		f.cancel()
	}
}

// tell hands on an event that no monitor made.
func (m *Monitor) tell(e resmon.Event) {
	select {
	case m.own <- e:
	case <-m.done:
	}
}

// Do implements engine.Monitor.
func (m *Monitor) Do(c resmon.Command) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.do(c)
}

// do is Do; m.mu is held.
func (m *Monitor) do(c resmon.Command) {
	f := m.at[c.Resource.ID]
	if f != nil && f.stopped && (c.Kind == resmon.Online || c.Kind == resmon.Close) {
		delete(m.at, f.id)
		f = nil
	}
	switch {
	case f != nil && !f.ready:
		f.queue = append(f.queue, c)
		if c.Kind == resmon.Terminate || c.Kind == resmon.Close {
			f.cancel()
		}
		return
	case f == nil && (c.Kind == resmon.Online || c.Kind == resmon.Configure) && m.names(c.Resource.ID):
		if c.Kind == resmon.Online {
			m.begin(c, false)
			return
		}
		m.begin(c, true) // its first checkpoint was added while it is online
	}
	m.Monitor.Do(c)
}

// names tells whether a resource has files that follow it.
func (m *Monitor) names(id string) bool {
	paths, _, err := m.paths(id)
	if err != nil {
		m.log.Error().Err(err).Str("resource", id).Msg("checkpoints not read")
	}
	return len(paths) > 0
}

// begin starts a follower with an Online, or for a resource that is online. m.mu is held.
func (m *Monitor) begin(c resmon.Command, online bool) {
	ctx, cancel := context.WithCancel(context.Background())
	f := &follower{id: c.Resource.ID, cancel: cancel, over: make(chan struct{}), ready: online, stamps: map[string]stamp{}}
	if !online {
		f.number = c.Number
	}
	m.at[f.id] = f
	m.wg.Go(func() {
		defer close(f.over)
		defer cancel()
		if online || m.bringOnline(ctx, f, c) {
			m.follow(ctx, f)
		}
	})
}

// lookEvery is how often files are looked at. A path that was stored has a rest in proportion to what that wrote on each node: a program may change
// one small file of it all the time.
const (
	lookEvery   = time.Second
	restPer     = 16_000 // octets for each second of the rest
	longestRest = time.Minute
)

func (c *contents) rest() time.Duration {
	octets := 0
	for _, f := range c.files {
		octets += len(f.Name) + len(f.Data)
	}
	return min(time.Duration(octets)*time.Second/restPer, longestRest)
}

// follow stores what changes until the resource is stopped.
func (m *Monitor) follow(ctx context.Context, f *follower) {
	tick := time.NewTicker(lookEvery)
	defer tick.Stop()
	said := ""
	for {
		switch err := m.keep(ctx, f, false); {
		case err == nil:
			said = ""
		case err.Error() != said && ctx.Err() == nil: // a database may be full for days
			said = err.Error()
			m.log.Warn().Err(err).Str("resource", f.id).Msg("changed files not stored")
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// changes are files that have changed since they were stored last.
type changes struct {
	list    []contents
	now     map[string]stamp
	refused map[string]string // by path: why it cannot be stored
}

// keep stores the files that have changed since they were stored last, and that this node has newer ones from now on. restored: they have just been.
func (m *Monitor) keep(ctx context.Context, f *follower, restored bool) error {
	c, err := m.changes(ctx, f, restored, false)
	if err != nil {
		return err
	}
	return m.save(ctx, f, c, m.db.NodeID(), restored)
}

// changes reads them. last: the resource is stopped. Then, and after a restore, files are compared with the database, not only with what the file system
// said of them. A path that is gone stays in the database: it comes back.
func (m *Monitor) changes(ctx context.Context, f *follower, restored, last bool) (c changes, err error) {
	whole := last || restored
	paths, listed, err := m.paths(f.id)
	if err != nil {
		return c, err
	}
	if listed != f.listed { // what was removed and added again is not in the database
		f.listed, f.stamps = listed, map[string]stamp{}
	}
	c.now, c.refused = map[string]stamp{}, map[string]string{}
	for _, path := range paths {
		if !whole && time.Now().Before(f.stamps[path].next) {
			continue
		}
		files, is, err := scan(path, whole)
		if err == nil && !whole && is.looks != f.stamps[path].looks {
			files, is, err = scan(path, true)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			c.refused[path] = err.Error()
		case is.looks != f.stamps[path].looks || whole:
			if err := m.compare(ctx, f.id, contents{path: path, files: files}, is, &c); err != nil {
				return c, err
			}
		}
	}
	if !last || len(c.refused) > 0 {
		m.syncChanged(ctx, c.list)
	}
	if !last && ctx.Err() != nil {
		return c, ctx.Err()
	}
	m.refuse(f, c.refused)
	return c, nil
}

// syncChanged is for files of a node that count as the newest when the resource starts there after a power cut: they must not be older than what the
// database has. A busy disk may take long for that, and is not waited for after the end of ctx.
func (m *Monitor) syncChanged(ctx context.Context, list []contents) {
	over := make(chan struct{})
	m.wg.Go(func() {
		defer close(over)
		for i := range list {
			c := &list[i] // the rest of it may be written meanwhile
			if c.files == nil || ctx.Err() != nil {
				continue
			}
			if err := m.sync(ctx, c.path, c.was, c.files); err != nil && ctx.Err() == nil {
				m.log.Warn().Err(err).Str("path", c.path).Msg("files of a checkpoint not synced")
			}
		}
	})
	select {
	case <-over:
	case <-ctx.Done():
	}
}

// compare adds what is at a path to the changes, if the database has something else.
func (m *Monitor) compare(ctx context.Context, id string, here contents, is stamp, c *changes) error {
	list, _, err := m.load(id, []string{here.path})
	if err != nil {
		return err
	}
	var has contents
	if len(list) > 0 {
		has = list[0]
	}
	here.was, here.mark = has.files, mark{is.holds, has.version, is.mounts}
	switch {
	case here.mark == has.mark:
	case reflect.DeepEqual(here.files, has.files):
		here.files = nil // the database has them
		c.list = append(c.list, here)
	case is.mounts < has.mark.mounts:
		c.refused[here.path] = here.path + " is on another file system than before: mount the one that it was on"
		return nil
	default:
		if err := m.copyNewer(ctx, &has, here.files, is); err != nil {
			c.refused[here.path] = fmt.Sprintf("%s is on another file system than before, and the files from there cannot be copied: %v", here.path, err)
			return nil
		}
		c.list = append(c.list, here)
		is.next = time.Now().Add(here.rest())
	}
	c.now[here.path] = is
	return nil
}

// copyNewer keeps what the database has of a path when a volume is mounted there that was missing: its files may be old, and are to be stored now.
func (m *Monitor) copyNewer(ctx context.Context, has *contents, here []file, is stamp) error {
	if has.mark == (mark{}) || is.mounts <= has.mark.mounts || !loses(has.files, here) {
		return nil
	}
	to, there, err := aside(has.path, has.files)
	if err == nil && !there {
		m.log.Warn().Str("path", has.path).Str("to", to).Msg("a volume was mounted there: its files take the place of those in the copy")
		err = restore(ctx, to, has.files)
	}
	return err
}

func (m *Monitor) save(ctx context.Context, f *follower, c changes, holder uint32, mark bool) error {
	if len(c.refused) > 0 && holder == 0 {
		holder = m.db.NodeID() // what the database lacks is not replaced here by what it has
	}
	whatever := func(string, string) bool { return true } // a reason may name another file each second
	if len(c.list) > 0 || mark || !maps.EqualFunc(c.refused, f.noted, whatever) {
		if err := m.store(ctx, f.id, c, holder, mark); err != nil {
			return err
		}
		f.noted = c.refused
	}
	maps.Copy(f.stamps, c.now)
	return nil
}

// refuse says in the resource's status why its files do not follow it, and when they do again.
func (m *Monitor) refuse(f *follower, why map[string]string) {
	text := strings.Join(slices.Sorted(maps.Values(why)), "\n")
	if text != "" {
		text = "checkpoint not taken: " + text
	}
	if text == f.refused {
		return
	}
	f.refused = text
	m.log.Warn().Str("resource", f.id).Str("reason", text).Msg("checkpoint")
	m.wg.Go(func() { m.tell(resmon.Event{Kind: resmon.StatusText, Number: f.number, Resource: f.id, Text: text}) })
}

// stopped gives the follower of a resource that an event says is stopped, once.
func (m *Monitor) stopped(e resmon.Event) *follower {
	switch e.Kind { //nolint:exhaustive // the others do not say that a resource is stopped
	case resmon.Stopped, resmon.Closed:
	case resmon.Failed, resmon.OnlineFailed:
		if !e.Proved {
			return nil
		}
	default:
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.at[e.Resource]
	if f == nil || !f.ready || f.stopped || e.Number < f.number {
		return nil
	}
	f.stopped = true // and known as such: its properties may change still
	return f
}

// settle stores the last state of the files of a resource that is stopped, before anybody hears of that. It does not wait for ever for a file system that
// hangs; what is read after that is not stored, since the resource may run elsewhere by then.
func (m *Monitor) settle(f *follower) {
	f.cancel()
	read := make(chan changes, 1)
	failed := make(chan error, 1)
	m.wg.Go(func() {
		<-f.over
		ctx, cancel := context.WithTimeout(m.storing, lastStore/2) // what is not synced by then is stored all the same
		defer cancel()
		if c, err := m.changes(ctx, f, false, true); err != nil {
			failed <- err
		} else {
			read <- c
		}
	})
	late := time.NewTimer(lastStore)
	defer late.Stop()
	var err error
	select {
	case c := <-read:
		err = m.save(m.storing, f, c, 0, true)
	case err = <-failed:
	case <-late.C:
		err = m.unread(f.id, fmt.Sprintf("could not be read within %v: is its file system there?", lastStore))
	}
	if err != nil {
		m.log.Error().Err(err).Str("resource", f.id).Msg("the last state of the checkpoints was not stored: it counts only if the resource comes back to this node")
	}
}

// unread notes that this node may have newer files of all paths.
func (m *Monitor) unread(id, why string) error {
	paths, _, err := m.paths(id)
	c := changes{refused: map[string]string{}}
	for _, path := range paths {
		c.refused[path] = path + " " + why
	}
	if err == nil {
		err = m.store(m.storing, id, c, m.db.NodeID(), true)
	}
	return errors.Join(errors.New("they "+why), err)
}

// Control implements engine.Monitor. The answer to CheckCode is a string; "": nothing.
func (m *Monitor) Control(ctx context.Context, r resmon.ControlRequest) (out []byte, code uint32, err error) {
	if r.Code != CheckCode {
		return m.Monitor.Control(ctx, r)
	}
	if _, _, err := scan(clusdb.DecodeSZ(r.In), true); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return clusdb.EncodeSZ(err.Error()), 0, nil
	}
	return clusdb.EncodeSZ(""), 0, nil
}
