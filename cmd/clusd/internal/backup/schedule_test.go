package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"clusd/clusdb"
	"clusd/clusdb/archive"
	"clusd/cmd/clusd/internal/config"
	"clusd/internal/host/condition"
	"clusd/internal/testkit/testnode"
)

const day = 24 * time.Hour

// fakeDatabase makes archives that have only a name. The tests run on a simulated clock.
type fakeDatabase struct {
	calls  atomic.Uint64
	broken atomic.Bool
	hang   chan struct{} // if set, Backup ignores its context and waits for this

	conditions condition.Registry
}

func (f *fakeDatabase) Conditions() *condition.Registry { return &f.conditions }

func (*fakeDatabase) Now() time.Time { return time.Now() }

func (*fakeDatabase) ClusterID() string { return "0123abcd-0000-0000-0000-000000000000" }

func (*fakeDatabase) WaitReady(context.Context) error { return nil }

func (f *fakeDatabase) Backup(_ context.Context, o clusdb.BackupOptions) (*clusdb.Backup, error) {
	index := f.calls.Add(1)
	if f.hang != nil {
		<-f.hang
	}
	if f.broken.Load() || o.Local {
		return nil, errors.New("no quorum")
	}
	return &clusdb.Backup{Manifest: &archive.Manifest{Cluster: "C-1", Time: time.Now(), Index: index}, Data: []byte("archive")}, nil
}

// nodeWith returns the configuration of a node whose backup directory has the given files.
func nodeWith(t *testing.T, section string, files ...string) *config.Config {
	t.Helper()
	c, err := config.Parse("x.yaml", []byte(testnode.MinimalConfig+"dir: "+t.TempDir()+"\nbackup: {"+section+"}\n"))
	if err == nil {
		err = os.MkdirAll(c.ScheduledDir(), 0o700)
	}
	for _, name := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(c.ScheduledDir(), name), []byte("old"), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// wantFiles checks that the directory has one file for each prefix, in the order of their names.
func wantFiles(t *testing.T, c *config.Config, prefixes ...string) {
	t.Helper()
	synctest.Wait()
	entries, err := os.ReadDir(c.ScheduledDir())
	if err != nil || !slices.EqualFunc(entries, prefixes, func(e os.DirEntry, p string) bool { return strings.HasPrefix(e.Name(), p) }) {
		t.Fatalf("have %v, %v; want %q", entries, err, prefixes)
	}
}

func TestScheduleKeepsTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, db := nodeWith(t, "keep: 2"), &fakeDatabase{}
		s := Start(t.Context(), c, db, zerolog.Nop())
		time.Sleep(settleTime - time.Second)
		wantFiles(t, c)
		time.Sleep(time.Hour)
		wantFiles(t, c, "C-1-20000101T")
		time.Sleep(3 * day)
		wantFiles(t, c, "C-1-20000103T", "C-1-20000104T")
		s.Stop()

		// A restart neither adds a backup nor postpones the next one.
		time.Sleep(day / 2)
		s = Start(t.Context(), c, db, zerolog.Nop())
		defer s.Stop()
		time.Sleep(time.Hour)
		wantFiles(t, c, "C-1-20000103T", "C-1-20000104T")
		if st := s.Stats(); st.Last.UTC().Day() != 4 || st.Size != 7 || st.Every != day {
			t.Errorf("after a restart: %+v", st)
		}
		time.Sleep(day / 2)
		wantFiles(t, c, "C-1-20000104T", "C-1-20000105T")
	})
}

func TestFailedBackupRemovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := []string{"C-1-19991201T000000Z-1.N1-0123abcd.clusbak", "C-1-19991202T000000Z-2.N1-0123abcd.clusbak"}
		c, db := nodeWith(t, "keep: 1", old...), &fakeDatabase{}
		db.broken.Store(true)
		s := Start(t.Context(), c, db, zerolog.Nop())
		defer s.Stop()
		time.Sleep(time.Hour)
		wantFiles(t, c, old...)
		if st := s.Stats(); st.Failures < 6 || st.Failures > 12 || st.Last.Year() != 1999 {
			t.Errorf("after an hour of failures: %+v", st)
		}
		db.broken.Store(false)
		time.Sleep(2 * settleTime)
		wantFiles(t, c, "C-1-20000101T")
	})
}

// temporaryName returns the name of the file that an interrupted write of an archive leaves.
func temporaryName(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	events, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(events)
	_, err = unix.InotifyAddWatch(events, dir, unix.IN_CREATE)
	if err = errors.Join(err, archive.WriteFile(filepath.Join(dir, name), nil)); err != nil {
		t.Fatal(err)
	}
	event := make([]byte, 4096)
	if _, err = unix.Read(events, event); err != nil {
		t.Fatal(err)
	}
	return unix.ByteSliceToString(event[unix.SizeofInotifyEvent:])
}

// Retention leaves alone the archives of other nodes, of other clusters and of administrators. An
// archive from a time when the clock was ahead neither delays backups nor outlives them.
func TestRetentionRemovesOnlyItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kept := []string{
			temporaryName(t, "C-1-19990101T000000Z-1.N2-0123abcd.clusbak"),
			"C-1-19990101T000000Z-1.N1-ffffffff.clusbak",
			"C-1-19990101T000000Z-1.N2-0123abcd.clusbak",
			"C-1-19990101T000000Z-1.clusbak",
			"C-1-19990301T000000Z-3.N1-0123abcd.clusbak",
		}
		c := nodeWith(t, "keep: 2", append(kept,
			temporaryName(t, "C-1-19990101T000000Z-1.N1-0123abcd.clusbak"),
			"RENAMED-19990201T000000Z-2.N1-0123abcd.clusbak",
			"C-1-20300101T000000Z-2.N1-0123abcd.clusbak")...)
		defer Start(t.Context(), c, &fakeDatabase{}, zerolog.Nop()).Stop()
		time.Sleep(time.Hour)
		wantFiles(t, c, append(kept, "C-1-20000101T")...)
	})
}

func TestStopAbandonsAHangingBackup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const old = "C-1-19991201T000000Z-1.N1-0123abcd.clusbak"
		c, db := nodeWith(t, "keep: 1", old), &fakeDatabase{hang: make(chan struct{})}
		s := Start(t.Context(), c, db, zerolog.Nop())
		time.Sleep(time.Hour)
		began := time.Now()
		s.Stop()
		if took := time.Since(began); took > stopGrace || db.calls.Load() != 1 {
			t.Errorf("stopping took %s, after %d backups", took, db.calls.Load())
		}
		close(db.hang)
		wantFiles(t, c, old)
	})
}

func TestScheduleOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := nodeWith(t, "every: off")
		defer Start(t.Context(), c, &fakeDatabase{}, zerolog.Nop()).Stop()
		time.Sleep(3 * day)
		wantFiles(t, c)
	})
}

func TestSpareSpace(t *testing.T) {
	for _, c := range []struct {
		space
		fits bool
	}{
		{space{free: 1025 << 20, total: 2 << 30, shared: true}, true},
		{space{free: 1024 << 20, total: 2 << 30, shared: true}, false},
		{space{free: 6 << 20, total: 100 << 20}, true},
		{space{free: 5 << 20, total: 100 << 20}, false},
		{space{free: 2 << 30, total: 1 << 40}, true},
	} {
		if err := c.check(1<<20, c.spare()); (err == nil) != c.fits {
			t.Errorf("%+v: %v", c.space, err)
		}
	}
}

func TestHangingBackupIsACondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := &fakeDatabase{hang: make(chan struct{})}
		defer Start(t.Context(), nodeWith(t, "keep: 1"), db, zerolog.Nop()).Stop()
		if time.Sleep(day + time.Hour); len(db.conditions.List()) != 1 {
			t.Errorf("while the backup hangs: %v", db.conditions.List())
		}
		close(db.hang)
		for range 3 * 24 * 60 {
			if time.Sleep(time.Minute); db.conditions.List() != nil {
				t.Fatalf("while backups work: %v", db.conditions.List())
			}
		}
	})
}
