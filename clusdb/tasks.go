package clusdb

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/raft/v3"
	"golang.org/x/sys/unix"

	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

// This file has the conditions of the database's background tasks, and the probes behind them.

const checkDiskAdvice = "check the disk of the database there"

var (
	renewalTask = condition.Spec{
		Text: "the renewal of the node's certificate fails", Advice: "fix that, because the other nodes refuse an expired certificate",
		Times: 2, Within: 10 * renewEvery,
	}
	snapshotTask        = condition.Spec{Text: "snapshots of the database fail", Advice: checkDiskAdvice, Times: 2, Expires: 10 * time.Minute}
	receiveSnapshotTask = condition.Spec{
		Text: "transfers of the database fail", Advice: "check the disk and the network there", Times: 2, Expires: 6 * snapshotPause,
	}
	openFilesTask = condition.Spec{
		Kind: health.OutOfFiles, Text: "clusd can open no file or connection", Advice: "raise LimitNOFILE of the service or fs.file-max, or reload clusd there",
		Delay: 2 * conditionInterval,
	}
	slowDiskTask = condition.Spec{Kind: health.SlowDisk, Text: "the database disk is slow", Advice: "check that disk and its load", Times: 3}
	electionTask = condition.Spec{
		Kind: health.Elections, Text: "was the last leader lost in repeated elections", Advice: "check the network and the load of the nodes",
		Delay: condition.AtOnce, Times: 3, Expires: health.RepeatWindow,
	}
)

// scrubTask describes the scrub, whose interval grows with the database.
func scrubTask(interval time.Duration) condition.Spec {
	return condition.Spec{Text: "checks of the database files fail", Advice: checkDiskAdvice, Times: 2, Within: 2*interval + 10*time.Minute}
}

// probeOpenFiles returns an error if the process or the machine has no file descriptor left.
func probeOpenFiles() error {
	fd, err := unix.Open("/", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err == nil {
		return unix.Close(fd)
	}
	if errors.Is(err, unix.EMFILE) || errors.Is(err, unix.ENFILE) {
		return err
	}
	return nil
}

const (
	slowWrite      = 500 * time.Millisecond // a synced write that takes longer is slow
	slowProbePause = 3 * time.Second        // from a slow write to a probe of the disk
)

// noteWrite reports the duration of a synced write that has just ended.
func (db *DB) noteWrite(began time.Time) {
	if took := time.Since(began); took > slowWrite {
		db.disks.slowAt.Store(new(time.Now()))
		db.Conditions().Report(slowDiskTask, fmt.Errorf("its last write took %v", took.Round(100*time.Millisecond)))
	} else if db.disks.slowAt.Swap(nil) != nil {
		db.Conditions().Report(slowDiskTask, nil)
	}
}

// probeSlowDisk times a write if the last one was slow. Otherwise an idle node could neither confirm
// the condition nor clear it. The write puts the first byte of the lock file back unchanged.
func (db *DB) probeSlowDisk() {
	if at := db.disks.slowAt.Load(); at == nil || time.Since(*at) < slowProbePause {
		return
	}
	began, b := time.Now(), []byte{0}
	_, err := db.lock.ReadAt(b, 0)
	if err == nil {
		_, err = db.lock.WriteAt(b, 0)
	}
	if err == nil && db.lock.Sync() == nil {
		db.noteWrite(began)
	}
}

// electionWatch counts the elections that follow the loss of a leader. It ignores handovers.
type electionWatch struct {
	contested atomic.Uint64      // the term of the last campaign that no leader had ordered
	lost      atomic.Uint32      // the node ID of the last leader that was lost
	count     condition.Registry // has one task for the losses of all leaders

	// These belong to the raft goroutine.
	leader, term uint64 // the last known leader, and its term
}

// observe takes raft's status after a change of role. If an election has just ended, it returns the
// leader that was lost, and otherwise 0.
func (w *electionWatch) observe(s raft.BasicStatus) (lost uint64) {
	if s.RaftState == raft.StatePreCandidate {
		w.contested.Store(s.GetTerm() + 1)
	}
	if s.Lead == 0 {
		return 0
	}
	if w.contested.Swap(0) > w.term && s.GetTerm() > w.term {
		lost = w.leader
	}
	w.leader, w.term = s.Lead, s.GetTerm()
	return lost
}

// noteElection reports the election, if any, that a change of role ends.
func (db *DB) noteElection(s raft.BasicStatus) {
	if lost := db.elections.observe(s); lost != 0 {
		db.elections.lost.Store(uint32(db.members.Load().Node(lost)))
		db.elections.count.Report(electionTask, errors.New("changes wait during each election"))
	}
}

// conditions returns the condition of repeated elections. It names the last leader that was lost.
func (w *electionWatch) conditions() []health.Condition {
	list := w.count.List()
	for i := range list {
		list[i].Peer = w.lost.Load()
	}
	return list
}
