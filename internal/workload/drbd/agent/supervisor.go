package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/drbd/rule"
	"clusd/resmon/types"
)

const (
	tick         = 200 * time.Millisecond // between two looks at the kernel
	viewInterval = time.Second            // between two looks at the cluster, while nothing changes here
)

// supervisor follows the rule for one copy. Only its goroutine uses the fields below latest.
type supervisor struct {
	env    instanceEnv
	id     string // of the instance
	run    runDirectory
	log    func(line string)
	cancel context.CancelFunc
	ended  chan struct{}
	latest atomic.Pointer[config]

	// What the present step has read.
	config   *config
	view     *types.CloneView
	record   rule.Record
	claim    *claim // nil if there is no device
	facts    rule.Facts
	counters rule.Counters
	phase    string
	size     uint64      // of the data, or 0 without an attached device
	peer     drbd.Report // zero if the peer has none

	disk        disk
	link        link
	resync      resync
	reading     reading
	growth      growth
	comparison  comparison
	markedSince time.Time // since when blocks are marked although both copies are current
	voice       voice
	trouble     error // of the last action

	formatted        bool // the file system exists, but the record may not say so yet
	failedPromotions int
	handover         handover
}

func newSupervisor(env instanceEnv, id string, run runDirectory, c *config) *supervisor {
	s := &supervisor{
		env: env, id: id, run: run, log: types.KeepOutput(env, "clusd"), ended: make(chan struct{}),
		config: c, view: &types.CloneView{}, disk: newDisk(run, c.layout),
	}
	s.latest.Store(c)
	return s
}

func startSupervisor(env instanceEnv, id string, run runDirectory, c *config) *supervisor {
	s := newSupervisor(env, id, run, c)
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	go s.loop(ctx)
	return s
}

func (s *supervisor) end(ctx context.Context) error {
	s.cancel()
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the supervisor does not end: %w", context.Cause(ctx))
	}
}

func (s *supervisor) loop(ctx context.Context) {
	defer close(s.ended)
	defer s.release()
	for logged := ""; ctx.Err() == nil; {
		moved, err := s.step(ctx)
		switch {
		case errors.Is(err, types.ErrRecordChanged), ctx.Err() != nil:
		case err != nil:
			if err.Error() != logged {
				logged = err.Error()
				s.log(logged)
			}
			s.run.pause(ctx, viewInterval/2)
		case !moved:
			s.rest(ctx)
		}
	}
}

func (s *supervisor) release() {
	s.disk.zeroCheck.reset()
	s.reading.reset()
	s.growth.fileSystem.reset()
	s.disk.Release()
}

// rest returns when the device or the role changes, or the cluster is due to be read.
func (s *supervisor) rest(ctx context.Context) {
	for end := time.Now().Add(viewInterval); time.Now().Before(end) && ctx.Err() == nil; {
		s.run.pause(ctx, tick)
		if s.run.phase() != s.phase {
			return
		}
		if s.claim == nil {
			continue
		}
		status, counters, err := s.run.readStatus(s.claim.Layout.Minor)
		if err != nil || status != s.facts.Status || s.stamp(ctx, counters) {
			return
		}
	}
}

// step reads, decides and acts once. It reports whether the next step is due at once.
func (s *supervisor) step(ctx context.Context) (moved bool, err error) {
	if err = s.look(ctx); err != nil {
		return false, err
	}
	s.observeResync()
	s.observeComparison()
	s.advanceReading()
	s.advanceGrowth()
	s.facts.Apart = s.separation() != ""
	next := s.addChores(s.decide())
	if next != (rule.Step{}) {
		if s.voice.last.Usable() && !rule.Promotable(s.record, s.facts) {
			_, _ = s.publish(ctx) // first, because the action may hang; conclude repeats it
		}
		routine := s.onlyStamps(next)
		if err = s.take(ctx, next); err == nil && !routine || errors.Is(err, types.ErrRecordChanged) {
			return true, err
		}
	}
	if err == nil && s.facts.Wanted && s.facts.Primary && s.record.Unformatted {
		if err = s.format(ctx); err == nil {
			return true, nil
		}
	}
	s.follow(ctx)
	return false, errors.Join(err, s.watchProgress(ctx), s.conclude(ctx, err))
}

// onlyStamps reports whether a step records a stamp and nothing else, so that no other step follows.
func (s *supervisor) onlyStamps(step rule.Step) bool {
	copies := s.record.Copies
	copies[s.facts.Self].Stamp = s.facts.Backing.Stamp
	return step.Action == rule.Wait && step.Record.Copies == copies && step.Record.Epoch == s.record.Epoch && !s.facts.Wanted
}

// look reads the record, and then the device.
func (s *supervisor) look(ctx context.Context) (err error) {
	s.config = s.latest.Load()
	if err = s.readRecord(ctx); err != nil {
		return err
	}
	f := &s.facts
	// The phase comes first, because a role ends only after its device is demoted.
	s.phase = s.run.phase()
	if s.claim, f.Status, err = s.run.readClaim(); err != nil {
		return err
	}
	if err = s.observeHandover(); err != nil {
		return err
	}
	f.Wanted, f.Named = s.phase == wanted, s.view.Named == s.config.node
	s.peer = drbd.Report{}
	if report := drbd.DecodeReport(s.node(s.config.peer).Attributes[drbd.ReportAttribute(s.config.clone)]); report != nil {
		s.peer = *report
	}
	f.Peer = s.peer.State
	s.size, s.counters = 0, rule.Counters{}
	if s.observeDisk(ctx); s.claim == nil {
		return nil
	}
	f.Status, s.counters, err = s.run.readStatus(s.claim.Layout.Minor)
	f.Dirty = s.counters.OutOfSyncKiB > 0
	if f.Disk != rule.DiskDetached {
		s.size = s.disk.DataSize()
	}
	if s.observeLink(); err != nil || slices.Equal(s.claim.Addresses, s.view.Addresses) {
		return err
	}
	s.claim.Addresses = s.view.Addresses
	return s.run.writeClaim(s.claim)
}

func (s *supervisor) readRecord(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, candidacy.CallTime)
	defer cancel()
	view, err := s.env.RecordKeeper().ViewClone(ctx, s.id)
	if err != nil {
		return fmt.Errorf("read the record of the disk: %w", err)
	}
	stored, err := rule.DecodeRecord(view.Record)
	if err != nil {
		return err
	}
	record, self, ok := rule.Enroll(stored, s.config.node, s.config.peer)
	if !ok {
		err = fmt.Errorf("the data is on %s and %s, and Devices names neither", stored.Copies[0].Node, stored.Copies[1].Node)
		s.env.Failed(err.Error())
		return err
	}
	s.view, s.record, s.facts.Self = view, record, self
	return nil
}

// node returns the instance on a node. It has only a name if the node has none.
func (s *supervisor) node(name string) types.PeerView {
	if at := slices.IndexFunc(s.view.Peers, func(p types.PeerView) bool { return p.Node == name }); at >= 0 {
		return s.view.Peers[at]
	}
	return types.PeerView{Node: name, Name: strings.ToUpper(name)}
}

// decide returns the rule's step. It adds only steps that stop something, and delays repeated ones.
// In maintenance mode an administrator may keep the device detached or disconnected.
func (s *supervisor) decide() rule.Step {
	f, maintained := s.facts, s.env.InMaintenance()
	switch {
	case s.handover.givenUp:
		return s.leftoverStep()
	case s.claim == nil, maintained:
	case f.Primary && s.phase == "":
		return rule.Step{Action: rule.Abandon}
	case !f.Primary && (f.Disk == rule.DiskDetached || s.movesToOtherDevice()):
		return rule.Step{Action: rule.Detach}
	case f.Link != rule.StandAlone && f.Disk != rule.DiskDetached && s.linkIsOutdated():
		return rule.Step{Action: rule.Disconnect}
	}
	next := rule.Next(s.record, f)
	attaches := next.Action == rule.Attach || next.Action == rule.Empty
	if attaches && (maintained || !f.Wanted && !s.disk.mayAttach() || s.laterDevices() != nil) {
		return rule.Step{}
	}
	if next.Action == rule.Connect && (maintained || !s.mayConnect() || s.mustGrow()) {
		return rule.Step{}
	}
	return next
}

// addChores adds work that the rule does not know to a step that has nothing urgent to do.
func (s *supervisor) addChores(step rule.Step) rule.Step {
	if step != (rule.Step{}) && !s.onlyStamps(step) || s.disk.hung || s.handover.givenUp {
		return step
	}
	if action := cmp.Or(s.growthAction(), s.comparisonAction()); action != rule.Wait && !s.env.InMaintenance() {
		return rule.Step{Action: action}
	}
	next := s.record
	if step.Record != nil {
		next = *step.Record
	}
	before := next
	s.noteClaimedDevice(&next)
	s.noteGrowth(&next.Chores)
	s.noteComparison(&next.Chores)
	s.noteDifference(&next.Chores)
	if next == before {
		return step
	}
	return rule.Step{Record: rule.Noted(next, s.facts)}
}

// swap stores a record in place of the one that was read. After an error, it may still arrive.
func (s *supervisor) swap(ctx context.Context, next *rule.Record) error {
	ctx, cancel := context.WithTimeout(ctx, candidacy.CallTime)
	defer cancel()
	s.link.permit = rule.Record{}
	forgetDifference(next)
	if err := s.env.RecordKeeper().SwapRecord(ctx, s.id, s.view.Record, next.Encode()); err != nil {
		return fmt.Errorf("store the record of the disk: %w", err)
	}
	for i, c := range next.Copies {
		if c.Standing != s.record.Copies[i].Standing {
			s.log(fmt.Sprintf("recorded the copy on %s as %s", s.node(c.Node).Name, c.Standing))
		}
	}
	s.record = *next
	return nil
}
