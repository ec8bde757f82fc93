package csvp

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/internal/host/atomicfile"
	"clusd/internal/text/clusterlog"
)

// maxLogBytes limits the log lines in one file. The newest are kept.
const maxLogBytes = 8 << 20

// logFile describes a file to write.
type logFile struct {
	kind      string // part of its name
	subsystem string // "" for all
	since     time.Time
	zone      *time.Location
	state     bool // begin with the state of the cluster
}

// write replaces the file of f's kind and returns its name. There is one file of each kind, which
// bounds the disk space. A client that is still reading the old file is not disturbed.
func (s *Server) write(ctx context.Context, f logFile) (name string, err error) {
	select {
	case s.writing <- struct{}{}:
		defer func() { <-s.writing }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if err = os.MkdirAll(s.cfg.Dir, 0o700); err != nil {
		return "", err
	}
	name = s.cfg.NodeName + "_" + f.kind + ".log"
	o := atomicfile.Options{Mode: 0o600, Volatile: true, Temporary: ".incomplete"}
	return name, o.Write(filepath.Join(s.cfg.Dir, name), s.render(f))
}

// render returns the text of a file. It is UTF-8 with a byte order mark, without which Windows
// PowerShell assumes a legacy code page.
func (s *Server) render(f logFile) []byte {
	text := []byte("\ufeff")
	add := func(line string) { text = append(append(text, line...), "\r\n"...) }
	if f.state {
		add("[=== Cluster ===]")
		for line := range strings.Lines(s.cfg.Node.State()) {
			add(clusterlog.Printable(strings.TrimSuffix(line, "\n")))
		}
		add("")
	}
	add("[=== Cluster Logs ===]")
	for _, line := range slices.Backward(s.newestLines(f)) {
		add(line)
	}
	return text
}

// newestLines returns the formatted lines that fit into a file, newest first.
func (s *Server) newestLines(f logFile) (lines []string) {
	size, process := 0, os.Getpid()
	for _, raw := range slices.Backward(s.cfg.Node.Log(f.since)) {
		var e clusterlog.Entry
		if json.Unmarshal(raw, &e) != nil || f.subsystem != "" && e.Text("sub") != f.subsystem {
			continue
		}
		line := e.Line(process, f.zone, "")
		if size += len(line) + len("\r\n"); size > maxLogBytes {
			break
		}
		lines = append(lines, line)
	}
	return lines
}
