package logging

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"clusd/msrpc"
)

// auditFile is a writer that stores audit warnings in a pair of rotating files, so that they
// survive a restart. Refusals, client changes and account changes each have their own pair, so a
// flood of one kind cannot displace another. It is safe for concurrent use.
type auditFile struct {
	dir, name string
	changes   *auditFile // if set, receives the lines about changes

	mu       sync.Mutex     // guards the fields below; held while a line is written
	minute   time.Time      // the minute that denied refers to
	denied   map[string]int // denials per account or address
	unstored []byte         // the last line, if its write has failed
}

// File names and limits. One file holds roughly 10,000 refusals. Once an account exceeds
// maxDeniedPerMinute, a denial is stored only if the count is a power of two.
const (
	fileRefused        = "refused"
	fileChanges        = "trail-clients"
	fileAccounts       = "trail"
	maxFileBytes       = 4 << 20
	maxDeniedPerMinute = 16
)

// file returns the path of the current (0) or the previous (1) file.
func (l *auditFile) file(n int) string {
	return filepath.Join(l.dir, fmt.Sprintf("%s-%d.jsonl", l.name, n))
}

func (l *auditFile) Write(line []byte) (int, error) { return len(line), nil } // lines without a level are ignored

// WriteLevel appends a warning. It opens the file for each line, because lines are rare and the
// logger is never closed.
func (l *auditFile) WriteLevel(level zerolog.Level, line []byte) (int, error) {
	if level != zerolog.WarnLevel {
		return len(line), nil
	}
	var call auditLine
	if json.Unmarshal(line, &call) == nil && call.Outcome == outcomeChanged && l.changes != nil {
		return l.changes.WriteLevel(level, line)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	text := l.rateLimit(line, call)
	if text == nil {
		return len(line), nil
	}
	if err := l.store(text); err != nil {
		l.unstored = bytes.Clone(text)
		return 0, err
	}
	return len(line), nil
}

// store appends a line, and rotates the files if necessary. The caller holds l.mu.
func (l *auditFile) store(text []byte) error {
	if st, err := os.Stat(l.file(0)); err == nil && st.Size()+int64(len(text)) > maxFileBytes {
		if err := os.Rename(l.file(0), l.file(1)); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(l.file(0), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	l.unstored = nil
	return nil
}

// check repeats the last write if it has failed. So a repair shows without a new line.
func (l *auditFile) check() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unstored == nil {
		return nil
	}
	return l.store(l.unstored)
}

// auditLine holds the fields that decide where and whether a line is stored.
type auditLine struct{ SID, User, Outcome, Remote string }

// rateLimit returns the text to store for a line, or nil. It drops most denials of an account, and
// most refused logons from an address, that exceeds the limit. They would otherwise displace the
// refusals of other clients. The caller holds l.mu.
func (l *auditFile) rateLimit(line []byte, call auditLine) []byte {
	account := cmp.Or(call.SID, call.User)
	switch call.Outcome {
	case outcomeDenied:
	case "": // a refused logon: the client chose the name, so count by address
		from, err := netip.ParseAddrPort(call.Remote)
		if err != nil {
			return line
		}
		account = msrpc.SiteOf(net.TCPAddrFromAddrPort(from)).String()
	default:
		return line
	}
	if now := time.Now().Truncate(time.Minute); !now.Equal(l.minute) {
		l.minute, l.denied = now, make(map[string]int)
	}
	l.denied[account]++
	switch n := l.denied[account]; {
	case n <= maxDeniedPerMinute:
		return line
	case n&(n-1) == 0:
		return fmt.Appendf(nil, "%s,\"times\":%d}\n", bytes.TrimSuffix(line, []byte("}\n")), n)
	}
	return nil
}

// since returns the lines logged at or after t, oldest first.
func (l *auditFile) since(t time.Time) ([]json.RawMessage, error) {
	lines, err := l.all()
	return linesSince(lines, t), err
}

// all returns the lines, oldest first.
func (l *auditFile) all() ([]string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var lines []string
	for _, n := range []int{1, 0} {
		text, err := os.ReadFile(l.file(n))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	return lines, nil
}
