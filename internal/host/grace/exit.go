package grace

import (
	"context"

	"golang.org/x/sys/unix"
)

// Asker is a scope that can send SIGTERM without hitting the commands that a signal handler runs. It
// is no part of types.Scope, because other people's code implements that interface.
type Asker interface {
	AskToExit(context.Context) error
}

// AskToExit sends SIGTERM to the processes of a scope, and wakes those that are stopped.
func AskToExit(ctx context.Context, scope interface{ Signal(...unix.Signal) error }) error {
	if asker, ok := scope.(Asker); ok {
		return asker.AskToExit(ctx)
	}
	return scope.Signal(unix.SIGTERM, unix.SIGCONT)
}

// StopAsker is a scope that can also spare the commands with which a program answers a stop
// command.
type StopAsker interface {
	BeforeStopCommand() func(context.Context) error
}

// BeforeStopCommand returns the function that takes the place of AskToExit after a stop command.
// Call it before that command runs.
func BeforeStopCommand(scope interface{ Signal(...unix.Signal) error }) func(context.Context) error {
	if asker, ok := scope.(StopAsker); ok {
		return asker.BeforeStopCommand()
	}
	return func(ctx context.Context) error { return AskToExit(ctx, scope) }
}
