package logging

import (
	"sync/atomic"

	"github.com/rs/zerolog"
)

// DefaultClusterLevel is the default of the cluster property ClusterLogLevel.
const DefaultClusterLevel = 3

// threshold is a log level that can change while loggers use it. It works as a zerolog.Sampler,
// because a logger's own level is fixed.
type threshold struct {
	configured zerolog.Level
	current    atomic.Int32
}

// Sample reports whether an event of the given level is logged.
func (t *threshold) Sample(level zerolog.Level) bool { return int32(level) >= t.current.Load() }

// SetClusterLevel applies the cluster property ClusterLogLevel, from 0 (nothing) to 5 (everything).
// The default selects the level of the node's configuration. Subsystems that have a level of their
// own, and the audit log, keep theirs.
func (l *Loggers) SetClusterLevel(n uint32) {
	levels := []zerolog.Level{zerolog.FatalLevel, zerolog.ErrorLevel, zerolog.WarnLevel, l.level.configured, zerolog.DebugLevel, zerolog.TraceLevel}
	l.level.current.Store(int32(levels[min(n, uint32(len(levels)-1))]))
}
