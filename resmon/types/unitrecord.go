package types

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// stopRecordDir has a file for each unit whose stop commands are due. A resource host may be killed
// during a stop, and systemd forgets the outcome of commands when it reloads.
const stopRecordDir = "/run/clusd-units"

// stopRecord is the progress of a unit's stop commands.
type stopRecord struct {
	// MustSucceed is false if it is enough that each command runs to its end.
	MustSucceed bool `json:"mustSucceed"`
	// Started is when the unit began to start. Earlier runs of a command do not count.
	Started uint64 `json:"started"`
	// LeftToSystemd lists the commands that have run if systemd reports that its stop succeeded.
	LeftToSystemd []string `json:"leftToSystemd"`
	Done          []string `json:"done"`

	file  string
	saved bool // the file has this content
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
	record := &stopRecord{MustSucceed: u.stopMustSucceed(p), Started: p.time("InactiveExit"), file: stopRecordFile(p)}
	expected := p.stopCommands()
	if p.starting() || p.up() && !p.is("SubState", "running", "exited") {
		expected = p.commands("ExecStopPost") // systemd skips ExecStop during a start or a reload
	}
	for _, c := range expected {
		record.LeftToSystemd = append(record.LeftToSystemd, c.String())
	}
	return record
}

// stopMustSucceed reports whether a failed stop command may have left work running. Many stop
// commands only ask the unit's daemon to exit, and fail if it is dead. That must not block a group.
func (u *unit) stopMustSucceed(p unitProperties) bool {
	running, remains := p.processes(), property[bool](p, "RemainAfterExit")
	worksOutside := p.usesContainers(running) || p.is("Type", "oneshot") || remains && len(running.inside) == 0 && !u.ran.Load()
	neverUp := p.time("ActiveEnter") < p.time("InactiveExit") ||
		p.is("Result", "resources", "start-limit-hit") && p.time("ExecMainStart") == 0
	mainEndedFirst := p.time("ExecMainExit") != 0 && p.time("ExecMainExit") <= p.time("ActiveExit") &&
		(!remains || property[int32](p, "ExecMainStatus") != 0)
	switch {
	case p.starting():
		return worksOutside
	case !p.up() && (neverUp || mainEndedFirst):
		// A client that exits reports the end of its work. One that was killed reports nothing.
		return worksOutside && p.is("Result", "signal", "core-dump", "timeout", "watchdog", "oom-kill")
	case p.is("Type", "forking", "notify", "notify-reload", "dbus"), u.declaredContained():
		return worksOutside
	}
	return true
}

// note records those of the commands that have run well enough.
func (r *stopRecord) note(commands []unitCommand) {
	for _, c := range commands {
		if c.exitedAt > r.Started && (c.status == 0 || c.mayFail || !r.MustSucceed) && !slices.Contains(r.Done, c.String()) {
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
	partial := r.file + ".new"
	err = errors.Join(err, os.MkdirAll(filepath.Dir(r.file), 0o755), os.WriteFile(partial, data, 0o600))
	r.saved = err == nil && os.Rename(partial, r.file) == nil
}
