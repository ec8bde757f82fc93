// Package logging provides the loggers of a node, its buffer of recent log lines and its audit
// files. A reader of standard error that stalls delays the node only briefly.
package logging

import (
	"cmp"
	"fmt"
	"io"
	stdlog "log"
	"os"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"clusd/cmd/clusd/internal/config"
)

// Loggers creates the loggers of the subsystems. They write to Stderr.
type Loggers struct {
	base     zerolog.Logger
	levels   map[string]zerolog.Level
	level    *threshold // of the subsystems that are not in levels
	Recent   *Recent
	Audit    zerolog.Logger // logons and calls
	refused  *auditFile     // refused logons and calls
	changes  *auditFile     // changes by clients that the database history does not record
	accounts *auditFile     // changes to local accounts
}

// configureGlobals configures the process-wide state of the logging libraries, which would
// otherwise write to os.Stderr directly.
var configureGlobals = sync.OnceFunc(func() {
	zerolog.TimeFieldFormat = time.RFC3339Nano
	zerolog.ErrorHandler = func(err error) { fmt.Fprintln(Stderr, "zerolog: could not write event:", err) }
	stdlog.SetOutput(Stderr) // for net/http
})

// New returns the loggers for a configuration.
func New(c *config.Config) *Loggers {
	configureGlobals()
	format := func(w io.Writer) io.Writer { return w }
	terminal := IsTerminal(os.Stderr)
	if c.LogFormat == "console" || c.LogFormat == "auto" && terminal {
		format = func(w io.Writer) io.Writer { return newConsole(w, terminal) }
	}
	out := format(Stderr)
	l := &Loggers{
		levels: c.LogLevels, level: &threshold{configured: c.LogLevel}, Recent: &Recent{},
		changes: &auditFile{dir: c.Dir, name: fileChanges}, accounts: &auditFile{dir: c.Dir, name: fileAccounts},
	}
	l.refused = &auditFile{dir: c.Dir, name: fileRefused, changes: l.changes}
	to := func(writers ...io.Writer) zerolog.Logger {
		return zerolog.New(zerolog.MultiLevelWriter(writers...)).With().Timestamp().Str("node", c.NodeName).Logger()
	}
	Stderr.setDropLogger(to(format(Stderr.file)))
	l.base = to(out, l.Recent)
	l.SetClusterLevel(DefaultClusterLevel)
	const audit = "audit"
	level, ok := l.levels[audit]
	if !ok {
		level = c.LogLevel
	}
	if !ok && level == zerolog.InfoLevel {
		out = &logonFilter{out: out, now: time.Now}
	}
	logged := &zerolog.FilteredLevelWriter{Writer: zerolog.LevelWriterAdapter{Writer: out}, Level: level}
	// Refusals are recorded at every log level.
	l.Audit = to(logged, l.refused).Level(min(level, zerolog.WarnLevel)).With().Str("sub", audit).Logger()
	return l
}

// For returns the logger of a subsystem, with the subsystem's level if one is configured.
func (l *Loggers) For(subsystem string) zerolog.Logger {
	log := l.base.With().Str("sub", subsystem).Logger()
	if level, ok := l.levels[subsystem]; ok {
		return log.Level(level)
	}
	return log.Sample(l.level)
}

// CheckAudit returns an error while lines cannot be stored in the audit files.
func (l *Loggers) CheckAudit() error {
	return cmp.Or(l.refused.check(), l.changes.check(), l.accounts.check())
}

// IsTerminal reports whether f is a terminal.
func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}
