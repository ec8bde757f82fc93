package guard

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"time"
)

// lateOf is the directory of the late stops that no clusd has heard of, one file per resource.
const lateOf = "late"

// LateStop describes a stop that was slow, and ended after the run lease.
type LateStop struct {
	ID    string
	Took  time.Duration
	Ended time.Time
}

// noteIfLate tells clusd, or the next one, if a resource that is now proved stopped has outlasted
// its lease. g.mu is held.
func (g *guardian) noteIfLate(id string, h *hold) {
	stopped, leaseEnd := cmp.Or(h.stoppedAt, Now()), h.leaseEnd
	if h.incarnation == g.lease.Incarnation { // it may have been renewed since
		leaseEnd = g.lastUntil
	}
	if h.frozen || leaseEnd == 0 || stopped <= leaseEnd || stopped-h.began <= g.StopBudget {
		return
	}
	late := LateStop{ID: id, Took: time.Duration(stopped - h.began), Ended: time.Now().Add(remaining(stopped))}
	if g.clusd != nil && g.clusd.Notify(OpLate, late) == nil {
		return
	}
	g.clearing.Go(func() { // only a report depends on the file
		data, _ := json.Marshal(late)
		_ = os.MkdirAll(filepath.Join(g.Dir, lateOf), 0o700)
		_ = os.WriteFile(filepath.Join(g.Dir, lateOf, id), data, 0o600)
	})
}

// TakeLateStops returns and removes the late stops that guardians have left in their directory.
func TakeLateStops(dir string) (list []LateStop) {
	dir = filepath.Join(dir, lateOf)
	files, _ := os.ReadDir(dir) // usually there is none
	for _, f := range files {
		var late LateStop
		data, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err == nil && json.Unmarshal(data, &late) == nil {
			list = append(list, late)
		}
		_ = os.Remove(filepath.Join(dir, f.Name())) // the planner ignores an old report
	}
	return list
}
