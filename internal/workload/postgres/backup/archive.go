package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgclient"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/task"
)

// This file keeps holes out of the archive. Only the primary archives, and its ledger says how far
// it has got. Each standby keeps all later segments, and fetches those that it lacks. A new primary
// hands them to its archiver before that may begin.

const (
	// searchTime is how long a new primary asks the other members for a segment that it lacks.
	searchTime = 10 * time.Second
	// handOverTime is how long a switchover waits for the last ledger of the primary.
	handOverTime = 500 * time.Millisecond
)

// archivist is the state of the task that looks after archiving.
type archivist struct {
	s           *Service
	state, work pgdata.Directory // beside the data directory, and in the run directory
	own         ownArchiving
	active      bool // WAL goes to a repository, or to the administrator's archive
	ledger      ledger

	sent   string // the last value of the attribute
	sentAt time.Time

	opened    string    // the run of the server whose archiver may work
	forks     string    // the run of the server whose forks have been restored
	searching time.Time // since when this primary has missed a segment
	askAt     time.Time // when this standby may ask the others again
	rescued   hole      // the last that this member has looked into
	watch     archiveWatch
	relief    relief
}

func (s *Service) runArchivist(ctx context.Context) {
	a := &archivist{s: s, state: s.dir.Beside(archiveEnding), work: s.archiveWork()}
	text, _ := a.state.Read(ledgerFile) // the other members have it too
	a.ledger = decodeLedger(text)
	a.rescued = a.ledger.Hole
	changes := s.changes.Subscribe()
	var limit time.Duration
	for ; ctx.Err() == nil; changes.Wait(ctx, limit) {
		limit = task.FileInterval
		now, asked := s.situation(), s.handOver.Swap(nil)
		switch {
		case s.instance.Suspended():
			a.watch = archiveWatch{}
		case asked != nil:
			a.ledger = a.ledger.withReceipt(a.state)
			_ = a.shareLedger(ctx, now) // the next step reports a lasting failure
			close(*asked)
			limit = task.QuickTick // the same wake-up may have been for a change
		case !now.RunsMember():
			a.watch = archiveWatch{}
			a.fillHoleWithoutServer(ctx, now)
			a.relieve(ctx, now)
			s.findings.Set(postgres.ArchiveFailing, a.relief.fault, repairArchive)
			s.findings.Set(postgres.ArchiveSlow, "", "")
			s.findings.Set(postgres.BackupOld, "", "")
		case time.Since(a.watch.looked) < task.SlowTick:
			limit = task.SlowTick - time.Since(a.watch.looked)
		default:
			w, err := a.step(ctx, now)
			err = errors.Join(err, a.shareLedger(ctx, now))
			a.relieve(ctx, now)
			a.report(now, w, err)
			if a.active || err != nil { // otherwise it only waits for an edit that turns archiving on
				limit = task.SlowTick
			}
		}
	}
}

func (s *Service) archiveWork() pgdata.Directory {
	return pgdata.NewDirectory(s.run.Path("archive"), s.dir.Owner())
}

// HandOverArchive publishes what a primary has archived while it shut down, because an
// administrator's command may refuse to archive that again.
func (s *Service) HandOverArchive(ctx context.Context) {
	if !s.ownCommand.Load() {
		return
	}
	done := make(chan struct{})
	s.handOver.Store(&done)
	s.changes.Notify()
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(handOverTime):
	}
}

// step returns the WAL that it has seen, or nil.
func (a *archivist) step(ctx context.Context, now *situation) (*pgwal.Listing, error) {
	if now.RunsPrimary() && a.forks != now.Report.Run {
		a.forks = now.Report.Run
		if err := pgwal.RestoreForks(a.s.dir); err != nil {
			a.s.log("a standby that has missed two promotions may need a copy: %v", err)
		}
	}
	if err := a.refresh(now); err != nil {
		return nil, err
	}
	if !a.active {
		if a.ledger = (ledger{Epoch: a.ledger.Epoch, Serial: a.ledger.Serial}); now.RunsPrimary() {
			a.opened = now.Report.Run // it has inherited nothing
		}
		a.plan(now, nil)
		return nil, nil
	}
	w, err := pgwal.List(a.s.dir)
	if err = errors.Join(err, pgdata.EnsureDirectories(a.work, a.state, a.s.asideDirectory(a.ledger.Epoch))); err != nil {
		return nil, err
	}
	if a.opened == now.Report.Run {
		return w, a.lead(now, w)
	}
	a.mergeLedgers(now)
	a.fillHole(ctx, now, w) // before the server may remove those segments
	if now.RunsPrimary() {
		return nil, a.open(ctx, now, w)
	}
	return nil, a.follow(ctx, now, w)
}

// refresh finds out whether and how WAL is archived.
func (a *archivist) refresh(now *situation) error {
	if err := a.own.refresh(a.s.dir, now, *a.s.parameters.Load()); err != nil && a.own.source == "" {
		return err
	}
	a.active = a.own.on || now.config.Repository.Location != ""
	a.s.ownArchive.Store(a.own.on)
	a.s.ownCommand.Store(a.own.command != "")
	a.ledger = a.ledger.withReceipt(a.state).of(now.Self)
	return nil
}

func (a *archivist) mergeLedgers(now *situation) {
	for _, p := range now.View.Peers {
		a.ledger = a.ledger.merged(ledgerOf(now, p))
	}
}

// lead is the step of a primary whose archiver may work.
func (a *archivist) lead(now *situation, w *pgwal.Listing) error {
	before, l := a.ledger, &a.ledger
	if now.Record.Primary == now.Self.Member {
		l.Term = now.Record.Term
	}
	if later := a.s.situation(); later.Report.Run != a.opened { // the marks may be those of a standby
		return nil
	}
	if err := a.skipGivenUp(w); err != nil {
		return err
	}
	l.Archived = max(l.Archived, w.Archived())
	a.limitBacklog(now, w.Waiting(l.Archived), w.Size)
	if !slices.ContainsFunc(w.Ready, pgwal.HistoryFileName.MatchString) {
		l.Timeline = w.History.Timeline
	}
	switch seen, place := a.s.seen.Load(), now.config.Repository.Place(); {
	case place == "":
		l.Place, l.Backup = "", backupAge{}
	case seen != nil && seen.place == place && seen.run == a.opened:
		if l.Backup = seen.last; l.Place != place {
			l.Place, l.Unbroken = place, l.Archived
		}
	}
	if *l != before {
		l.Serial++
	}
	if err := a.writeScript(now, w, l.Place != ""); err != nil {
		*l = before
		return err
	}
	a.plan(now, w)
	return nil
}

// follow is the step of a standby.
func (a *archivist) follow(ctx context.Context, now *situation, w *pgwal.Listing) error {
	a.searching = time.Time{}
	a.plan(now, w)
	err := a.writeScript(now, w, a.ledger.Place != "" && now.config.Repository.Location != "")
	if now.Report.State != postgres.Streaming || time.Now().Before(a.askAt) || standbysArchive(a.own.parameters) {
		return err
	}
	peers := a.s.walPeers(now)
	defer peers.close()
	if bound, asked := peers.boundWithoutLedger(ctx, now, a.ledger.Archived <= w.Newest()); asked {
		a.askAt = time.Now().Add(time.Second)
		if bound != "" {
			a.ledger.Term, a.ledger.Archived = now.Record.Term, bound
		}
	}
	began := time.Now()
	for name := range w.Between(a.ledger.Archived, pgwal.BoundAfter(w.Newest())) {
		if time.Since(began) > pgclient.AskTime || a.s.run.Granted() { // the ledger may have changed, or the server may be promoted
			break
		}
		switch has := pgwal.InSorted(w.Files, name); {
		case !has && peers.fetch(ctx, w, name) != nil: // it may just have been archived
			a.askAt = time.Now().Add(searchTime / 2)
			return err
		case has && !pgwal.InSorted(w.Done, name) && !pgwal.InSorted(w.Ready, name): // the others fetch only what has a status
			err = cmp.Or(err, w.Mark(name, false))
		}
	}
	return err
}

// open marks the files of earlier timelines for the archiver of a new primary, and lets it begin.
func (a *archivist) open(ctx context.Context, now *situation, w *pgwal.Listing) error {
	l, timeline := &a.ledger, w.History.Timeline
	if pgwal.TimelineOfFile(l.Archived) >= timeline { // that was another timeline of the same number
		l.Archived = ""
	}
	if l.Archived != "" && !standbysArchive(a.own.parameters) {
		own := fmt.Sprintf("%08X", timeline)
		pending := slices.Collect(w.Between(l.Archived, own))
		if !a.gather(ctx, now, w, pending) {
			return nil
		}
		fresh, err := pgwal.List(a.s.dir)
		if err != nil {
			return err
		}
		for _, name := range fresh.Files {
			switch of := pgwal.TimelineOfFile(name); {
			case of == 0 || of >= timeline:
			case pgwal.HistoryFileName.MatchString(name):
				err = cmp.Or(err, w.Mark(name, of > max(l.Timeline, pgwal.TimelineOfFile(l.Archived))))
			case !strings.HasSuffix(name, ".partial"):
				err = cmp.Or(err, w.Mark(name, pgwal.InSorted(pending, name)))
			}
		}
		if err != nil {
			return err
		}
	}
	marked, err := pgwal.List(a.s.dir)
	if err = errors.Join(err, a.work.Remove("failure")); err != nil {
		return err
	}
	a.opened, a.searching = now.Report.Run, time.Time{}
	return a.lead(now, marked)
}

// gather fetches the pending segments that a new primary lacks. It returns false while one may still
// turn up, and then notes the hole.
func (a *archivist) gather(ctx context.Context, now *situation, w *pgwal.Listing, pending []string) bool {
	peers := a.s.walPeers(now)
	defer peers.close()
	var h hole
	for _, name := range pending {
		if !pgwal.InSorted(w.Files, name) && peers.fetch(ctx, w, name) != nil {
			h = hole{First: cmp.Or(h.First, name), Last: name, Found: time.Now().Unix()}
		}
	}
	if a.searching.IsZero() {
		a.searching = time.Now()
	}
	if ctx.Err() != nil || !peers.current() || h.First != "" && time.Since(a.searching) < searchTime {
		return false
	}
	if h.First != "" {
		a.s.log("no running member has the unarchived WAL from %s to %s", h.First, h.Last)
		a.ledger.Hole, a.ledger.Unbroken, a.rescued = h, pgwal.BoundAfter(h.Last), h
	}
	return true
}
