package types

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/unittree"
)

// systemd stops the units that require a stopped one, and starts none of them with it. So a stop
// records them, and the next start on this node starts them.

// takenDownDir has a file for each stopped service, with one unit a line. A boot starts units anew.
const takenDownDir = stopRecordDir + "/.taken-down"

func readTakenDown(service string) []string {
	text, _ := os.ReadFile(filepath.Join(takenDownDir, service)) // most services have none
	return strings.Fields(string(text))
}

// noteTakenDown records what the stop of a service is about to take down. earlier is the layout of
// the last poll, or nil. It counts after a crash, which has already stopped the bound units.
func noteTakenDown(service string, now, earlier *layout) {
	units := now.runningBesideMain()
	if earlier != nil && earlier.Running(earlier.Main) && !now.Running(now.Main) {
		units = append(units, earlier.runningBesideMain()...)
	}
	if len(units) == 0 {
		return
	}
	units = append(units, readTakenDown(service)...)
	slices.Sort(units)
	text := strings.Join(slices.Compact(units), "\n") + "\n"
	_ = os.MkdirAll(takenDownDir, 0o755) // a full /run must not prevent a stop
	_ = atomicfile.WriteVolatile(filepath.Join(takenDownDir, service), []byte(text), 0o600)
}

// runningBesideMain returns the running units that a start of the main unit may not bring back.
func (l *layout) runningBesideMain() []string {
	pulled := l.Pulled()
	own := slices.DeleteFunc(slices.Concat(l.Parts, l.Triggers), func(name string) bool {
		comesBack := slices.Contains(pulled, name) || len(l.TriggersOf(name)) > 0
		return !l.Running(name) || comesBack || unittree.IsMount(name)
	})
	return append(own, l.Dependents...)
}

// restoreTakenDown starts what the last stop of a service took down. A unit of another resource
// starts only if that resource still has its permit.
func restoreTakenDown(ctx context.Context, conn *dbus.Conn, service string) {
	units := readTakenDown(service)
	if len(units) == 0 {
		return
	}
	enqueueStarts(ctx, conn, units)
	if ctx.Err() == nil && conn.Connected() {
		_ = os.Remove(filepath.Join(takenDownDir, service)) // the next start would only repeat this
	}
}

// takenDownBy returns another service whose stop has taken a unit down after a time, or "".
func takenDownBy(unit, own string, since time.Time) string {
	records, _ := os.ReadDir(takenDownDir) // there may be none
	for _, record := range records {
		s, gone := record.Info()
		recent := gone == nil && s.ModTime().After(since)
		if recent && record.Name() != own && slices.Contains(readTakenDown(record.Name()), unit) {
			return record.Name()
		}
	}
	return ""
}
