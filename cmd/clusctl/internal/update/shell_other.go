//go:build !windows

package update

import (
	"context"
	"os/exec"
	"syscall"
)

// shellCommand keeps the shell in clusctl's process group, so that it can prompt on the terminal
// and receives Ctrl-C.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", line)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	return cmd
}
