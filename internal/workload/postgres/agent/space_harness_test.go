//go:build system || long

package agent_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"clusd/internal/api/postgres"
	"clusd/internal/testkit/need"
)

// This file gives the nodes small disks, and has a client that fills them.

const (
	// override is what a client runs to write although sessions are read-only by default.
	override = "options=-cdefault_transaction_read_only=off"
	// bulk writes half a segment of WAL, and no table.
	bulk = "select pg_logical_emit_message(true, '', repeat('x', 1 << 19))"
)

// startOnSmallDisks is startCluster with a disk of 96 MiB for each node. The settings for WAL are
// the defaults, so no checkpoint begins before a disk is full. If separateWAL is set, the WAL has
// another disk of 64 MiB.
func startOnSmallDisks(t *testing.T, size int, separateWAL bool, prepare func(*cluster)) *cluster {
	t.Helper()
	c := newCluster(t, size, nil)
	for _, n := range c.nodes {
		c.mountSmall(n.name, "96m")
		if separateWAL {
			c.mountSmall("wal-"+n.name, "64m")
			c.properties[postgres.PropWALDirectory] = filepath.Join(c.dir, "wal")
		}
	}
	if prepare != nil {
		prepare(c)
	}
	c.adopt()
	c.awaitReserves()
	return c
}

// mountSmall needs no cleanup, because the mount ends with the cluster's disk.
func (c *cluster) mountSmall(name, size string) {
	c.t.Helper()
	c.must(unix.Mount("tmpfs", c.mkdir(name), "tmpfs", 0, "mode=0755,size="+size))
	c.mkdir(name)
}

func (c *cluster) resize(name, size string) {
	c.t.Helper()
	c.must(unix.Mount("", filepath.Join(c.dir, name), "", unix.MS_REMOUNT, "size="+size))
}

func (c *cluster) addParameters(settings ...string) {
	c.properties[postgres.PropParameters] = slices.Concat(c.properties.Texts(postgres.PropParameters), settings)
}

// useOwnArchive sets the command of PostgreSQL's manual, which refuses a file that exists.
func useOwnArchive(c *cluster) {
	archive := c.mkdir("archive")
	c.addParameters("archive_mode=on", fmt.Sprintf("archive_command=test ! -f %[1]s/%%f && cp %%p %[1]s/%%f", archive))
}

func useRepository(c *cluster) {
	need.Programs(c.t, "pgbackrest")
	c.properties[postgres.PropBackupRepository] = c.mkdir("archive")
}

// breakArchive makes the archive or the repository unreadable, and returns the cure.
func (c *cluster) breakArchive() (repair func()) {
	c.t.Helper()
	archive := filepath.Join(c.dir, "archive")
	c.must(os.Chmod(archive, 0))
	return func() { c.must(os.Chmod(archive, 0o755)) }
}

// startWithBacklog returns two nodes whose archive has never worked, and the cure. Only the first
// node has the segment that it returns: the second was copied later, and has no room to fetch it.
func startWithBacklog(t *testing.T) (c *cluster, segment string, repair func()) {
	t.Helper()
	c = startOnSmallDisks(t, 2, false, func(c *cluster) {
		useOwnArchive(c)
		repair = c.breakArchive()
	})
	a, b := c.nodes[0], c.nodes[1]
	a.writeOldWAL()
	c.awaitLedgers(a)
	segment = a.oldestUnarchived()
	if _, err := os.Stat(filepath.Join(b.dir, "pg_wal", segment)); err == nil {
		t.Fatalf("the standby has %s", segment)
	}
	return c, segment, repair
}

// completeBackups returns the labels of the complete backups in the repository, the oldest first.
func (c *cluster) completeBackups() (labels []string) {
	manifests, _ := filepath.Glob(filepath.Join(c.dir, "archive/backup/*/2*/backup.manifest")) // the pattern is valid
	for _, path := range manifests {
		labels = append(labels, filepath.Base(filepath.Dir(path)))
	}
	return labels
}

func (c *cluster) awaitBackupCount(count int) {
	c.t.Helper()
	c.wait(func() error {
		if labels := c.completeBackups(); len(labels) < count {
			return fmt.Errorf("the backups are %q, want %d", labels, count)
		}
		return nil
	})
}

func (n *node) finding(kind postgres.FindingKind) string {
	for _, f := range n.report().Findings {
		if f.Kind == kind {
			return f.Detail
		}
	}
	return ""
}

// awaitReserves waits until each running node has all its reserves, and reports no full disk.
func (c *cluster) awaitReserves() {
	c.t.Helper()
	c.steerUntil(func(*node) error {
		for _, n := range c.nodes {
			files := []string{n.dir + "~reserve"}
			if home := n.resource().Properties.Text(postgres.PropWALDirectory); home != "" {
				files = append(files, filepath.Join(home, cloneName+".wal-reserve"))
			}
			for _, file := range files {
				if info, err := os.Stat(file); n.instance != nil && (err != nil || info.Size() == 0 || n.finding(postgres.DiskFull) != "") {
					return fmt.Errorf("%s lacks %s: %s", n.name, file, n.report().Encode())
				}
			}
		}
		return nil
	})
}

// steer does what the planner would: it ends a role whose instance has no score, and promotes the
// instance with the best score. It returns the node with the role, or nil.
func (c *cluster) steer() *node {
	c.t.Helper()
	for _, n := range c.nodes {
		if n.role != nil && n.score() != "" {
			return n
		}
		if n.role != nil {
			n.terminateRole()
		}
	}
	rank := func(n *node) int {
		score, _ := strconv.Atoi(n.score()) // none is 0
		return score
	}
	best := slices.MaxFunc(c.nodes, func(a, b *node) int { return rank(a) - rank(b) })
	if rank(best) == 0 || best.promote() != nil {
		return nil
	}
	return best
}

// steerUntil steers until there is a primary for which a condition returns nil, and returns that.
func (c *cluster) steerUntil(condition func(primary *node) error) (primary *node) {
	c.t.Helper()
	c.wait(func() error {
		if primary = c.steer(); primary == nil {
			return fmt.Errorf("there is no primary: %s", c.nodes[0].report().Encode())
		}
		return condition(primary)
	})
	return primary
}

// write commits a row together with a statement, and notes the row if that is acknowledged.
func (n *node) write(options, sql string) error {
	id := n.c.rows.next()
	_, err := n.queryWith(options, "insert into orders values ("+id+"); "+sql)
	if err == nil {
		n.c.rows.add(id)
	}
	return err
}

// writeUntilError repeats write, and returns the first error.
func (n *node) writeUntilError(options, sql string) error {
	for range 1000 {
		if err := n.write(options, sql); err != nil {
			return err
		}
	}
	n.c.t.Fatalf("the disk of %s does not fill", n.name)
	return nil
}

// fillUntilReadOnly repeats a statement until a primary refuses it as a write. It returns that node,
// after it has checked that clients can read all rows there.
func (c *cluster) fillUntilReadOnly(sql string) *node {
	c.t.Helper()
	return c.steerUntil(func(primary *node) error {
		err := primary.writeUntilError("", sql)
		if !strings.Contains(err.Error(), "read-only transaction") || primary.report().State != postgres.Primary || !primary.writable() {
			return err
		}
		if primary.finding(postgres.DiskFull) == "" {
			return errors.New("the full disk is not reported")
		}
		return primary.checkRows()
	})
}

// fillUntilNoPrimary uses the reserves up too, so that no node can be promoted. A node that the
// record does not name may have room left: the primary may have stopped before that node was
// rewound, during its rewind, or before it had caught up.
func (c *cluster) fillUntilNoPrimary() {
	c.t.Helper()
	c.wait(func() error {
		if primary := c.steer(); primary != nil {
			return primary.writeUntilError(override, bulk)
		}
		for _, n := range c.nodes {
			r, objection := n.report(), n.objection()
			awaitsRoom := r.AwaitsRoom() && strings.Contains(objection, "is full")
			awaitsPrimary := r.State == postgres.Empty || strings.Contains(objection, "waits for the last primary")
			if n.instance != nil && !awaitsRoom && !awaitsPrimary {
				return fmt.Errorf("%s waits neither for room nor for the primary: %s", n.name, r.Encode())
			}
		}
		return nil
	})
}

// writeOldWAL writes as much WAL as a node must delete to heal, and then a checkpoint.
func (n *node) writeOldWAL() {
	n.c.t.Helper()
	for range 80 {
		n.c.must(n.write("", bulk))
	}
	n.exec("checkpoint")
}

// useRoomUp leaves a node that is down as clients would who have filled its disk and its reserve.
func (n *node) useRoomUp() {
	n.c.t.Helper()
	n.c.must(os.Truncate(n.dir+"~reserve", 0))
	var disk unix.Statfs_t
	n.c.must(unix.Statfs(n.dir, &disk))
	used := (disk.Blocks - disk.Bfree) * uint64(disk.Bsize)
	n.c.resize(n.name, strconv.FormatUint(used+1<<19, 10))
}

// oldestUnarchived returns the first segment that waits for the archiver of a primary.
func (n *node) oldestUnarchived() string {
	n.c.t.Helper()
	return n.exec("select min(left(name, 24)) from pg_ls_archive_statusdir() where name ~ '^[0-9A-F]{24}[.]ready$'")
}

// awaitLedgers waits until every node knows that the archive has all segments that the primary has
// completed, or all before the first one that waits.
func (c *cluster) awaitLedgers(primary *node) {
	c.t.Helper()
	c.wait(func() error {
		next := cmp.Or(primary.oldestUnarchived(), primary.exec("select pg_walfile_name(pg_current_wal_lsn() + 1)"))
		for _, n := range c.nodes {
			var ledger struct{ Archived string }
			if err := json.Unmarshal([]byte(n.attribute("wal-archive-"+cloneName)), &ledger); err != nil {
				return fmt.Errorf("%s has no ledger: %w", n.name, err)
			}
			name, after := strings.CutSuffix(ledger.Archived, "+")
			if name != next && (!after || segmentNumber(name)+1 != segmentNumber(next)) {
				return fmt.Errorf("%s knows the archive up to %q, but the next segment is %s", n.name, ledger.Archived, next)
			}
		}
		return nil
	})
}

// awaitNoBacklog waits until a new cluster has archived the WAL from before the copies of its
// standbys. They have no room to fetch that, so a failover would leave a hole.
func (c *cluster) awaitNoBacklog() {
	c.t.Helper()
	c.nodes[0].checkArchive()
	c.awaitLedgers(c.nodes[0])
}

func segmentNumber(name string) uint64 {
	number, _ := strconv.ParseUint(name[8:], 16, 64) // it is a segment
	return number
}

// awaitHealed waits until an ordinary client can commit, and all nodes have all rows and their
// reserves. It returns the primary.
func (c *cluster) awaitHealed() *node {
	c.t.Helper()
	c.awaitReserves()
	primary := c.steerUntil(func(primary *node) error { return primary.write("", "select 1") })
	c.settle()
	return primary
}

// checkArchive is awaitWholeArchive. It also checks that no file was set aside, and that no hole is
// reported.
func (n *node) checkArchive() {
	n.c.t.Helper()
	n.awaitWholeArchive()
	n.await("a sound archive", func(postgres.Report) bool { return n.finding(postgres.ArchiveFailing) == "" })
}

// awaitWholeArchive waits until the archive has every segment that the primary has written, and
// every history file.
func (n *node) awaitWholeArchive() {
	c := n.c
	c.t.Helper()
	n.commit()
	last := n.exec("select pg_walfile_name(pg_switch_wal() - 1)")
	c.wait(func() error {
		found := c.run(exec.Command("find", filepath.Join(c.dir, "archive"), "-type", "f", "-name", "0*", "-printf", "%f\n"))
		numbers := map[uint64]bool{}
		for name := range strings.FieldsSeq(found) {
			if name, _, _ = strings.Cut(name, "-"); len(name) == 24 {
				numbers[segmentNumber(name)] = true
			}
		}
		sorted := slices.Sorted(maps.Keys(numbers))
		hasHistory := strings.Contains(found, last[:8]+".history") || last[:8] == "00000002" // that is older than a repository
		if !strings.Contains(found, last) || !hasHistory || sorted[len(sorted)-1]-sorted[0] != uint64(len(sorted)-1) {
			return fmt.Errorf("the archive has a hole before %s: %X", last, sorted)
		}
		return nil
	})
}
