package agent

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/resmon/types"
)

const firstSegment = "000000010000000000000001"

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// linkNewWAL gives a directory a link to some WAL in a home.
func linkNewWAL(t *testing.T, d, home directory, link string) directory {
	t.Helper()
	wal, err := newWAL(home, "shop")
	succeed(t, err)
	succeed(t, wal.write(firstSegment, "wal"), wal.below("archive_status").make(), os.Symlink(wal.path, d.below(link).path))
	return wal
}

func TestWALLastsAsLongAsItsDirectory(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	var all []directory
	for _, superseded := range []bool{false, false, true, true} {
		staged := d.beside(stagedEnding)
		succeed(t, staged.renew())
		all = append(all, linkNewWAL(t, staged, home, walLink))
		succeed(t, d.install(superseded))
	}
	all = append(all, linkNewWAL(t, d, home, spareLink)) // a move that was interrupted
	twin := d.beside(stagedEnding)
	succeed(t, d.removeSpareWAL(), twin.renew(), os.Symlink(d.linked(walLink), twin.below(walLink).path), twin.discard())
	for i, want := range []bool{true, false, true, true, false} {
		if got := all[i].has(firstSegment); got != want {
			t.Errorf("WAL %d exists: %v, want %v", i, got, want)
		}
	}
	succeed(t, os.RemoveAll(d.kept()))
	if got := d.strayWAL("shop"); !slices.Equal(got, []string{all[0].path}) {
		t.Errorf("the stray WAL is %q, want %s", got, all[0].path)
	}
}

func TestAdoptedLinkLosesOnlyItsWAL(t *testing.T) {
	d, home := ownDirectory(t), ownDirectory(t)
	succeed(t, d.renew(), home.renew(), home.write(firstSegment, "wal"), home.write("notes", "mine"),
		os.Symlink(home.path, d.below(walLink).path), d.discard())
	if got, err := home.names(); !slices.Equal(got, []string{"notes"}) {
		t.Errorf("%q remain (%v)", got, err)
	}
}

func TestInterruptedRewindReturnsOwnFiles(t *testing.T) {
	d := ownDirectory(t)
	succeed(t, d.renew(), d.below("certs").make())
	files := map[string]string{
		"server.key": "own", "certs/a.crt": "own", markerFile: "own", "pg_hba.conf": "own",
		"postgresql.conf": "source", "clusd.origin": "source", "backup_label": "source",
	}
	for name := range files {
		succeed(t, d.write(name, "own"))
	}
	succeed(t, os.Chmod(d.below("pg_hba.conf").path, 0o400), d.setOwnFilesAside(), d.below("certs").make())
	files["certs/b.crt"] = "source"
	for name := range files {
		succeed(t, d.write(name, "source"))
	}
	// The first attempt to take them back is interrupted too.
	succeed(t, between(d.beside(ownEnding), d, []string{"certs"}, overlay), d.takeOwnFilesBack())
	for name, want := range files {
		if got, err := d.read(name); got != want {
			t.Errorf("%s has %q (%v), want %q", name, got, err, want)
		}
	}
}

func TestOnlyALastingRefusalIsShown(t *testing.T) {
	var r repairs
	refusal := errors.New("FATAL: password authentication failed")
	r.noteSource(refusal)
	if r.noteSource(refusal); r.obstacle != waitingForPrimary {
		t.Errorf("the obstacle is %q at first", r.obstacle)
	}
	r.refused = r.refused.Add(-2 * startingTime)
	if r.noteSource(refusal); r.obstacle != refusal.Error() {
		t.Errorf("the obstacle is %q later", r.obstacle)
	}
}

type processWithID struct {
	types.Process
	pid int
}

func (p processWithID) ID() int { return p.pid }

func TestSilentWorkIsProgress(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "cat; true") // a child does the work
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	succeed(t, inErr, outErr, cmd.Start())
	defer cmd.Wait()
	defer in.Close()
	progress := new(supervisor).watchProgress(&process{Process: processWithID{pid: cmd.Process.Pid}}, 0)
	for range 3 {
		_, inErr = in.Write([]byte{0})
		_, outErr = out.Read([]byte{0})
		succeed(t, inErr, outErr, progress())
		for began := time.Now(); progress() == nil; time.Sleep(time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatal("an idle program makes progress")
			}
		}
	}
}

func FuzzWALDirectory(f *testing.F) {
	for _, seed := range []string{"/wal", "wal", "/", "/srv", "/srv/shop/", "/wal/../srv/shop/wal", "/srv/shop~old", "/srv/shop-wal"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c := config{dir: "/srv/shop"}
		if c.parseStorage(types.Properties{postgres.PropWALDirectory: text}) != nil || text == "" {
			return
		}
		for _, pair := range [][2]string{{c.dir, c.storage.wal}, {c.dir + oldEnding, c.storage.wal}, {c.storage.wal, c.dir}} {
			if rel, err := filepath.Rel(pair[0], pair[1]); err != nil || !strings.HasPrefix(rel, "../") {
				t.Errorf("%q is accepted, although %s is at %q from %s (%v)", text, pair[1], rel, pair[0], err)
			}
		}
	})
}
