package admin

import (
	"cmp"
	"context"
	"errors"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/registry"
	"clusd/clusdb/sd"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/win32"
)

// Caller is the authenticated user on whose behalf an operation runs.
type Caller struct {
	Who   registry.Who // recorded in the history
	Token *sd.Token    // checked against the cluster's security descriptor

	Notes *refusal.Notes // see Options.Notes
}

// Client is a Caller whose details are computed on demand. A protocol server implements it because
// most of its requests are reads, which do not need Who.
type Client interface {
	Who() registry.Who
	Token() (*sd.Token, error)

	// TakeTurn blocks until the client may start a CPU-intensive computation.
	TakeTurn() error
}

// directClient adapts a Caller to the Client interface.
type directClient struct{ by Caller }

func (d directClient) Who() registry.Who { return d.by.Who }
func (directClient) TakeTurn() error     { return nil }

func (d directClient) Token() (*sd.Token, error) {
	if d.by.Token == nil {
		return nil, win32.ErrAccessDenied
	}
	return d.by.Token, nil
}

// Options changes how a Session reads and which rules it applies.
type Options struct {
	// Snapshot, if set, is used for every read, so that the session never blocks. Such a session
	// must not write.
	Snapshot *registry.Tx

	// AllowStale lets a node that is not serving yet answer from its local replica.
	AllowStale bool

	// Version2 selects the stricter rules of protocol version 2 ([MS-CMRP] 3.1.4.1).
	Version2 bool

	// Notes, if set, collects the flags, types and properties that clusd does not know or refuses.
	Notes *refusal.Notes
}

// Session runs operations for one caller during one request. It is not safe for concurrent use.
type Session struct {
	*Cluster
	ctx    context.Context
	client Client
	opts   Options
	pinned *snapshotCache // set inside Snapshot

	admittedLevel Level        // the access level that Admit or Grant has verified
	admittedState clusdb.State // the node state that Admit has verified

	updating    bool     // true while the function passed to Update runs
	usedCatalog bool     // the last update has read a whole catalog, and may have changed it
	queued      bool     // the session holds the turn that queueStale gives
	deleted     []string // names of the objects that the last update deleted

	heartbeat *heartbeatChange // of the last update; nil if it has set no heartbeat property
	warnings  []string         // of all updates so far

	unitLookups *unitLookups // nil until the first

	condition  func(tx *registry.Tx) error // set by OnlyIf
	joined     *registry.Tx                // set inside Atomically
	rehearsing bool                        // set inside Rehearse

	action  string   // of the current operation; see ask
	actions []string // of all operations so far
}

// Session starts a session whose operations run on behalf of by and end when ctx is done.
func (c *Cluster) Session(ctx context.Context, by Caller) *Session {
	if c.InDryRun() {
		ctx = clusdb.ReadOnly(ctx)
	}
	s := c.ClientSession(ctx, directClient{by}, Options{Notes: by.Notes})
	return &s
}

// ClientSession starts a session for a client of a protocol server. It returns a value so that the
// server can store it in its own request without another allocation.
func (c *Cluster) ClientSession(ctx context.Context, client Client, opts Options) Session {
	return Session{Cluster: c, ctx: ctx, client: client, opts: opts}
}

// Deleted returns the names of the objects that the last update deleted, for an audit log.
func (s *Session) Deleted() []string { return s.deleted }

// View runs fn on a linearizable snapshot, or as the session's Options say. It does not check
// access.
func (s *Session) View(fn func(tx *registry.Tx) error) error {
	if tx := cmp.Or(s.joined, s.opts.Snapshot); tx != nil {
		return fn(tx)
	}
	if s.opts.AllowStale && s.db.State() == clusdb.StateReadOnly {
		return s.data.Local(fn)
	}
	return s.data.View(s.ctx, fn)
}

// local runs fn on the session's snapshot, or else on this node's replica as it is. It never waits.
func (s *Session) local(fn func(tx *registry.Tx) error) error {
	if s.opts.Snapshot != nil {
		return fn(s.opts.Snapshot)
	}
	return s.data.Local(fn)
}

// maxStaleRetries limits how often an update reloads a stale catalog. Each retry means that
// another change was committed.
const maxStaleRetries = 64

// Update commits the writes of fn as one change and records the caller in the history. fn may run
// several times. If the change decides who votes, Update waits for the votes. It does not check
// access.
func (s *Session) Update(fn func(tx *registry.Tx) error) error {
	if s.joined != nil {
		return fn(s.joined)
	}
	movesVotes := false
	noting := func(tx *registry.Tx) error {
		err := fn(tx)
		movesVotes = writesVoteSetting(tx)
		return err
	}
	err := s.afterCleanups(func() error { return s.updateWithCatalogs(noting) })
	if err == nil && movesVotes {
		s.awaitVotes()
	}
	return err
}

// updateWithCatalogs runs an update, and again after it has reloaded a catalog that was stale.
func (s *Session) updateWithCatalogs(fn func(tx *registry.Tx) error) error {
	end := func() {}
	defer func() { end() }()
	for try := range maxStaleRetries {
		err := s.data.Update(s.ctx, s.client.Who(), func(tx *registry.Tx) error {
			s.updating, s.usedCatalog, s.deleted = true, false, nil
			s.heartbeat = nil
			defer func() {
				s.updating = false
				tx.Describe(s.action) // the operations inside Atomically describe themselves in fn
			}()
			if s.condition != nil {
				if failed := s.condition(tx); failed != nil {
					return failed
				}
			}
			if s.rehearsing {
				return cmp.Or(fn(tx), errRehearsed)
			}
			return fn(tx)
		})
		if err == nil && s.usedCatalog {
			s.refreshCatalogs()
		}
		if err == nil {
			s.warnOfHeartbeat()
		}
		var stale errStale
		if !errors.As(err, &stale) {
			return err
		}
		if try == 0 {
			end = s.queueStale()
		}
		if err = s.View(stale.read); err != nil {
			return err
		}
	}
	return registry.ErrConflict
}

// queueStale serializes the updates that create an object or have found a stale catalog. Concurrent
// updates would keep invalidating the catalog for each other, and some would starve. The queue
// exists only for fairness, so an update waits at most 3 s for one that hangs.
func (s *Session) queueStale() (end func()) {
	if s.queued {
		return func() {}
	}
	const maxWait = 3 * time.Second
	limit := time.NewTimer(maxWait)
	defer limit.Stop()
	select {
	case s.stale <- struct{}{}:
		s.queued = true
		return func() { s.queued = false; <-s.stale }
	case <-limit.C:
	case <-s.ctx.Done():
	}
	return func() {}
}

// read checks that the caller may read the objects, then runs fn on a snapshot.
func (s *Session) read(fn func(tx *registry.Tx) error, objects ...Object) error {
	if err := s.requireRead(objects...); err != nil {
		return err
	}
	return s.View(fn)
}

// change checks that the caller may change the objects, then runs fn as an update.
func (s *Session) change(fn func(tx *registry.Tx) error, objects ...Object) error {
	if err := s.requireAll(objects...); err != nil {
		return err
	}
	return s.Update(fn)
}
