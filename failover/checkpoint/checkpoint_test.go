package checkpoint

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/lease"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover/engine/fakemon"
	"clusd/internal/testkit/memdir"
	"clusd/resmon"
)

// limit is the timeout for every wait in these tests.
const limit = 60 * time.Second

// node is a single-node cluster with a fake monitor.
type node struct {
	t     *testing.T
	db    *clusdb.DB
	run   *fakemon.Monitor
	m     *Monitor
	last  uint64
	began []string // the file's contents at each Online
	file  string
}

const id = "11111111-1111-1111-1111-111111111111"

func newNode(t *testing.T) *node {
	t.Helper()
	return newNodeWith(t, 1)
}

// newNodeWith sets the free-space reserve below which the database accepts only failover writes.
func newNodeWith(t *testing.T, reserve int64) *node {
	t.Helper()
	n := &node{t: t, file: filepath.Join(t.TempDir(), "conf")}
	dir := filepath.Join(memdir.New(t), "db")
	n.must(clusdb.Form(dir, clusdb.FormOptions{Cluster: "C", Node: "N"}))
	boot := time.Now().Add(-time.Hour)
	clock := func() lease.Instant { return lease.Instant(time.Since(boot)) } // follows virtual time
	db, err := clusdb.Open(clusdb.Options{Dir: dir, Reserve: reserve, Clock: clock, Logger: zerolog.Nop()})
	n.must(err)
	t.Cleanup(func() { n.must(db.Close()) })
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	n.must(db.WaitReady(ctx))
	n.db = db
	n.start()
	return n
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// start starts new monitors, as if the previous ones had crashed.
func (n *node) start() {
	run := fakemon.New(nil, nil)
	run.Script(func(c resmon.Command) fakemon.Behaviour {
		if c.Kind == resmon.Online {
			b, _ := os.ReadFile(n.file) // it need not be there
			n.began = append(n.began, string(b))
		}
		return fakemon.Behaviour{}
	})
	m := New(run, n.db, zerolog.Nop())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.Run(ctx)
	}()
	n.t.Cleanup(func() {
		cancel()
		n.must(run.Stop(context.Background()))
		<-done
	})
	n.run, n.m = run, m
}

// name adds a path to the checkpoints.
func (n *node) name(paths ...string) {
	n.t.Helper()
	n.edit(func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\`+id+`\`+schema.KeyRegSync, nil)
		for i, path := range paths {
			err = errors.Join(err, tx.SetString(key, fmt.Sprintf("%08d", i+1), path))
		}
		return err
	})
}

func (n *node) edit(fn func(tx *registry.Tx) error) {
	n.t.Helper()
	n.must(n.db.Commit(n.t.Context(), registry.Who{}, fn))
}

func (n *node) write(text string) {
	n.t.Helper()
	n.must(os.WriteFile(n.file, []byte(text), 0o600))
}

// do sends a command and returns its completion event.
func (n *node) do(kind resmon.Kind) resmon.Event {
	n.t.Helper()
	return n.end(n.ask(kind))
}

func (n *node) ask(kind resmon.Kind) uint64 {
	n.last++
	n.m.Do(resmon.Command{Number: n.last, Kind: kind, Resource: resmon.Resource{ID: id}})
	return n.last
}

func (n *node) end(number uint64) resmon.Event {
	n.t.Helper()
	late := time.After(limit)
	for {
		select {
		case e := <-n.m.Events():
			if e.Number == number && e.Kind != resmon.StatusText {
				return e
			}
		case <-late:
			n.t.Fatalf("command %d did not complete", number)
		}
	}
}

// until polls for a condition that no event reports.
func (n *node) until(what string, so func() bool) {
	n.t.Helper()
	for end := time.Now().Add(limit); !so(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			n.t.Fatalf("%s: timed out after %v", what, limit)
		}
	}
}

func (n *node) paths() []string {
	n.t.Helper()
	paths, _, err := n.m.paths(id)
	n.must(err)
	return paths
}

// stored returns the file's contents and holder from the database.
func (n *node) stored() (text string, holder uint32) {
	n.t.Helper()
	list, holder, err := n.m.load(id, n.paths())
	n.must(err)
	if len(list) == 0 {
		return "", holder
	}
	return string(list[0].files[0].Data), holder
}

// sealed returns the file's encrypted registry value.
func (n *node) sealed() (v registry.Value) {
	n.t.Helper()
	n.must(n.db.View(n.t.Context(), func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.ContentsKey(id))
		if err == nil {
			v, err = tx.Value(key, schema.ContentsValue(n.file))
		}
		return err
	}))
	return v
}

func (n *node) want(e resmon.Event, kind resmon.EventKind, text string, holder uint32) {
	n.t.Helper()
	if got, who := n.stored(); e.Kind != kind || got != text || who != holder {
		n.t.Fatalf("event %+v, want kind %d; the database has %q and node %d, want %q and %d", e, kind, got, who, text, holder)
	}
}

// TestFollows checks that the last change is stored before the stop is reported, and is restored
// before the resource comes online again.
func TestFollows(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("one")
	n.want(n.do(resmon.Online), resmon.Onlined, "one", 1)
	for _, text := range []string{"two", "three", ""} {
		n.write(text)
		n.want(n.do(resmon.Offline), resmon.Stopped, text, 0)
		n.write("changed while it was offline")
		n.want(n.do(resmon.Online), resmon.Onlined, text, 1)
		if got := n.began[len(n.began)-1]; got != text {
			t.Fatalf("the resource came online with %q, want %q", got, text)
		}
	}
	n.write("failed")
	n.run.Fail(id, "by itself")
	if e := n.end(n.last); e.Kind != resmon.Failing {
		t.Fatalf("%+v", e)
	}
	n.want(n.end(n.last), resmon.Failed, "failed", 0)
	// A deleted file is restored.
	n.must(os.Remove(n.file))
	n.do(resmon.Online)
	n.must(os.Remove(n.file))
	n.want(n.do(resmon.Terminate), resmon.Stopped, "failed", 0)
}

// TestImported checks that the final files are stored even after a registry import has brought back
// an older version.
func TestImported(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("old")
	n.do(resmon.Online)
	old := n.sealed()
	n.write("new")
	n.do(resmon.Offline)
	n.do(resmon.Online)
	n.edit(func(tx *registry.Tx) error {
		key, err := tx.OpenKey(registry.Root, schema.ContentsKey(id))
		return errors.Join(err, tx.SetValue(key, old.Name, old.Type, old.Data))
	})
	n.want(n.do(resmon.Offline), resmon.Stopped, "new", 0)
}

// TestConfiguredWhileStopped checks that configuring a stopped or failed resource does not make
// this node's files the newest.
func TestConfiguredWhileStopped(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("one")
	n.do(resmon.Online)
	n.do(resmon.Offline)
	n.do(resmon.Configure)
	n.write("changed while it was offline")
	n.want(n.do(resmon.Online), resmon.Onlined, "one", 1)
	if got := n.began[1]; got != "one" {
		t.Errorf("the resource came online with %q", got)
	}
	n.do(resmon.Offline)

	dir := filepath.Dir(n.file)
	n.must(errors.Join(os.Rename(dir, dir+"2"), os.Symlink(dir+"2", dir)))
	first, again := n.ask(resmon.Online), n.ask(resmon.Online)
	for _, number := range []uint64{first, again} {
		if e := n.end(number); e.Kind != resmon.OnlineFailed {
			t.Fatalf("%+v", e)
		}
	}
	n.must(errors.Join(os.Remove(dir), os.Rename(dir+"2", dir)))
	n.write("never ran")
	n.do(resmon.Configure)
	n.want(n.do(resmon.Terminate), resmon.Stopped, "one", 0)
}

// status waits for a matching status event.
func (n *node) status(fits func(resmon.Event) bool) resmon.Event {
	n.t.Helper()
	for late := time.After(limit); ; {
		select {
		case e := <-n.m.Events():
			if e.Kind == resmon.StatusText && fits(e) {
				return e
			}
		case <-late:
			n.t.Fatal("no matching status event")
		}
	}
}

// TestStatusKept checks that checkpoint status events preserve the resource's own status.
func TestStatusKept(t *testing.T) {
	n := newNode(t)
	n.do(resmon.Online)
	n.run.Say(id, 0x300)
	n.status(func(e resmon.Event) bool { return e.StatusInformation == 0x300 })
	n.name(filepath.Dir(n.file))
	n.must(syscall.Mkfifo(n.file, 0o600)) // a pipe cannot be stored
	n.ask(resmon.Configure)
	if e := n.status(func(e resmon.Event) bool { return e.Text != "" }); !strings.HasPrefix(e.Text, "checkpoint not taken: ") || e.StatusInformation != 0x300 {
		t.Errorf("%+v", e)
	}

	m := New(n.run, n.db, zerolog.Nop())
	m.note(resmon.Event{Kind: resmon.StatusText, Resource: id, Host: 7, Text: "3 clients"})
	m.note(resmon.Event{Kind: resmon.Published, Resource: id})
	for text, want := range map[string]string{"": "3 clients", "not taken": "not taken"} {
		if e := m.complete(resmon.Event{Kind: resmon.StatusText, Resource: id, Text: text}); e.Text != want || e.Host != 7 {
			t.Errorf("%+v, want %q", e, want)
		}
	}
}

// TestNodeDied checks that a crashed node's files are kept only if the resource restarts there
// without running elsewhere, and only if a power failure has not emptied them.
func TestNodeDied(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("stored")
	n.do(resmon.Online)
	for _, c := range []struct {
		left, want string
		elsewhere  bool
	}{{"newer", "newer", false}, {"", "newer", false}, {"newest", "theirs", true}} {
		n.m.mu.Lock() // crash before the next poll
		f := n.m.at[id]
		n.m.mu.Unlock()
		f.cancel()
		<-f.over
		n.write(c.left)
		if c.elsewhere {
			n.edit(func(tx *registry.Tx) error {
				return write(tx, id, 7, []contents{{path: n.file, files: []file{{Name: ".", Mode: 0o600, UID: os.Getuid(), GID: os.Getgid(), Data: []byte("theirs")}}}}, 7)
			})
		}
		n.start()
		n.want(n.do(resmon.Online), resmon.Onlined, c.want, 1)
		if got := n.began[len(n.began)-1]; got != c.want {
			t.Errorf("the resource came online with %q, want %q", got, c.want)
		}
	}
}

// TestRefusedStays checks that a file too large to store survives a restart on the same node.
func TestRefusedStays(t *testing.T) {
	n := newNode(t)
	n.write("small")
	n.name(n.file)
	n.do(resmon.Online)
	large := strings.Repeat("x", maxBytes+1)
	n.must(os.WriteFile(n.file+".new", []byte(large), 0o600))
	n.must(os.Rename(n.file+".new", n.file)) // atomic, so that no poll sees a partial file
	n.do(resmon.Offline)
	n.want(n.do(resmon.Online), resmon.Onlined, "small", n.db.NodeID())
	if got := n.began[1]; got != large {
		t.Errorf("it came online with %d bytes, want %d", len(got), len(large))
	}
}

// TestLargePathsStoredLessOften checks that a small path is stored at every poll, that a large one
// is not, and that the final state of both is stored.
func TestLargePathsStoredLessOften(t *testing.T) {
	for _, c := range []struct {
		size int
		want string // in the database after the second change
	}{{pauseBytesPerSecond - 1, "b"}, {pauseBytesPerSecond * 50, "a"}} {
		n := newNode(t)
		n.name(n.file)
		n.write("first")
		n.do(resmon.Online)
		n.m.mu.Lock()
		f := n.m.at[id]
		n.m.mu.Unlock()
		f.cancel() // the test polls instead
		<-f.over
		stored := func() string {
			text, _ := n.stored()
			return text[:1]
		}
		for _, text := range []string{"a", "b"} {
			n.write(strings.Repeat(text, c.size))
			n.must(n.m.keep(t.Context(), f, false))
			is := f.stamps[n.file]
			is.next = is.next.Add(-pollInterval) // as if that had passed
			f.stamps[n.file] = is
		}
		if got := stored(); got != c.want {
			t.Errorf("%d bytes: the database has %q, want %q", c.size, got, c.want)
		}
		n.do(resmon.Offline)
		if got := stored(); got != "b" {
			t.Errorf("%d bytes: the database has %q after the stop", c.size, got)
		}
	}
	if got := (&contents{files: []file{{Data: make([]byte, maxBytes)}}}).pollPause(); got != maxPause {
		t.Errorf("the longest pause between polls is %v", got)
	}
}

// TestAddedLater checks that a checkpoint added to an online resource is stored and kept current.
func TestAddedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.do(resmon.Online)
		n.write("there")
		n.name(n.file)
		n.do(resmon.Configure)
		for _, text := range []string{"there", "changed"} {
			n.write(text)
			for end := time.Now().Add(limit); ; time.Sleep(time.Millisecond) {
				if got, _ := n.stored(); got == text {
					break
				}
				if time.Now().After(end) {
					t.Fatalf("%q was not stored", text)
				}
			}
		}
		n.write("last")
		n.want(n.do(resmon.Offline), resmon.Stopped, "last", 0)
	})
}

// TestNotRestored checks that a failed restore keeps the resource offline, reports why, and does
// not block a stop.
func TestNotRestored(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("one")
	n.do(resmon.Online)
	n.do(resmon.Offline)
	dir := filepath.Dir(n.file)
	n.must(errors.Join(os.Rename(dir, dir+"2"), os.Symlink(dir+"2", dir)))
	online, stop := n.ask(resmon.Online), n.ask(resmon.Terminate)
	if e := n.end(online); e.Kind != resmon.OnlineFailed || !e.Proved || !strings.Contains(e.Reason, "symbolic link") && !strings.Contains(e.Reason, "stopped before") {
		t.Errorf("%+v", e)
	}
	if e := n.end(stop); e.Kind != resmon.Stopped {
		t.Errorf("%+v", e)
	}
	n.must(errors.Join(os.Remove(dir), os.Rename(dir+"2", dir)))
	n.want(n.do(resmon.Online), resmon.Onlined, "one", 1)
}

// TestSealed checks that a checkpoint's contents do not appear in the registry as plain text.
func TestSealed(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	n.write("the private key")
	n.do(resmon.Online)
	if data := n.sealed().Data; strings.Contains(string(data), "private") || len(data) < 15 {
		t.Errorf("the registry has %q", data)
	}
}

// TestDatabaseReplaced checks that files are restored and stored while a snapshot is installed.
func TestDatabaseReplaced(t *testing.T) {
	n := newNode(t)
	var away atomic.Int32
	n.m.local = func(fn func(tx *registry.Tx) error) error {
		if away.Add(-1) >= 0 {
			return clusdb.ErrNotReady
		}
		return n.db.Local(fn)
	}
	n.name(n.file)
	n.write("one")
	away.Store(2)
	n.do(resmon.Online)
	n.write("two")
	away.Store(2)
	n.want(n.do(resmon.Offline), resmon.Stopped, "two", 0)
	n.write("changed while it was offline")
	away.Store(2)
	n.want(n.do(resmon.Online), resmon.Onlined, "two", 1)
}
