// Package checkpoint replicates a resource's files and directories through the cluster database, so
// that they follow the resource from node to node. The resource's registry and crypto checkpoints
// ([MS-CMRP] 3.1.1.1.1.1) name the paths.
//
// The package sits between the engine and the resource monitor. Before an Online, it restores the
// files from the database. While the resource is online, it checks them every second and stores
// changes. Once the resource is confirmed stopped, it stores their final state before it reports
// the stop to the engine, and thus before another node can start the resource.
//
// If a node crashes, its unstored changes are unavailable, and another node starts with the version
// in the database. If the resource instead restarts on the node that crashed, that node's files are
// newer and are kept.
//
// Some files exist on only one node, because they could not be stored or were changed while the
// resource was not online there. To recognize them, the database records what each node had when it
// was last in sync. A restore renames any other files to PATH.clusd-N instead of overwriting them.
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
	"clusd/clusdb/registry"
	"clusd/failover/engine"
	"clusd/internal/api/control"
	"clusd/internal/api/migration"
	"clusd/internal/host/condition"
	"clusd/resmon"
)

// CheckCode is the control code that asks a resource's node whether a path can be a checkpoint.
const CheckCode = control.ExplainCheckpoint

// Monitor wraps a resource monitor and replicates the checkpoint files of its resources.
type Monitor struct {
	engine.Monitor // the wrapped monitor

	db      *clusdb.DB
	local   func(func(tx *registry.Tx) error) error                    // db.Local
	sync    func(ctx context.Context, at string, was, is []file) error // syncFiles
	allKnow func(version uint32) bool                                  // db.AllKnow
	lookups lookups                                                    // hostLookups
	log     zerolog.Logger
	storing context.Context // cancelled when nothing more may be stored
	tooLate context.CancelFunc
	out     chan resmon.Event
	own     chan resmon.Event // events from this package, to be sent to out
	done    chan struct{}     // closed when Run stops forwarding events
	wg      sync.WaitGroup    // of the followers
	settled chan string       // resources whose last files are stored

	// Owned by Run's goroutine, and keyed by resource.
	lastStatus map[string]status         // last status that the wrapped monitor reported
	held       map[string][]resmon.Event // events held until the final files are stored, starting with the stop

	mu        sync.Mutex           // guards the fields below
	at        map[string]*follower // by resource: from its Online until the next one, or until it is closed
	restoring map[string]bool      // resources with a restore in progress, even an abandoned one
}

// status holds the status fields of a resource's events.
type status struct {
	host        int
	text        string
	information uint64
}

// follower replicates the files of one resource. It is used by its own goroutine and, after that
// has ended, by settle.
type follower struct {
	id     string
	number uint64 // number of the Online command; 0 if the resource was already online
	cancel context.CancelFunc
	over   chan struct{} // closed when its goroutine has ended

	// guarded by Monitor.mu
	ready   bool             // the files are restored and the Online was forwarded
	queue   []resmon.Command // commands received before ready
	stopped bool             // the resource has stopped, so the local files are not authoritative
	arrival chan struct{}    // set while a guest resumes after a live migration, and closed when it runs

	listed  uint64            // version of the path list that stamps refers to
	stamps  map[string]stamp  // state of each path when it was last compared with the database
	refused string            // why the database lacks the newest files
	noted   map[string]string // the reasons recorded in the database, by path
}

// New returns a Monitor that wraps m and must be the only consumer of m's events. The caller must
// call Run.
func New(m engine.Monitor, db *clusdb.DB, log zerolog.Logger) *Monitor {
	f := &Monitor{
		Monitor: m, db: db, local: db.Local, sync: syncFiles, allKnow: db.AllKnow, lookups: hostLookups(), log: log,
		at: map[string]*follower{}, restoring: map[string]bool{}, lastStatus: map[string]status{},
		held: map[string][]resmon.Event{}, settled: make(chan string), out: make(chan resmon.Event), own: make(chan resmon.Event), done: make(chan struct{}),
	}
	f.storing, f.tooLate = context.WithCancel(context.Background())
	return f
}

// Events implements engine.Monitor.
func (m *Monitor) Events() <-chan resmon.Event { return m.out }

// lastStore limits how long files may still be stored after the engine has stopped, and how long a
// stop waits to read a resource's final files. The file system may hang.
const lastStore = 5 * time.Second

// Run forwards events until the wrapped monitor closes its channel. After ctx ends, events are
// discarded but files are still stored.
func (m *Monitor) Run(ctx context.Context) {
	defer m.tooLate()
	defer m.await()
	defer close(m.done)
	defer context.AfterFunc(ctx, func() { time.AfterFunc(lastStore, m.tooLate) })()
	in := m.Monitor.Events()
	for in != nil || len(m.held) > 0 {
		select {
		case e, ok := <-in:
			if ok {
				m.take(ctx, e)
			} else {
				in = nil
			}
		case id := <-m.settled:
			waited := m.held[id]
			delete(m.held, id)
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

// take forwards an event of the wrapped monitor. A stop event, and later events of the same
// resource, are held until its files are stored. Other resources are not delayed.
func (m *Monitor) take(ctx context.Context, e resmon.Event) {
	if waits, ok := m.held[e.Resource]; ok {
		m.held[e.Resource] = append(waits, e)
		return
	}
	m.noteArrival(e)
	f := m.stopped(e)
	if f == nil {
		m.pass(ctx, e)
		return
	}
	m.held[f.id] = []resmon.Event{e}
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

// await waits for the followers, for at most lastStore.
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

// note remembers a resource's status, because the wrapped monitor reports only changes.
func (m *Monitor) note(e resmon.Event) {
	s := m.lastStatus[e.Resource]
	if e.Host != 0 {
		s.host = e.Host
	}
	switch e.Kind { //nolint:exhaustive // other events carry no status
	case resmon.Closed:
		delete(m.lastStatus, e.Resource)
		return
	case resmon.Onlined, resmon.StatusText:
		s.text, s.information = e.Text, e.StatusInformation
	}
	m.lastStatus[e.Resource] = s
}

// complete fills in the other status fields of a checkpoint status event, which the engine would
// otherwise treat as cleared. An empty text is replaced by the resource's own.
func (m *Monitor) complete(e resmon.Event) resmon.Event {
	s := m.lastStatus[e.Resource]
	e.Host, e.StatusInformation = s.host, s.information
	if e.Text == "" {
		e.Text = s.text
	}
	return e
}

// abandon cancels all followers, once no more events can arrive.
func (m *Monitor) abandon() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.at {
		f.cancel()
	}
}

// tell sends an event that originates in this package.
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

// do implements Do. The caller holds m.mu.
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
	case c.Thaw != nil: // its files are in use, and a Configure follows
	case f == nil && (c.Kind == resmon.Online || c.Kind == resmon.Configure) && m.names(c.Resource.ID):
		switch {
		case c.Kind == resmon.Configure: // its first checkpoint was added while it is online
			m.begin(c, true)
		case resumeKind(c) == migration.Live:
			m.beginArrival(c)
		default:
			m.begin(c, false)
			return
		}
	}
	m.Monitor.Do(c)
}

// names reports whether a resource has any checkpoint paths.
func (m *Monitor) names(id string) bool {
	paths, _, err := m.paths(id)
	if err != nil {
		m.log.Error().Err(err).Str("resource", id).Msg("failed to read checkpoint paths")
	}
	return len(paths) > 0
}

// begin starts a follower, for an Online command or for a resource that is already online. The
// caller holds m.mu.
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

// Files are polled every pollInterval. After a path is stored, polling pauses in proportion to its
// size, because every node writes the whole path and a process may change one small file
// constantly.
const (
	pollInterval        = time.Second
	pauseBytesPerSecond = 16_000 // bytes stored per second of pause
	maxPause            = time.Minute
)

func (c *contents) pollPause() time.Duration {
	size := 0
	for _, f := range c.files {
		size += len(f.Name) + len(f.Data)
	}
	return min(time.Duration(size)*time.Second/pauseBytesPerSecond, maxPause)
}

// storeTask is shared by all resources, so the success of one does not clear it.
var storeTask = condition.Spec{
	Text: "changed checkpoint files cannot be stored", Advice: "fix that, because other nodes would start the resource with older files",
	Expires: 5 * pollInterval,
}

// follow stores changes until the resource stops.
func (m *Monitor) follow(ctx context.Context, f *follower) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	lastStatus := ""
	for {
		err := m.keep(ctx, f, false)
		if err != nil && ctx.Err() == nil && !errors.Is(err, clusdb.ErrNotReady) {
			m.db.Conditions().Report(storeTask, fmt.Errorf("resource %s: %w", f.id, err))
		}
		switch {
		case err == nil:
			lastStatus = ""
		case err.Error() != lastStatus && ctx.Err() == nil: // log once: a database may stay full for days
			lastStatus = err.Error()
			m.log.Warn().Err(err).Str("resource", f.id).Msg("failed to store changed checkpoint files")
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// changes holds the paths that have changed since they were last stored.
type changes struct {
	list    []contents
	now     map[string]stamp
	refused map[string]string // by path: why it cannot be stored
}

// keep stores the changed files, and records this node as the holder of the newest ones. restored
// means that the files have just been restored.
func (m *Monitor) keep(ctx context.Context, f *follower, restored bool) error {
	c, err := m.changes(ctx, f, restored, false)
	if err != nil {
		return err
	}
	return m.save(ctx, f, c, m.db.NodeID(), restored)
}

// changes reads the changed files. last means that the resource has stopped. In that case and after
// a restore, contents are compared with the database even if the file metadata is unchanged. A path
// that was deleted stays in the database and will be restored.
func (m *Monitor) changes(ctx context.Context, f *follower, restored, last bool) (c changes, err error) {
	whole := last || restored
	paths, listed, err := m.paths(f.id)
	if err != nil {
		return c, err
	}
	if listed != f.listed { // a path that was removed and added again is not in the database
		f.listed, f.stamps = listed, map[string]stamp{}
	}
	c.now, c.refused = map[string]stamp{}, map[string]string{}
	for _, path := range paths {
		if !whole && time.Now().Before(f.stamps[path].next) {
			continue
		}
		files, is, err := m.storable(path, whole)
		if err == nil && !whole && is.metaHash != f.stamps[path].metaHash {
			files, is, err = m.storable(path, true)
		}
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			c.refused[path] = err.Error()
		case is.metaHash != f.stamps[path].metaHash || whole:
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

// syncChanged syncs changed files to disk. If the resource restarts on this node after a power
// failure, the local files are used, so they must not be older than the database. Syncing can be
// slow on a busy disk; syncChanged stops waiting when ctx ends.
func (m *Monitor) syncChanged(ctx context.Context, list []contents) {
	over := make(chan struct{})
	m.wg.Go(func() {
		defer close(over)
		for i := range list {
			c := &list[i] // its other fields may be written concurrently
			if c.files == nil || ctx.Err() != nil {
				continue
			}
			if err := m.sync(ctx, c.path, c.was, c.files); err != nil && ctx.Err() == nil {
				m.log.Warn().Err(err).Str("path", c.path).Msg("failed to sync checkpoint files")
			}
		}
	})
	select {
	case <-over:
	case <-ctx.Done():
	}
}

// compare adds a path to the changes if its files differ from those in the database.
func (m *Monitor) compare(ctx context.Context, id string, here contents, is stamp, c *changes) error {
	list, _, err := m.load(id, []string{here.path})
	if err != nil {
		return err
	}
	var has contents
	if len(list) > 0 {
		has = list[0]
	}
	here.was, here.mark = has.files, mark{is.contentHash, has.version, is.mounts}
	switch {
	case here.mark == has.mark && !relabelled(here.files, has.files):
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
		is.next = time.Now().Add(here.pollPause())
	}
	c.now[here.path] = is
	return nil
}

// copyNewer saves the database's version of a path to PATH.clusd-N when a missing volume has been
// mounted there again. The volume's files may be older, and are about to replace that version.
func (m *Monitor) copyNewer(ctx context.Context, has *contents, here []file, is stamp) error {
	if has.mark == (mark{}) || is.mounts <= has.mark.mounts || !loses(has.files, here) {
		return nil
	}
	to, there, err := backupPath(has.path, has.files)
	if err == nil && !there {
		m.log.Warn().Str("path", has.path).Str("to", to).Msg("a volume was mounted there: its files replace the stored ones, which are saved in a copy")
		err = restore(ctx, to, has.files)
	}
	return err
}

func (m *Monitor) save(ctx context.Context, f *follower, c changes, holder uint32, mark bool) error {
	if len(c.refused) > 0 && holder == 0 {
		holder = m.db.NodeID() // keep the unstored local files if the resource restarts here
	}
	ignoreReason := func(string, string) bool { return true } // compare only paths: a reason may name a different file each second
	if len(c.list) > 0 || mark || !maps.EqualFunc(c.refused, f.noted, ignoreReason) {
		if err := m.store(ctx, f.id, c, holder, mark); err != nil {
			return err
		}
		f.noted = c.refused
	}
	maps.Copy(f.stamps, c.now)
	return nil
}

// refuse reports in the resource's status why its files cannot be stored, and clears the report
// once they can.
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

// stopped returns the resource's follower if e is the first event to confirm that it has stopped.
func (m *Monitor) stopped(e resmon.Event) *follower {
	switch e.Kind { //nolint:exhaustive // other events do not report a stop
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
	f.stopped = true      // keep the entry, because a Configure may still arrive
	if f.arrival != nil { // the local files may never have got the guest's state
		f.cancel()
		return nil
	}
	return f
}

// settle stores the final files of a stopped resource before the stop is reported. It waits at most
// lastStore for the file system. Files read after that are not stored, because the resource may be
// running elsewhere by then.
func (m *Monitor) settle(f *follower) {
	f.cancel()
	read := make(chan changes, 1)
	failed := make(chan error, 1)
	m.wg.Go(func() {
		<-f.over
		ctx, cancel := context.WithTimeout(m.storing, lastStore/2) // files that are not synced by then are stored anyway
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
		m.log.Error().Err(err).Str("resource", f.id).Msg("failed to store the final checkpoint files: they are used only if the resource restarts on this node")
	}
}

// unread records that this node may have newer files for all paths.
func (m *Monitor) unread(id, why string) error {
	paths, _, err := m.paths(id)
	c := changes{refused: map[string]string{}}
	for _, path := range paths {
		c.refused[path] = path + " " + why
	}
	if err == nil {
		err = m.store(m.storing, id, c, m.db.NodeID(), true)
	}
	return errors.Join(errors.New("the files "+why), err)
}

// Control implements engine.Monitor. The response to CheckCode is a string that describes the
// problem with the path, or is empty.
func (m *Monitor) Control(ctx context.Context, r resmon.ControlRequest) (out []byte, code uint32, err error) {
	if r.Code != CheckCode {
		return m.Monitor.Control(ctx, r)
	}
	if _, _, err := m.storable(registry.DecodeSZ(r.In), true); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return registry.EncodeSZ(err.Error()), 0, nil
	}
	return registry.EncodeSZ(""), 0, nil
}
