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

// auditFile keeps warnings of the audit log in two files of the node's directory, so that a restart does not lose them. Refusals, changes
// by clients and those of accounts have files of their own, so that nobody can push out one with another. It is a writer of the logger; any goroutine may use it.
type auditFile struct {
	dir, name string
	changes   *auditFile // takes what clients have changed; nil: this one does

	mu     sync.Mutex     // protects what follows, and is held while a line is added
	minute time.Time      // that calls are counted in
	denied map[string]int // calls of each account
}

// Names of the logs, what one file may hold, which is some ten thousand refusals, and how many denied calls of
// an account are kept of one minute. Beyond that, only a call that makes their number a power of two is.
const (
	fileRefused        = "refused"
	fileChanges        = "trail-clients"
	fileAccounts       = "trail"
	maxFileBytes       = 4 << 20
	maxDeniedPerMinute = 16
)

// file is the path of the newer one, 0, or the older one, 1.
func (l *auditFile) file(n int) string {
	return filepath.Join(l.dir, fmt.Sprintf("%s-%d.jsonl", l.name, n))
}

func (l *auditFile) Write(line []byte) (int, error) { return len(line), nil } // has no level

// WriteLevel adds a line. The file is opened for each, since there are few and nobody would close it.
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
	if st, err := os.Stat(l.file(0)); err == nil && st.Size()+int64(len(text)) > maxFileBytes {
		if err := os.Rename(l.file(0), l.file(1)); err != nil {
			return 0, err
		}
	}
	f, err := os.OpenFile(l.file(0), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	_, err = f.Write(text)
	return len(line), errors.Join(err, f.Close())
}

// auditLine is what matters here of a line.
type auditLine struct{ SID, User, Outcome, Remote string }

// rateLimit gives what is to be kept of a line: nil for most calls of an account that is denied many, and for most logons that are refused to one address,
// or they would push out what others were refused. l.mu is held.
func (l *auditFile) rateLimit(line []byte, call auditLine) []byte {
	account := cmp.Or(call.SID, call.User)
	switch call.Outcome {
	case outcomeDenied:
	case "": // a logon: its names are what the client says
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

// since gives the lines that are not older, the oldest first.
func (l *auditFile) since(t time.Time) ([]json.RawMessage, error) {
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
	return linesSince(lines, t), nil
}
