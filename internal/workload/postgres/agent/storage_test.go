package agent

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/resmon/types"
)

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
	progress := new(supervisor).watchProgress(&pgdata.Process{Process: processWithID{pid: cmd.Process.Pid}}, 0)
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
		for _, pair := range [][2]string{{c.dir, c.storage.wal}, {c.dir + pgdata.OldEnding, c.storage.wal}, {c.storage.wal, c.dir}} {
			if rel, err := filepath.Rel(pair[0], pair[1]); err != nil || !strings.HasPrefix(rel, "../") {
				t.Errorf("%q is accepted, although %s is at %q from %s (%v)", text, pair[1], rel, pair[0], err)
			}
		}
	})
}
