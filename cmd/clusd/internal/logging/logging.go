// Package logging provides the loggers of a node, its buffer of recent log lines and its audit
// files. A reader of standard error that stalls delays the node only briefly.
package logging

import (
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

// Loggers makes the loggers of the subsystems. They write to standardError.
type Loggers struct {
	base     zerolog.Logger
	levels   map[string]zerolog.Level
	Recent   *Recent
	Audit    zerolog.Logger // who did what: logons and calls
	refused  *auditFile     // what was refused of it
	changes  *auditFile     // what clients have done that the history does not tell
	accounts *auditFile     // how they were changed
}

// configureGlobals sets what packages have for the whole process, before anything is logged. They would write to os.Stderr themselves.
var configureGlobals = sync.OnceFunc(func() {
	zerolog.TimeFieldFormat = time.RFC3339Nano
	zerolog.ErrorHandler = func(err error) { fmt.Fprintln(Stderr, "zerolog: could not write event:", err) }
	stdlog.SetOutput(Stderr) // for net/http
})

func New(c *config.Config) *Loggers {
	configureGlobals()
	format := func(w io.Writer) io.Writer { return w }
	terminal := IsTerminal(os.Stderr)
	if c.LogFormat == "console" || c.LogFormat == "auto" && terminal {
		format = func(w io.Writer) io.Writer {
			return zerolog.ConsoleWriter{Out: w, NoColor: !terminal, TimeFormat: "2006-01-02 15:04:05.000"}
		}
	}
	out := format(Stderr)
	l := &Loggers{
		levels: c.LogLevels, Recent: &Recent{},
		changes: &auditFile{dir: c.Dir, name: fileChanges}, accounts: &auditFile{dir: c.Dir, name: fileAccounts},
	}
	l.refused = &auditFile{dir: c.Dir, name: fileRefused, changes: l.changes}
	to := func(writers ...io.Writer) zerolog.Logger {
		return zerolog.New(zerolog.MultiLevelWriter(writers...)).With().Timestamp().Str("node", c.NodeName).Logger()
	}
	Stderr.setDropLogger(to(format(Stderr.file)))
	l.base = to(out, l.Recent).Level(c.LogLevel)
	const audit = "audit"
	level, ok := l.levels[audit]
	if !ok {
		level = c.LogLevel
	}
	logged := &zerolog.FilteredLevelWriter{Writer: zerolog.LevelWriterAdapter{Writer: out}, Level: level}
	l.Audit = to(logged, l.refused).Level(min(level, zerolog.WarnLevel)).With().Str("sub", audit).Logger() // refusals are kept in any case
	return l
}

// For gives the logger of a subsystem, at its own level if it has one.
func (l *Loggers) For(subsystem string) zerolog.Logger {
	log := l.base.With().Str("sub", subsystem).Logger()
	if level, ok := l.levels[subsystem]; ok {
		log = log.Level(level)
	}
	return log
}

func IsTerminal(f *os.File) bool {
	_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
	return err == nil
}
