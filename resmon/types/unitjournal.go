package types

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"

	"clusd/internal/api/output"
)

// Limits on copying the journal of a failed unit.
const (
	journalWait        = 2 * time.Second        // by which the report of a failure is delayed
	journalSyncTimeout = 500 * time.Millisecond // for journald to catch up
	journalTimeout     = 10 * time.Second       // for the whole copy
	maxJournalLines    = 50
	maxJournalBytes    = 2 << 20 // of JSON
)

// processExitMessage is the MESSAGE_ID with which systemd logs how a process of a unit has ended.
const processExitMessage = "98e322203f7a4ed290d09fe03c09fe15"

// beginRun records the time of a start, and forgets the last run. For the main unit, it points
// readers of the resource's output to the journal.
func (u *unit) beginRun(isMain bool) {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // this clock always exists
	u.started.Store(uint64(now.Nano() / int64(time.Microsecond)))
	u.ran.Store(false)
	u.mu.Lock()
	u.absence = absence{}
	u.recycling = recycling{}
	u.mu.Unlock()
	if isMain {
		u.keepUnquoted(output.Notice, "starting the unit; for all its output, run on this node: journalctl -u "+u.name)
	}
}

// keepUnquoted adds lines to the resource's output that no failure will quote.
func (u *unit) keepUnquoted(source string, lines ...string) {
	u.keep(source, lines)
	u.keep(source, nil) // only the latest run of a source is quoted
}

func (u *unit) keep(source string, lines []string) {
	keep := KeepOutput(u.env, source)
	for _, line := range lines {
		keep(line)
	}
}

// copyJournal copies the last lines of the unit's failed run to the resource's output, from which
// the failure quotes them. It returns after journalWait at the latest, or when ctx ends. The copy
// then goes on, and nothing waits for it, because journalctl may be stuck on a disk.
func (u *unit) copyJournal(ctx context.Context) {
	if ctx.Err() != nil {
		return
	}
	if !u.copying.CompareAndSwap(false, true) {
		u.keepUnquoted(output.Notice, "failed to read the journal: an earlier journalctl still runs")
		return
	}
	wait, cancel := context.WithTimeout(ctx, journalWait)
	defer cancel()
	started, result := u.started.Load(), make(chan []string)
	go func() {
		lines, err := u.readJournal(context.WithoutCancel(ctx), started)
		u.copying.Store(false)
		if err != nil {
			u.keepUnquoted(output.Notice, "failed to read the journal: "+err.Error())
		}
		select {
		case result <- lines:
		case <-wait.Done(): // the next run may have begun, and must not quote these lines
			u.keepUnquoted("journal-late", lines...)
		}
	}()
	select {
	case lines := <-result:
		u.keep("journal", lines)
	case <-wait.Done():
	}
}

// readJournal returns the last lines of the unit's latest run, but none from before started.
func (u *unit) readJournal(ctx context.Context, started uint64) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, journalTimeout, fmt.Errorf("timed out after %v", journalTimeout))
	defer cancel()
	var p unitProperties
	err := withSystemd(ctx, func(conn *dbus.Conn) (failed error) {
		p, failed = readUnit(ctx, conn, u.name)
		return failed
	})
	if err != nil {
		return nil, err
	}
	run := p.latestRun(started)
	syncArgs, readArgs := []string{"--sync"}, run.query()
	if namespace := property[string](p, "LogNamespace"); namespace != "" {
		syncArgs, readArgs = append(syncArgs, "--namespace="+namespace), append(readArgs, "--namespace=+"+namespace)
	}
	brief, cancel := context.WithTimeout(ctx, journalSyncTimeout)
	defer cancel()
	_, _ = journalctl(brief, syncArgs) // lines can be read before they are on the disk
	entries, err := journalctl(ctx, readArgs)
	return run.lines(entries), err
}

// journalctl runs that program and returns its output. It runs outside the resource's scope,
// because a stop waits until the scope is empty.
func journalctl(ctx context.Context, args []string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "journalctl", args...)
	cmd.Env = []string{} // SYSTEMD_COLORS would corrupt the JSON
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: unix.SIGKILL}
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err = cmd.Start(); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { pipe.Close() })() // a child may hold the other end
	out, err := io.ReadAll(io.LimitReader(pipe, maxJournalBytes))
	pipe.Close()
	if err = errors.Join(err, cmd.Wait()); err != nil {
		return out, fmt.Errorf("journalctl: %w", cmp.Or(context.Cause(ctx), err))
	}
	return out, nil
}

// unitRun identifies the journal entries of one run of a unit. The invocation ID is not enough:
// journald looks it up when it handles a line, and by then the process may be gone. Such an entry
// lacks the ID, and also the unit if it came through syslog.
type unitRun struct {
	unit       string
	since      uint64   // in microseconds since the boot
	invocation string   // "" if systemd has unloaded the unit
	pids       []string // of the main process, and of a command that has failed the start
}

func (p unitProperties) latestRun(started uint64) unitRun {
	// systemd starts the first command before it records the time, so that command may log earlier.
	const lead = uint64(time.Second / time.Microsecond)
	run := unitRun{
		unit: property[string](p, "Id"), since: max(started+lead, p.time("InactiveExit")) - lead,
		invocation: fmt.Sprintf("%x", property[[]byte](p, "InvocationID")),
	}
	if p.time("ExecMainStart") > run.since {
		run.pids = append(run.pids, fmt.Sprint(p["ExecMainPID"]))
	}
	for _, name := range []string{"ExecCondition", "ExecStartPre", "ExecStart", "ExecStartPost"} {
		for _, s := range property[[]execStatus[bool]](p, name) {
			if s.ExitMonotonic > run.since && s.Status != 0 && !s.Flags {
				run.pids = append(run.pids, fmt.Sprint(s.PID))
			}
		}
	}
	return run
}

// query returns the arguments of journalctl that select the unit's last entries, of any run. Of
// systemd's own messages, it selects only errors, warnings and the exits of processes.
func (r unitRun) query() []string {
	args := []string{
		"--boot", "--quiet", "--output=json", "--lines=" + strconv.Itoa(maxJournalLines),
		"--output-fields=MESSAGE,_SYSTEMD_UNIT,UNIT,_SYSTEMD_INVOCATION_ID,INVOCATION_ID,JOB_TYPE,UNIT_RESULT",
		"_SYSTEMD_UNIT=" + r.unit,
		"+", "_PID=1", "UNIT=" + r.unit, "PRIORITY=3", "PRIORITY=4",
		"+", "_PID=1", "UNIT=" + r.unit, "MESSAGE_ID=" + processExitMessage,
	}
	for _, pid := range r.pids {
		args = append(args, "+", "_PID="+pid)
	}
	return args
}

// journalEntry is a line of journalctl's JSON; see systemd.journal-fields(7).
type journalEntry struct {
	Time       uint64          `json:"__MONOTONIC_TIMESTAMP,string"`
	Message    json.RawMessage `json:"MESSAGE"`
	Unit       string          `json:"_SYSTEMD_UNIT"`
	Invocation string          `json:"_SYSTEMD_INVOCATION_ID"`

	// Fields of systemd's messages about a unit.
	AboutUnit       string `json:"UNIT"`
	AboutInvocation string `json:"INVOCATION_ID"`
	Job             string `json:"JOB_TYPE"`
	Result          string `json:"UNIT_RESULT"`
}

// text returns the message. journalctl prints one with control characters as an array of bytes, and
// a long one as null. It is never cut, because a part of a secret would not be masked.
func (e *journalEntry) text() string {
	var text string
	var raw []byte
	if string(e.Message) == "null" {
		return "(a message of more than 4 KiB)"
	}
	if json.Unmarshal(e.Message, &text) != nil && json.Unmarshal(e.Message, &raw) == nil {
		return string(raw)
	}
	return text
}

// redundant reports whether systemd only repeats that the unit has failed. Such entries would push
// the service's own out of the quote.
func (e *journalEntry) redundant() bool {
	return e.AboutUnit != "" && e.Job != "" || slices.Contains([]string{"exit-code", "signal", "core-dump"}, e.Result)
}

// includes reports whether an entry that query has selected belongs to the run.
func (r unitRun) includes(e *journalEntry) bool {
	invocation := cmp.Or(e.AboutInvocation, e.Invocation, r.invocation)
	return e.Time >= r.since && cmp.Or(e.AboutUnit, e.Unit, r.unit) == r.unit && (r.invocation == "" || invocation == r.invocation)
}

// lines returns the run's last lines from the output of query.
func (r unitRun) lines(entries []byte) (lines []string) {
	for data := range bytes.Lines(entries) {
		var e journalEntry
		if json.Unmarshal(data, &e) != nil || !r.includes(&e) || e.redundant() {
			continue
		}
		for line := range strings.Lines(e.text()) {
			if len(lines) == maxJournalLines {
				lines = slices.Delete(lines, 0, 1)
			}
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}
