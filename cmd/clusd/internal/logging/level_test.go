package logging

import (
	"testing"

	"github.com/rs/zerolog"

	"clusd/cmd/clusd/internal/config"
)

func TestClusterLevel(t *testing.T) {
	logs := New(&config.Config{
		Dir: t.TempDir(), LogFormat: "json", LogLevel: zerolog.WarnLevel, LogLevels: map[string]zerolog.Level{"msrpc": zerolog.InfoLevel},
	})
	follows, own := logs.For("failover"), logs.For("msrpc")
	for _, c := range []struct {
		property uint32
		want     zerolog.Level
	}{{4, zerolog.DebugLevel}, {0, zerolog.FatalLevel}, {1, zerolog.ErrorLevel}, {99, zerolog.DebugLevel}, {DefaultClusterLevel, zerolog.WarnLevel}} {
		logs.SetClusterLevel(c.property)
		if got, kept := lowest(follows), lowest(own); got != c.want || kept != zerolog.InfoLevel {
			t.Errorf("ClusterLogLevel %d: levels %v and %v, want %v and info", c.property, got, kept, c.want)
		}
	}
}

// lowest returns the lowest level that a logger writes.
func lowest(log zerolog.Logger) zerolog.Level {
	for level := zerolog.DebugLevel; level <= zerolog.FatalLevel; level++ {
		if log.WithLevel(level).Enabled() {
			return level
		}
	}
	return zerolog.Disabled
}
