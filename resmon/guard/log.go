package guard

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// logOnce is like log, for steps that are retried. It logs a message only once for the same lease
// and resources.
func (g *guardian) logOnce(level, text, resources string, fields map[string]string) {
	g.mu.Lock()
	of := fmt.Sprint(g.lease, resources)
	g.mu.Unlock()
	if last, _ := g.lastLogged.Swap(text, of); last != of {
		g.log(level, text, fields)
	}
}

// log sends a message to clusd and to the guardian's log file. It never blocks.
func (g *guardian) log(level, text string, fields map[string]string) {
	entry := Log{level, text, fields}
	select {
	case g.logs <- entry:
	default: // the disk hangs
	}
	g.notify(OpLog, entry)
}

func (g *guardian) notify(op string, body any) {
	g.mu.Lock()
	l := g.clusd
	g.mu.Unlock()
	if l != nil {
		_ = l.Notify(op, body) // the loop notices a lost clusd
	}
}

// maxLog is the size in bytes at which the log file is truncated.
const maxLog = 1 << 20

func (g *guardian) writeLogs() {
	f, err := os.OpenFile(filepath.Join(g.Dir, "guardian.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return
	}
	out := json.NewEncoder(f)
	for entry := range g.logs {
		if s, err := f.Stat(); err == nil && s.Size() > maxLog {
			_ = f.Truncate(0)
		}
		_ = out.Encode(struct { // a full disk must not stop the guardian
			Time time.Time
			Log
		}{time.Now(), entry})
	}
}
