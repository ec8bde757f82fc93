package checkpoint

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/resmon"
)

// theirs stores the file in the database as if another node had written it.
func (n *node) theirs(text string) {
	n.t.Helper()
	n.edit(func(tx *registry.Tx) error {
		return write(tx, id, 7, []contents{{path: n.file, files: []file{{Name: ".", Mode: 0o600, UID: os.Getuid(), GID: os.Getgid(), Data: []byte(text)}}}}, 7)
	})
}

// TestEmptied checks that a directory that the resource has emptied stays empty.
func TestEmptied(t *testing.T) {
	n := newNode(t)
	n.name(filepath.Dir(n.file))
	n.write("one")
	n.do(resmon.Online)
	n.must(os.Remove(n.file))
	n.do(resmon.Offline)
	n.write("by hand")
	n.do(resmon.Online)
	if n.began[1] != "" {
		t.Errorf("it came online with %q", n.began[1])
	}
}

// TestNeverStored checks that a restore backs up files that were never stored and overwrites
// others.
func TestNeverStored(t *testing.T) {
	for name, c := range map[string]struct {
		before func(n *node)
		kept   string
	}{
		"this node never had the resource": {func(n *node) { n.write("made by hand") }, "made by hand"},
		"it ran here": {func(n *node) {
			n.write("stored")
			n.do(resmon.Online)
			n.do(resmon.Offline)
		}, ""},
		"it was restored here": {func(n *node) {
			n.theirs("from elsewhere")
			n.do(resmon.Online)
			n.do(resmon.Offline)
		}, ""},
		"changed while it was offline": {func(n *node) {
			n.write("stored")
			n.do(resmon.Online)
			n.do(resmon.Offline)
			n.write("by hand")
		}, "by hand"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.name(n.file)
			c.before(n)
			n.theirs("theirs")
			n.want(n.do(resmon.Online), resmon.Onlined, "theirs", 1)
			if b, _ := os.ReadFile(n.file + ".clusd-1"); string(b) != c.kept {
				t.Errorf("the backup has %q, want %q", b, c.kept)
			}
			if c.kept == "" {
				return
			}
			// The same files do not get a second backup.
			n.do(resmon.Offline)
			n.write(c.kept)
			n.do(resmon.Online)
			if _, err := os.Lstat(n.file + ".clusd-2"); n.began[len(n.began)-1] != "theirs" || err == nil {
				t.Errorf("it came online with %q; second copy: %v", n.began[len(n.began)-1], err)
			}
		})
	}
}

// TestRefusedIsBackedUp checks that a file too large to store is backed up when the resource
// returns from another node, even if it has been shrunk since. Until then, the database names its
// node.
func TestRefusedIsBackedUp(t *testing.T) {
	for _, left := range []string{strings.Repeat("x", maxBytes+1), "cut by hand"} {
		n := newNode(t)
		n.resource()
		n.write("small")
		n.name(n.file)
		n.do(resmon.Online)
		n.must(os.WriteFile(n.file+".new", make([]byte, maxBytes+1), 0o600))
		n.must(os.Rename(n.file+".new", n.file)) // atomic, so that no poll sees a partial file
		n.do(resmon.Offline)
		if got := n.refusals(); len(got["1"]) != 1 || !strings.Contains(got["1"][0], `resource "Shop": `+n.file+" holds more than") {
			t.Errorf("refused are %q", got)
		}
		n.write(left)
		n.edit(func(tx *registry.Tx) error {
			return write(tx, id, 7, []contents{{path: n.file, files: []file{{Name: ".", Mode: 0o600, UID: os.Getuid(), GID: os.Getgid(), Data: []byte("theirs")}}}}, 7)
		})
		n.want(n.do(resmon.Online), resmon.Onlined, "theirs", 1)
		if b, err := os.ReadFile(n.file + ".clusd-1"); string(b) != left {
			t.Errorf("%d bytes are left of %d: %v", len(b), len(left), err)
		}
		if got := n.refusals(); len(got) != 0 {
			t.Errorf("still recorded as refused: %q", got)
		}
	}
}

// TestBackedUpOnce checks that repeated failed starts create only one backup.
func TestBackedUpOnce(t *testing.T) {
	n := newNode(t)
	n.resource()
	beside := filepath.Join(n.file+".no", "directory") // can be restored only once that is there
	n.must(os.WriteFile(n.file+".no", nil, 0o600))
	n.name(n.file, beside)
	n.write(strings.Repeat("x", maxBytes+1))
	n.do(resmon.Online)
	n.do(resmon.Offline)
	n.edit(func(tx *registry.Tx) error {
		theirs := []file{{Name: ".", Mode: 0o600, UID: os.Getuid(), GID: os.Getgid(), Data: []byte("theirs")}}
		return write(tx, id, 7, []contents{{path: n.file, files: theirs}, {path: beside, files: theirs}}, 7)
	})
	for range 3 {
		n.do(resmon.Online)
	}
	if files, _ := filepath.Glob(n.file + ".clusd-*"); len(files) != 1 {
		t.Errorf("backups: %q", files)
	}
}

func (n *node) refusals() (list map[string][]string) {
	n.t.Helper()
	n.must(n.db.View(n.t.Context(), func(tx *registry.Tx) (err error) { list, err = schema.Refusals(tx); return err }))
	return list
}

// resource gives the resource a name, which appears in messages about its files.
func (n *node) resource() {
	n.t.Helper()
	n.edit(func(tx *registry.Tx) error {
		key, _, err := tx.CreateKey(registry.Root, schema.KeyResources+`\`+id, nil)
		return errors.Join(err, tx.SetString(key, schema.ValName, "Shop"))
	})
}

// TestHangingFiles checks that a hung file system delays only the affected resource, for a limited
// time.
func TestHangingFiles(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.resource()
		n.name(n.file)
		n.write("one")
		n.do(resmon.Online)
		const other = "22222222-2222-2222-2222-222222222222"
		n.m.Do(resmon.Command{Number: 1, Kind: resmon.Online, Resource: resmon.Resource{ID: other}})
		n.end(1)
		n.m.mu.Lock()
		f := n.m.at[id]
		f.cancel()
		f.over = make(chan struct{}) // its goroutine hangs in a system call
		n.m.mu.Unlock()
		n.run.Fail(id, "its files are gone")
		n.run.Fail(other, "by itself")
		var heard []string
		for late := time.After(limit); len(heard) < 2; {
			select {
			case e := <-n.m.Events():
				if e.Kind == resmon.Failed {
					heard = append(heard, e.Resource)
				}
			case <-late:
				t.Fatalf("only the failures of %v were reported", heard)
			}
		}
		if heard[0] != other {
			t.Errorf("failures were reported in the order %v", heard)
		}
		if got := n.refusals(); len(got["1"]) != 1 || !strings.Contains(got["1"][0], "could not be read within") {
			t.Errorf("no message names the node with the newer files: %q", got)
		}
		close(f.over)
	})
}

// TestHangingStart checks that a resource whose restore hangs can be stopped, and that the
// abandoned restore writes nothing afterwards.
func TestHangingStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.name(n.file)
		n.theirs("theirs")
		n.write("mine")
		hangs := make(chan struct{})
		var reads atomic.Int32
		n.m.local = func(fn func(tx *registry.Tx) error) error {
			if reads.Add(1) == 3 { // after the reads of Do and of the list
				<-hangs
			}
			return n.db.Local(fn)
		}
		online, stop := n.ask(resmon.Online), n.ask(resmon.Terminate)
		if e := n.end(online); e.Kind != resmon.OnlineFailed || !e.Proved || !strings.Contains(e.Reason, errHangs.Error()) {
			t.Errorf("%+v", e)
		}
		if e := n.end(stop); e.Kind != resmon.Stopped {
			t.Errorf("%+v", e)
		}
		if e := n.do(resmon.Online); e.Kind != resmon.OnlineFailed || !strings.Contains(e.Reason, errHangs.Error()) {
			t.Errorf("%+v", e)
		}
		close(hangs)
		n.until("the restore ends", func() bool {
			n.m.mu.Lock()
			defer n.m.mu.Unlock()
			return !n.m.restoring[id]
		})
		if b, err := os.ReadFile(n.file); string(b) != "mine" {
			t.Errorf("the file has %q: %v", b, err)
		}
		n.want(n.do(resmon.Online), resmon.Onlined, "theirs", 1)
	})
}

// TestSynced checks that a file is synced before it is stored, while this node is the holder.
func TestSynced(t *testing.T) {
	n := newNode(t)
	n.name(n.file)
	var synced []string
	n.m.sync = func(ctx context.Context, at string, was, is []file) error {
		text, _ := n.stored()
		synced = append(synced, text+">"+string(is[0].Data))
		return syncFiles(ctx, at, was, is)
	}
	n.write("one")
	n.do(resmon.Online)
	n.must(os.WriteFile(n.file+".new", []byte("two"), 0o600))
	n.must(os.Rename(n.file+".new", n.file))
	n.until("the change is stored", func() bool { got, _ := n.stored(); return got == "two" })
	n.write("three")
	n.want(n.do(resmon.Offline), resmon.Stopped, "three", 0)
	if got := strings.Join(synced, " "); !strings.HasPrefix(got, ">one one>two") {
		t.Errorf("synced were %s", got)
	}
}

// TestStoppedWhileSyncing checks that a stop waits neither for an earlier sync nor for the final
// one, which runs when another path is too large.
func TestStoppedWhileSyncing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for holder, other := range []string{"small", strings.Repeat("x", maxBytes+1)} {
			n := newNode(t)
			begun, hangs := make(chan struct{}, 9), make(chan struct{})
			n.m.sync = func(_ context.Context, _ string, _, is []file) error {
				if string(is[0].Data) != "one" {
					begun <- struct{}{}
					<-hangs
				}
				return nil
			}
			n.name(n.file, n.file+".other")
			n.write("one")
			n.do(resmon.Online)
			n.must(os.WriteFile(n.file+".new", []byte("two"), 0o600))
			n.must(os.Rename(n.file+".new", n.file))
			<-begun
			n.must(os.WriteFile(n.file+".other", []byte(other), 0o600))
			n.write("three")
			n.want(n.do(resmon.Offline), resmon.Stopped, "three", uint32(holder))
			close(hangs)
		}
	})
}

// TestFullDisk checks that the final files are stored even when the database's disk is full.
func TestFullDisk(t *testing.T) {
	n := newNodeWith(t, 1<<62)
	n.name(n.file)
	n.write("one")
	n.want(n.do(resmon.Online), resmon.Onlined, "one", 1)
	n.write("two")
	n.want(n.do(resmon.Offline), resmon.Stopped, "two", 0)
}
