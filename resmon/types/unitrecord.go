package types

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/grace"
)

// stopRecordDir has a file for each unit whose stop commands are due. A resource host may be killed
// during a stop, and systemd forgets the outcome of commands when it reloads.
const stopRecordDir = "/run/clusd-units"

// stopRecord is the progress of a unit's stop commands.
type stopRecord struct {
	// MustSucceed is false if it is enough that each command runs once, even if it times out.
	MustSucceed bool `json:"mustSucceed"`
	// Started is when the unit began to start. Earlier runs of a command do not count.
	Started uint64 `json:"started"`
	// LeftToSystemd lists the commands that have run if systemd reports that its stop succeeded.
	LeftToSystemd []string `json:"leftToSystemd"`
	Done          []string `json:"done"`

	file  string
	saved bool // the file has this content
	// patience is when a forced stop no longer waits for the commands, or zero. It is set only for a
	// unit whose work ends with its processes.
	patience time.Time
}

func (r *stopRecord) overdue() bool {
	return r != nil && !r.patience.IsZero() && time.Now().After(r.patience)
}

func stopRecordFile(p unitProperties) string {
	return filepath.Join(stopRecordDir, property[string](p, "Id"))
}

// beginStop returns the record of the stop that is under way, or saves a new one. It returns nil if
// no stop command is due.
func (u *unit) beginStop(p unitProperties) *stopRecord {
	if earlier := (&stopRecord{file: stopRecordFile(p)}); !p.up() && !p.starting() && earlier.load() {
		return earlier
	}
	record := u.newStopRecord(p)
	if record != nil {
		record.save()
	}
	return record
}

// newStopRecord returns the record for a stop that begins now, or nil if no stop command is due.
func (u *unit) newStopRecord(p unitProperties) *stopRecord {
	if len(p.stopCommands()) == 0 || p.is("ActiveState", "inactive") && !p.hasJob() {
		return nil
	}
	record := &stopRecord{MustSucceed: u.work(p).Outside && !p.workHasEnded(), Started: p.time("InactiveExit"), file: stopRecordFile(p)}
	expected := p.stopCommands()
	if p.starting() || p.up() && !p.is("SubState", "running", "exited") {
		expected = p.commands("ExecStopPost") // systemd skips ExecStop during a start or a reload
	}
	for _, c := range expected {
		record.LeftToSystemd = append(record.LeftToSystemd, c.String())
	}
	return record
}

// workHasEnded reports whether a unit has failed in a way that leaves no work: its start or its main
// program has exited. A client that exits reports the end of its work. One that was killed reports
// nothing.
func (p unitProperties) workHasEnded() bool {
	neverUp := p.time("ActiveEnter") < p.time("InactiveExit") ||
		p.is("Result", "resources", "start-limit-hit") && p.time("ExecMainStart") == 0
	mainEndedFirst := p.time("ExecMainExit") != 0 && p.time("ExecMainExit") <= p.time("ActiveExit") &&
		(!property[bool](p, "RemainAfterExit") || property[int32](p, "ExecMainStatus") != 0)
	killed := p.is("Result", "signal", "core-dump", "timeout", "watchdog", "oom-kill")
	return !p.starting() && !p.up() && (neverUp || mainEndedFirst) && !killed
}

// stopFailedBeforeStart reports whether a stop command has failed between the cluster's run of the
// unit and a later start. systemd forgets that at the start, so only the journal tells.
func (p unitProperties) stopFailedBeforeStart(ctx context.Context) bool {
	verdict, err := os.Stat(verdictFile(p)) // written before the cluster's start
	stopped := p.wallTime("ActiveExit")
	if err != nil || stopped.Before(verdict.ModTime()) || p.time("InactiveExit") < p.time("ActiveExit") {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, grace.Period(ctx, journalWait))
	defer cancel()
	// systemd logs a success, and a failure that is allowed, as debug.
	lines, _ := journalctl(ctx, []string{
		"--quiet", "--boot", "--priority=notice", "--lines=1", fmt.Sprintf("--since=@%d.%06d", stopped.Unix(), stopped.Nanosecond()/1000),
		"_PID=1", "MESSAGE_ID=" + processExitMessage, "UNIT=" + property[string](p, "Id"), "COMMAND=ExecStop",
	})
	return len(lines) > 0
}

// note records those of the commands that have run well enough. p is the unit that ran them.
func (r *stopRecord) note(p unitProperties, commands []unitCommand) {
	timedOut := p.is("Result", "timeout")
	for _, c := range commands {
		ended := c.exitedAt > r.Started && (c.status == 0 || c.mayFail || !r.MustSucceed)
		if (ended || c.killed && timedOut && !r.MustSucceed) && !slices.Contains(r.Done, c.String()) {
			r.Done = append(r.Done, c.String())
		}
	}
}

// due returns the stop commands that still have to run.
func (r *stopRecord) due(p unitProperties) []unitCommand {
	return slices.DeleteFunc(p.stopCommands(), func(c unitCommand) bool { return slices.Contains(r.Done, c.String()) })
}

// load reads the record's file, and reports whether there is one. If it is damaged, all commands
// must succeed.
func (r *stopRecord) load() bool {
	data, err := os.ReadFile(r.file)
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if err != nil || json.Unmarshal(data, r) != nil {
		*r = stopRecord{MustSucceed: true, file: r.file}
	}
	r.saved = true
	return true
}

// save writes the record's file. A full /run must not prevent a stop, so an error only clears saved.
func (r *stopRecord) save() {
	data, err := json.Marshal(r)
	err = errors.Join(err, os.MkdirAll(filepath.Dir(r.file), 0o755))
	r.saved = err == nil && atomicfile.WriteVolatile(r.file, data, 0o600) == nil
}
