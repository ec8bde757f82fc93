package stonith

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/text/redact"
	"clusd/resmon/types"
)

// Limits on the bytes that are kept of an agent's output, and quoted in an error.
const (
	maxOutput = 1<<20 + 1 // one more than the limit of meta-data
	maxReason = 300
)

// environment returns the whole environment of an agent.
func environment() []string {
	return []string{"PATH=/sbin:/bin:/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8", "PYTHONWARNINGS=ignore"}
}

// result is the outcome of one run of an agent.
type result struct {
	err    error  // a *types.Exit if the agent has failed
	output string // its messages, which may contain secrets
}

// problem returns the error of a failed run with the agent's last message, and without secrets.
func (r result) problem(p types.Properties) error {
	err := r.err
	if exit := (*types.Exit)(nil); errors.As(err, &exit) {
		err = fmt.Errorf("the agent %w", err)
	}
	for _, line := range slices.Backward(strings.Split(withoutSecrets(r.output, p), "\n")) {
		if _, message, logged := strings.Cut(line, "ERROR: "); logged {
			line = message
		}
		if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "Please use '-h'") {
			return fmt.Errorf("%w: %s", err, strings.ToValidUTF8(line[:min(len(line), maxReason)], ""))
		}
	}
	return err
}

// withoutSecrets replaces the secrets of a device in text.
func withoutSecrets(text string, p types.Properties) string {
	var f redact.Filter
	for name := range p {
		if redact.IsPassword(name) {
			f = f.WithSecret(p.Text(name))
		}
	}
	return f.Apply(text)
}

// capture keeps the first maxOutput bytes that are written to it.
type capture struct{ data []byte }

func (c *capture) Write(b []byte) (int, error) {
	c.data = append(c.data, b[:min(len(b), maxOutput-len(c.data))]...)
	return len(b), nil
}

// run runs an agent as a child of this process. The agent and its children are killed when ctx
// ends, and the agent is killed when this process dies.
func run(ctx context.Context, file string, input []byte, stdout io.Writer) result {
	runtime.LockOSThread() // Pdeathsig is tied to the thread
	defer runtime.UnlockOSThread()
	stderr := &capture{}
	cmd := exec.CommandContext(ctx, file)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", environment(), time.Second
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(string(input)), stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	r := result{output: string(stderr.data)}
	exit := (*exec.ExitError)(nil)
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
	case ctx.Err() != nil:
		r.err = context.Cause(ctx)
	case errors.As(err, &exit) && exit.Exited():
		r.err = &types.Exit{Status: exit.ExitCode()}
	default:
		r.err = types.ExplainStart(file, err)
	}
	return r
}
