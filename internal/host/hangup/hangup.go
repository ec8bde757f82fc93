// Package hangup decides what SIGHUP does to a process. By default it ends the process at once.
package hangup

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// Interrupts returns a context that ends when the terminal closes, so that a command cleans up as
// after Ctrl-C. Under nohup the command goes on.
func Interrupts(ctx context.Context) (context.Context, context.CancelFunc) {
	if signal.Ignored(syscall.SIGHUP) {
		return context.WithCancel(ctx)
	}
	return signal.NotifyContext(ctx, syscall.SIGHUP)
}

// Survive makes SIGHUP harmless for the rest of the process. Unlike with signal.Ignore, child
// processes get the default. The caller need not read the channel, which receives the signal.
func Survive() <-chan os.Signal {
	received := make(chan os.Signal, 1)
	signal.Notify(received, syscall.SIGHUP)
	return received
}
