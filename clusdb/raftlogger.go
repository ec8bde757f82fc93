package clusdb

import (
	"fmt"

	"github.com/rs/zerolog"
)

// raftLogger writes raft's log to zerolog. Raft calls Fatal and Panic for a broken invariant.
type raftLogger struct{ log zerolog.Logger }

func (l raftLogger) Debug(a ...any) { l.log.Trace().Str("part", "raft").Msg(fmt.Sprint(a...)) }

func (l raftLogger) Debugf(f string, a ...any) { l.log.Trace().Str("part", "raft").Msgf(f, a...) }

func (l raftLogger) Info(a ...any) { l.log.Debug().Str("part", "raft").Msg(fmt.Sprint(a...)) }

func (l raftLogger) Infof(f string, a ...any) { l.log.Debug().Str("part", "raft").Msgf(f, a...) }

func (l raftLogger) Warning(a ...any) { l.log.Warn().Str("part", "raft").Msg(fmt.Sprint(a...)) }

func (l raftLogger) Warningf(f string, a ...any) {
	l.log.Warn().Str("part", "raft").Msgf(f, a...)
}

func (l raftLogger) Error(a ...any) { l.log.Error().Str("part", "raft").Msg(fmt.Sprint(a...)) }

func (l raftLogger) Errorf(f string, a ...any) { l.log.Error().Str("part", "raft").Msgf(f, a...) }

func (l raftLogger) Fatal(a ...any) { panic(fmt.Sprint(a...)) }

func (l raftLogger) Fatalf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }

func (l raftLogger) Panic(a ...any) { panic(fmt.Sprint(a...)) }

func (l raftLogger) Panicf(f string, a ...any) { panic(fmt.Sprintf(f, a...)) }
