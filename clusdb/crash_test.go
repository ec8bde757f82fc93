package clusdb

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb/registry"
	"clusd/conformance/soak"
)

// The crash tests run this test binary as a child process. The child writes to a database and
// prints each acknowledged write, until it kills itself at a crash point or the test kills it.
const (
	childEnv   = "CLUSDB_TEST_CHILD" // database directory; if set, run as the child
	pointEnv   = "CLUSDB_TEST_POINT" // crash point, and how often to pass it before the kill
	reserveEnv = "CLUSDB_TEST_RESERVE"
	childKeys  = 4
)

func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		if err := child(dir); err != nil {
			fmt.Fprintln(os.Stderr, "child:", err)
		}
		return
	}
	os.Exit(m.Run())
}

// count returns short under -short, whole for `make soak`, and otherwise normal.
func count(short, normal, whole int) int {
	if testing.Short() {
		normal = short
	}
	return soak.Count(normal, whole)
}

// rounds iterates up to count. In `make soak` it may also be limited by time.
func rounds(tb testing.TB, short, normal, whole int) iter.Seq[int] {
	tb.Helper()
	if testing.Short() {
		normal = short
	}
	return soak.Rounds(tb, normal, whole)
}

// child writes until it is killed. Each writer increments a counter in its own key.
func child(dir string) error {
	in := defaultInternals()
	in.logLimit = 256 << 10
	if point, n, ok := strings.Cut(os.Getenv(pointEnv), ":"); ok {
		var left int
		if _, err := fmt.Sscan(n, &left); err != nil {
			return err
		}
		var mu sync.Mutex
		in.hook = func(p string) {
			mu.Lock()
			defer mu.Unlock()
			if p != point {
				return
			}
			if left--; left < 0 {
				syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {}
			}
		}
	}
	o := Options{Dir: dir, Reserve: 1, Logger: zerolog.New(os.Stderr).Level(zerolog.InfoLevel)}
	if r := os.Getenv(reserveEnv); r != "" {
		if _, err := fmt.Sscan(r, &o.Reserve); err != nil {
			return err
		}
	}
	db, err := open(o, in)
	if err != nil {
		return err
	}
	defer db.Close()
	if err := db.WaitReady(context.Background()); err != nil {
		return err
	}
	fmt.Println("ready")
	errs := make(chan error, childKeys+1)
	for w := range childKeys {
		go func() { errs <- childWriter(db, w) }()
	}
	// The log grows further before each snapshot, so the later ones would take minutes to reach.
	var snapshots <-chan time.Time
	if os.Getenv(pointEnv) != "" {
		snapshots = time.Tick(20 * time.Millisecond)
	}
	for {
		select {
		case err := <-errs:
			return err
		case <-snapshots:
			db.snapshotter.wantSnapshot()
		}
	}
}

// childWriter increments its counter. Each step atomically changes two values and a large value,
// and replaces a subkey.
func childWriter(db *DB, w int) error {
	ctx := context.Background()
	var id registry.KeyID
	var n uint32
	err := db.Update(ctx, registry.Who{}, func(tx *registry.Tx) (err error) {
		if id, _, err = tx.CreateKey(registry.Root, fmt.Sprint("Writer", w), nil); err != nil {
			return err
		}
		n, err = tx.DWord(id, "n", 0)
		return err
	})
	for err == nil {
		n++
		err = db.Update(ctx, registry.Who{User: fmt.Sprint("writer", w)}, func(tx *registry.Tx) error {
			if n > 1 {
				if err = tx.DeleteKey(id, fmt.Sprint("at", n-1)); err != nil {
					return err
				}
			}
			_, _, cerr := tx.CreateKey(id, fmt.Sprint("at", n), nil)
			return errors.Join(cerr,
				tx.SetDWord(id, "n", n), tx.SetDWord(id, "m", n),
				tx.SetValue(id, "blob", registry.TypeBinary, bytes.Repeat([]byte{byte(n)}, int(n%4096))))
		})
		if err == nil {
			fmt.Println("ack", w, n)
		}
	}
	return err
}

// acked holds each writer's last acknowledged step.
type acked [childKeys]uint32

func (a *acked) read(r io.Reader, stop func(line string) bool) error {
	in := bufio.NewScanner(r)
	for in.Scan() {
		var w int
		var n uint32
		if _, err := fmt.Sscanf(in.Text(), "ack %d %d", &w, &n); err == nil {
			a[w] = n
		}
		if stop(in.Text()) {
			return nil
		}
	}
	return in.Err()
}

// check compares a database with the acknowledged steps. A writer may be one step ahead, and no
// step may be partial.
func (a *acked) check(t *testing.T, db *DB) {
	t.Helper()
	view(t, db, func(tx *registry.Tx) error {
		for w := range childKeys {
			id, err := tx.OpenKey(registry.Root, fmt.Sprint("Writer", w))
			if errors.Is(err, registry.ErrNotFound) && a[w] == 0 {
				continue
			}
			if err != nil {
				return fmt.Errorf("writer %d, acknowledged %d: %w", w, a[w], err)
			}
			n, err := tx.DWord(id, "n", 0)
			if err != nil {
				return err
			}
			m, err := tx.DWord(id, "m", 0)
			if err != nil {
				return err
			}
			if n < a[w] || n > a[w]+1 || m != n {
				return fmt.Errorf("writer %d is at %d and %d, but %d was acknowledged", w, n, m, a[w])
			}
			if n == 0 {
				continue
			}
			a[w] = n
			k, err := tx.SubKeyAfter(id, "")
			if err != nil || k.Name != fmt.Sprint("at", n) {
				return fmt.Errorf("writer %d at %d has sub-key %v: %w", w, n, k, err)
			}
			v, err := tx.Value(id, "blob")
			if err != nil || !bytes.Equal(v.Data, bytes.Repeat([]byte{byte(n)}, int(n%4096))) {
				return fmt.Errorf("writer %d at %d has a blob of %d bytes: %w", w, n, len(v.Data), err)
			}
		}
		return nil
	})
}

// startChild starts the child. The returned buffer receives its log, and is complete once the child
// has been waited for.
func startChild(t *testing.T, dir string, env ...string) (cmd *exec.Cmd, out io.Reader, log *bytes.Buffer) {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd = exec.Command(exe)
	cmd.Env = append(append(os.Environ(), childEnv+"="+dir), env...)
	log = &bytes.Buffer{}
	cmd.Stderr = log
	if out, err = cmd.StdoutPipe(); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if cmd.ProcessState == nil {
			cmd.Process.Kill()
			cmd.Wait()
		}
	})
	return cmd, out, log
}

// reopened opens the database that a child left, checks it and closes it.
func reopened(t *testing.T, dir string, a *acked) {
	t.Helper()
	killed, err := os.ReadFile(filepath.Join(dir, "lock"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	var log bytes.Buffer
	in := defaultInternals()
	db, err := open(Options{Dir: dir, Logger: zerolog.New(io.MultiWriter(&log, zerolog.NewTestWriter(t))).Level(zerolog.WarnLevel), Reserve: 1}, in)
	if err != nil {
		t.Fatal(err)
	}
	if told := strings.Contains(log.String(), "did not close it"); told != (len(killed) > 0) {
		t.Errorf("process %q had the database open, and the next start logged: %s", killed, log.String())
	}
	if err := db.WaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.check(t, db)
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestCrashPoints kills the process at each crash point on a write's way to the disk.
func TestCrashPoints(t *testing.T) {
	t.Parallel()
	for _, point := range []string{
		"before log append", "after log append", "before badger commit", "after badger commit",
		"after snapshot file", "after badger sync", "after snapshot mark", "after log truncation",
	} {
		t.Run(strings.ReplaceAll(point, " ", "_"), func(t *testing.T) {
			dir := t.TempDir()
			formIn(t, dir)
			var a acked
			for _, times := range []int{0, 2, 7}[:count(1, 3, 3)] {
				cmd, out, log := startChild(t, dir, fmt.Sprintf("%s=%s:%d", pointEnv, point, times))
				if err := a.read(out, func(string) bool { return false }); err != nil {
					t.Fatal(err)
				}
				cmd.Wait()
				if ws := cmd.ProcessState.Sys().(syscall.WaitStatus); ws.Signal() != syscall.SIGKILL {
					t.Fatalf("the child exited with %v before it passed the point %d times:\n%s", cmd.ProcessState, times+1, log)
				}
				reopened(t, dir, &a)
			}
		})
	}
}

// TestKill kills the process repeatedly at random moments.
func TestKill(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	formIn(t, dir)
	var a acked
	r := rand.New(rand.NewPCG(1, 2))
	for round := range rounds(t, 3, 12, 300) {
		cmd, out, log := startChild(t, dir)
		var timer *time.Timer
		err := a.read(out, func(line string) bool {
			if line == "ready" {
				timer = time.AfterFunc(time.Duration(r.IntN(200))*time.Millisecond, func() { cmd.Process.Kill() })
			}
			return false
		})
		if err != nil || timer == nil {
			t.Fatalf("round %d: %v\n%s", round, err, log)
		}
		cmd.Wait()
		reopened(t, dir, &a)
	}
	if a == (acked{}) {
		t.Fatal("nothing was written")
	}
}
