package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
	"clusd/internal/workload/postgres/rule"
	"clusd/internal/workload/postgres/task"
	"clusd/resmon/types"
)

// This file carries out the rule.Replacement of a record. One node makes the new data beside its
// directory, and stores a record of a new epoch. The other nodes then keep their directories, and are
// copied. A failure before that record leaves the database as it was.

// silenceTime is how long the instance of that node may be absent or broken, while the node is up.
const silenceTime = time.Minute

// maxOutcome limits the bytes of the text of an outcome.
const maxOutcome = 1200

// replacing is the loop's state of a replacement.
type replacing struct {
	silentSince time.Time // when the instance that makes the new data was first missed
}

// newData is the result of a replacement.
type newData struct {
	rule.Data
	backedUp []string // see rule.Record.Replaced
	detail   string
}

// recordTime returns the present time, as a record has it.
func recordTime() time.Time { return time.Now().UTC().Truncate(time.Second) }

// activity returns a clause such as "being restored".
func activity(order *rule.Replacement) string {
	switch order.Action { //nolint:exhaustive // the others order no replacement
	case postgres.RestoreInPlace:
		return "being restored"
	case postgres.Upgrade:
		return fmt.Sprint("being upgraded to PostgreSQL ", order.Major)
	}
	return "returning to its replaced data"
}

// replacementObjection says why no member may be promoted, or returns "".
func (s *supervisor) replacementObjection() string {
	order := s.decoded.Replacement
	if order == nil {
		return ""
	}
	return fmt.Sprintf("the database is %s on %s", activity(order), s.peer(order.Node).Name)
}

// watchReplacement ends a replacement whose node is lost, so that the present data serves again.
func (s *supervisor) watchReplacement(ctx context.Context) error {
	order, since := s.decoded.Replacement, &s.replacing.silentSince
	if order == nil || order.Node == s.config.node {
		*since = time.Time{}
		return nil
	}
	peer := s.peer(order.Node)
	report := task.ReportOf(peer, s.config.clone)
	switch {
	case !peer.Up:
		return s.abandon(ctx, peer.Name+" has gone down")
	case report.State != "" && report.State != postgres.Broken:
		*since = time.Time{}
	case since.IsZero():
		*since = time.Now()
	case time.Since(*since) > silenceTime:
		return s.abandon(ctx, "the instance on "+peer.Name+" is offline or broken")
	}
	return nil
}

func (s *supervisor) abandon(ctx context.Context, fault string) error {
	s.log("the database is not %s: %s", activity(s.decoded.Replacement), fault)
	return s.store(ctx, s.decoded.Abandoned(s.forRecord(fault)))
}

// forRecord makes a text fit for an outcome.
func (s *supervisor) forRecord(text string) string {
	text = s.config.withoutSecrets(text)
	return strings.ToValidUTF8(text[:min(len(text), maxOutcome)], "")
}

// makesReplacement reports whether this node is to make the new data.
func (s *supervisor) makesReplacement() bool {
	return s.decoded.Replacement != nil && s.decoded.Replacement.Node == s.config.node
}

// replaceData is the step of the instance that makes the new data. It starts no server, because an
// upgrade needs the directory as the primary has left it. No request interrupts the work.
func (s *supervisor) replaceData(ctx context.Context) (statement, error) {
	order := *s.decoded.Replacement
	now := s.object(postgres.Report{State: postgres.Starting, Detail: activity(&order)}, s.replacementObjection())
	if slices.ContainsFunc(s.view.Peers, func(p types.PeerView) bool { return p.Role }) {
		return now, nil
	}
	if err := s.publish(ctx, now); err != nil {
		return now, err
	}
	defer s.wake()
	ctx = s.lifetime
	made, failure := s.makeData(ctx, order)
	made.Since = recordTime()
	s.self = pgdata.Marker{} // the next step identifies the directory again
	if err := s.conclude(ctx, order, made, failure); err != nil {
		return now, err
	}
	if failure != nil || s.decoded.Primary != made.Member {
		s.discardStaged()
		return now, nil
	}
	s.log("the data is replaced: %s", made.detail)
	s.repair, s.failedStarts = repairs{}, 0
	s.nextStart = time.Time{}
	return now, nil
}

// conclude stores the outcome of a replacement, unless another has ended it. Afterwards no write of
// that outcome is in doubt, because the order is gone from the record.
func (s *supervisor) conclude(ctx context.Context, order rule.Replacement, made newData, failure error) error {
	for {
		err := s.awaitRecord(ctx)
		switch {
		case err != nil || !s.stillOrdered(order):
			return err
		case failure != nil:
			err = s.abandon(ctx, failure.Error())
		default:
			err = s.store(ctx, s.decoded.Replaced(made.Data, made.backedUp, s.forRecord(made.detail)))
		}
		if !errors.Is(err, types.ErrRecordChanged) {
			return err
		}
	}
}

func (s *supervisor) stillOrdered(order rule.Replacement) bool {
	return s.decoded.Replacement != nil && s.decoded.Replacement.ID == order.ID
}

// awaitRecord reads the record. It waits out a reload of clusd, which must not cost hours of work.
func (s *supervisor) awaitRecord(ctx context.Context) error {
	for ; ctx.Err() == nil; task.Pause(ctx, task.SlowTick) {
		s.beat()
		if !s.suspended.Load() && s.look(ctx) == nil {
			return nil
		}
	}
	return context.Cause(ctx)
}

// whileOrdered returns a function for await. It fails once the replacement has been cancelled.
func (s *supervisor) whileOrdered(ctx context.Context, order rule.Replacement) func() error {
	return func() error {
		if s.suspended.Load() || s.look(ctx) != nil || s.stillOrdered(order) {
			return nil
		}
		return errors.New("it was cancelled")
	}
}

func (s *supervisor) makeData(ctx context.Context, order rule.Replacement) (newData, error) {
	if err := s.stop(ctx); err != nil {
		return newData{}, err
	}
	if err := pgdata.CheckUnused(s.dir); err != nil {
		return newData{}, err
	}
	unarchived := s.archiveRest(ctx)
	if unarchived != nil {
		s.log("the last WAL of the present data has not reached the archive: %v", unarchived)
	}
	switch order.Action { //nolint:exhaustive // the others order no replacement
	case postgres.RestoreInPlace:
		return s.restoreInPlace(ctx, order)
	case postgres.Upgrade:
		return s.upgrade(ctx, order)
	case postgres.Undo:
		return shelf{s.dir, s.config, s.decoded}.takeBack(ctx, order)
	}
	return newData{}, fmt.Errorf("this version of clusd lacks the action %q", order.Action)
}

// archiveRest sends to the repository what the last primary's archiver has left. No later primary
// will do that.
func (s *supervisor) archiveRest(ctx context.Context) error {
	if !s.isRecordedPrimary() || !s.backups.HasRepository(s.record.Epoch) {
		return nil
	}
	w, err := pgwal.List(s.dir)
	if err != nil {
		return err
	}
	b := s.backups.Tool(pgdata.NewDirectory(s.run.Path("rest"), s.dir.Owner()))
	defer os.RemoveAll(b.Work.Path()) //nolint:errcheck // it ends with the instance at the latest
	for _, name := range w.Ready {
		if err = s.pushSegment(ctx, b, w.Dir.Below(name).Path()); err != nil {
			return err
		}
	}
	return nil
}

func (s *supervisor) pushSegment(ctx context.Context, b backrest.Tool, path string) error {
	s.beat()
	ctx, cancel := context.WithTimeout(ctx, backrest.VisitTime)
	defer cancel()
	if err := b.Prepare(ctx, s.record.Major); err != nil {
		return err
	}
	_, err := b.Ask(ctx, b.StanzaFlag(), "archive-push", path)
	return err
}

// enroll makes the staged directory a member of a new epoch. s.programs are those of its version.
func (s *supervisor) enroll(staged pgdata.Directory) (rule.Data, error) {
	m, err := s.newMarker(staged)
	if err != nil {
		return rule.Data{}, err
	}
	if err = staged.Mark(m); err != nil {
		return rule.Data{}, err
	}
	return rule.Data{Member: m.Member, System: m.System, Major: s.programs.Major, Epoch: m.Epoch}, nil
}

// installReplacement puts the directory in place that a replacement has recorded, and keeps the
// present one. It goes on after an interruption at any point.
func (s *supervisor) installReplacement() error {
	if s.record == nil || !s.record.AwaitsFirstPromotion() || s.record.Primary.Node != s.config.node {
		return nil
	}
	staged := s.dir.Beside(pgdata.StagedEnding)
	isNew := func(d pgdata.Directory) bool {
		m, err := d.Marker()
		return err == nil && m.Member == s.record.Primary
	}
	if isNew(s.dir) {
		return nil
	}
	kept := s.dir.AllKept()
	if at := slices.IndexFunc(kept, isNew); at >= 0 {
		if err := staged.Discard(); err != nil {
			return err
		}
		if err := os.Rename(kept[at].Path(), staged.Path()); err != nil {
			return err
		}
	}
	if !isNew(staged) { // it was wiped, so the database waits
		return nil
	}
	return s.dir.Install(false)
}
