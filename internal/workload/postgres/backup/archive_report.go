package backup

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/backrest"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/pgwal"
)

const (
	// The archiver is reported when it has failed at one file, or worked on it, for this long.
	archiveFailTime = 3 * time.Second
	archiveHangTime = 20 * time.Second
	// archiveRetryPause replaces the minute for which the archiver rests after a failure.
	archiveRetryPause = 5 * time.Second
	// holeTime is how long a hole is reported if clusd cannot see the backups.
	holeTime = 24 * time.Hour
	// archiveSlowTime is how long a segment may wait for an archive that works.
	archiveSlowTime = time.Minute

	repairArchive = "repair the archive, because WAL fills the disks of all nodes until then"
)

// archiveWatch follows the progress of the archiver.
type archiveWatch struct {
	looked, sound time.Time // the last step, and the last one without an error
	file          string    // the next to be archived
	since, woken  time.Time
	cause         string
}

// report sets the findings. w is nil unless this is a primary that archives.
func (a *archivist) report(now *situation, w *pgwal.Listing, failed error) {
	if a.watch.looked = time.Now(); failed == nil || a.watch.sound.IsZero() {
		a.watch.sound = time.Now()
	}
	var detail, advice string
	l, aside := a.ledger, *cmp.Or(a.s.asideFault.Load(), new(string))
	lacks := fmt.Sprintf("a failover has left a hole in the archive, from %s to %s", l.Hole.First, l.Hole.Last)
	if l.Hole.GivenUp {
		lacks = fmt.Sprintf("the backlog exceeded %s, so the archive has a hole from %s to %s", postgres.PropArchiveBacklogLimit, l.Hole.First, l.Hole.Last)
	}
	stuck := cmp.Or(a.stuck(now, w), a.relief.fault)
	a.reportDelay(w, stuck != "")
	switch {
	case stuck != "" && l.Hole.GivenUp && a.holeIsOpen():
		detail, advice = lacks+"; "+stuck, "repair the archive, because no later commit can be restored until then"
	case time.Since(a.watch.sound) > archiveFailTime && failed != nil:
		detail = "clusd cannot look after the archive: " + failed.Error()
	case stuck != "":
		detail, advice = stuck, repairArchive
	case aside != "":
		detail, advice = aside, "make sure that the archive has a whole copy, and then delete the file"
	case w != nil && a.own.on && time.Since(time.Unix(l.Forced, 0)) < holeTime:
		detail = "a forced promotion, a restore or an upgrade has replaced the data, so your own archive may mix two histories"
		advice = "point archive_command at a new archive, and take a base backup"
	case w == nil || !a.holeIsOpen():
	case l.Place != "" && l.Backup.FirstWAL <= l.Hole.Last:
		detail, advice = lacks, "wait for the new backup that clusd takes"
	case l.Hole.GivenUp:
		detail, advice = lacks, "take a new base backup"
	default:
		detail, advice = lacks, "take a new base backup, unless a node has returned and archived those files"
	}
	a.s.findings.Set(postgres.ArchiveFailing, detail, advice)
	if detail = ""; a.opened == now.Report.Run && now.config.Repository.Location != "" {
		detail = l.Backup.overdue(now.config.Schedule, time.Now())
	}
	a.s.findings.Set(postgres.BackupOld, detail, "run clusctl postgres backup now "+now.config.Clone)
}

// holeIsOpen reports whether there is a hole after which no backup is known to have begun.
func (a *archivist) holeIsOpen() bool {
	l := a.ledger
	return l.Hole.First != "" &&
		(l.Place != "" && l.Backup.FirstWAL <= l.Hole.Last || a.own.on && time.Since(time.Unix(l.Hole.Found, 0)) < holeTime)
}

// reportDelay sets the finding about a slow archive. One that is stuck has its own finding.
func (a *archivist) reportDelay(w *pgwal.Listing, stuck bool) {
	var detail string
	if w != nil && !stuck {
		detail = describeDelay(w.LongestWait(time.Now()))
	}
	a.s.findings.Set(postgres.ArchiveSlow, detail, "speed the archive up, because the waiting WAL cannot be restored and fills the disks")
}

// describeDelay returns "" for a short wait. It rounds down, so that the finding seldom changes.
func describeDelay(waited time.Duration) string {
	var age string
	switch {
	case waited > 24*time.Hour:
		age = "a day"
	case waited > time.Hour:
		age = "an hour"
	case waited > 10*time.Minute:
		age = "10 minutes"
	case waited > archiveSlowTime:
		age = "a minute"
	default:
		return ""
	}
	return "the archive falls behind: the oldest segment of WAL has waited for more than " + age
}

// overdue describes a backup whose successor should have ended by now, or returns "".
func (b backupAge) overdue(schedule postgres.Schedule, now time.Time) string {
	began := time.Unix(b.Began, 0).UTC()
	grace := max(min(schedule.Every/2, 12*time.Hour), 30*time.Second) + 2*time.Unix(b.Ended, 0).Sub(began)
	switch {
	case b.Began == 0:
		return "it has no backup yet"
	case now.After(schedule.Next(began).Add(grace)):
		return "its last backup is of " + began.Format(time.RFC3339) + ", and the next is overdue"
	}
	return ""
}

// stuck describes an archiver that makes no progress, or returns "".
func (a *archivist) stuck(now *situation, w *pgwal.Listing) string {
	watch := &a.watch
	if w == nil || len(w.Ready) == 0 {
		watch.file = ""
		return ""
	}
	if next := w.Ready[max(slices.IndexFunc(w.Ready, pgwal.HistoryFileName.MatchString), 0)]; next != watch.file {
		watch.file, watch.since, watch.cause = next, time.Now(), ""
	}
	said, unread := a.work.Read("failure")
	if unread == nil && time.Since(watch.woken) > archiveRetryPause {
		watch.woken = time.Now()
		a.wakeArchiver()
	}
	// A cause that differs only in its figures, such as a time, is the same one.
	words := func(text string) []string { return strings.FieldsFunc(text, func(c rune) bool { return c <= '9' }) }
	if said = backrest.Cause(said, now.config.Repository); !slices.Equal(words(said), words(watch.cause)) {
		watch.cause = said
	}
	switch waited := time.Since(watch.since); {
	case unread == nil && waited > archiveFailTime:
		return fmt.Sprintf("archiving fails at %s: %s", watch.file, watch.cause)
	case waited > archiveHangTime:
		return fmt.Sprintf("archiving hangs at %s: the archive has not taken it in %v", watch.file, archiveHangTime)
	}
	return ""
}

// wakeArchiver has the archiver try again. Its title proves that the process ID is still its own.
func (a *archivist) wakeArchiver() {
	text, _ := a.work.Read("archiver") // no process has the ID 0
	pid := pgdata.ParseNumber(strings.TrimSpace(text))
	title, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if strings.HasPrefix(string(title), "postgres: "+a.ledger.Member+": archiver") {
		_ = syscall.Kill(int(pid), syscall.SIGUSR1) // it may have ended
	}
}
