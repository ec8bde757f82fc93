//go:build long

package postgresql

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"clusd/conformance/nodes"
	"clusd/internal/testkit/sequence"
)

// This file backs up the database of the random rounds, and checks its archive.

// troubledArchiver puts a script before a node's pgBackRest, which obeys the file archiverFault.
const troubledArchiver = `mkdir -p /run/real
touch /run/real/pgbackrest
mount --bind /usr/bin/pgbackrest /run/real/pgbackrest
cat >/run/real/script <<END
#!/bin/sh
case "\$*" in *archive-push*)
	if [ -w $shared/archiver ]; then echo met >>$shared/archiver; fi
	while grep -qs hang $shared/archiver; do sleep 0.5; done
	if grep -qs fail $shared/archiver; then echo 'ERROR: the archive is out of order' >&2; exit 1; fi
esac
exec /run/real/pgbackrest "\$@"
END
chmod 755 /run/real/script
mount --bind /run/real/script /usr/bin/pgbackrest
`

func (a *arena) archiverFault() string { return a.memory + "/archiver" }

// breakArchiver returns when the archiver has met the fault, with two segments to do.
func (a *arena) breakArchiver(fault sequence.Verb) error {
	file := a.archiverFault()
	err := errors.Join(os.WriteFile(file, []byte(fault), 0o644), os.Chmod(file, 0o666), a.query(floating, switchWAL), a.query(floating, switchWAL))
	if err != nil || a.backups == "" {
		return err
	}
	return poll(func() error { return nodes.Command("", "grep", "met", file) })
}

// beginBackups makes the backup that checkRestore uses.
func (a *arena) beginBackups() {
	a.tb.Helper()
	a.backups = a.memory + "/backups"
	a.check(os.Chmod(a.memory, 0o755), nodes.Command("", "install", "-d", "-o", "postgres", a.backups))
	a.must("postgres", "backup", "set", name, "--repository", a.backups)
	a.must("postgres", "backup", "now", name)
	a.check(a.query(floating, "SELECT pg_current_wal_lsn() - '0/0'", &a.archivedFrom), a.awaitWhole())
}

var archivedSegment = regexp.MustCompile(`^([0-9A-F]{24})-[0-9a-f]{40}(\.\w+)?$`)

// checkArchive ends the current segment, and waits until the archive has all that lead to it.
func (a *arena) checkArchive() error {
	const ask = `SELECT l - '0/0', ('x' || t)::bit(32)::int, coalesce(pg_read_file('pg_wal/' || t || '.history', 0, 1 << 20, true), '')
		FROM pg_switch_wal() l, left(pg_walfile_name(l), 8) t`
	var end, timeline int64
	var history string
	if err := a.query(floating, ask, &end, &timeline, &history); err != nil {
		return err
	}
	wanted := filesOfHistory(history, timeline, a.archivedFrom, end)
	return poll(func() error {
		have := map[string]bool{}
		err := filepath.WalkDir(a.backups, func(path string, _ fs.DirEntry, err error) error {
			have[archivedSegment.ReplaceAllString(filepath.Base(path), "$1")] = true
			return err
		})
		if wanted = slices.DeleteFunc(wanted, func(file string) bool { return have[file] }); len(wanted) > 0 {
			return errors.Join(fmt.Errorf("the archive lacks %q", wanted), err)
		}
		return nil
	})
}

// filesOfHistory lists the files that a recovery reads between two positions, on its way to a
// timeline. The segment of a fork is read from the later timeline.
func filesOfHistory(history string, timeline, from, to int64) (files []string) {
	const size, perLog = 16 << 20, 256
	next := from / size
	add := func(timeline, before int64) {
		for ; next < before; next++ {
			files = append(files, fmt.Sprintf("%08X%08X%08X", timeline, next/perLog, next%perLog))
		}
	}
	var fork int64
	for line := range strings.Lines(history) {
		var parent, high, low int64
		if _, err := fmt.Sscanf(line, "%d %X/%X", &parent, &high, &low); err == nil {
			fork = high<<32 | low
			add(parent, fork/size)
		}
	}
	add(timeline, (to+size-1)/size)
	if fork > from {
		files = append(files, fmt.Sprintf("%08X.history", timeline))
	}
	return files
}

// checkRestore replays the WAL of all rounds into a new database, which must have every
// acknowledged commit. The clients have ended.
func (a *arena) checkRestore() {
	a.tb.Helper()
	const address = "10.79.0.101"
	const host = address + " port=5433"
	a.check(a.Run(4*patience(), "", "postgres", "restore", "restored", "--from", name, "--address", address+"/24",
		"--port=5433", "--nodes", a.Members[0].Name))
	rows := a.acknowledged.Since(time.Time{})
	lost, err := a.missing(host, rows)
	a.check(err, lossOf("the restored database", lost))
	if a.load != nil {
		a.check(a.load.check(host))
	}
	a.tb.Logf("a restore has all %d rows", len(rows))
}
