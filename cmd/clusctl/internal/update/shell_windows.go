package update

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"syscall"
)

// shellCommand passes the line verbatim, because cmd.exe does not understand the quoting of package
// exec.
func shellCommand(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, cmp.Or(os.Getenv("ComSpec"), "cmd.exe"))
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + line + `"`}
	return cmd
}
