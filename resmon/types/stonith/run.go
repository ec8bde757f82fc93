package stonith

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"clusd/internal/api/fence"
	"clusd/internal/text/redact"
	"clusd/resmon/types"
)

// Limits on the bytes that are kept of an agent's output, and quoted in an error.
const (
	maxOutput = 1<<20 + 1 // one more than the limit of meta-data
	maxReason = 300
)

// environment returns the whole environment of an agent. Only agents for clouds get this process's
// proxy. A proxy that was set for a cloud witness may have no route to a management controller.
func environment(file string) []string {
	env := []string{"PATH=/sbin:/bin:/usr/sbin:/usr/bin", "LC_ALL=C.UTF-8", "PYTHONWARNINGS=ignore"}
	if fence.InCloud(filepath.Base(file)) {
		env = append(env, proxyVariables()...)
	}
	return env
}

func proxyVariables() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return !slices.Contains([]string{"http_proxy", "https_proxy", "all_proxy", "no_proxy"}, strings.ToLower(name))
	})
}

// result is the outcome of one run of an agent.
type result struct {
	err    error  // a *types.Exit if the agent has failed
	output string // its messages, which may contain secrets
	killed bool   // it was started, and did not end by itself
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

// withoutSecrets replaces the secrets of a device, and the password of a proxy, in text.
func withoutSecrets(text string, p types.Properties) string {
	var f redact.Filter
	for name := range p {
		if redact.IsPassword(name) {
			f = f.WithSecret(p.Text(name))
		}
	}
	for _, v := range proxyVariables() {
		_, value, _ := strings.Cut(v, "=")
		if u, err := url.Parse(value); err == nil && u.User != nil {
			password, _ := u.User.Password()
			f = f.WithSecret(password)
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
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", environment(file), time.Second
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(string(input)), stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	err := cmd.Run()
	r := result{output: string(stderr.data)}
	exit := (*exec.ExitError)(nil)
	switch {
	case err == nil, errors.Is(err, exec.ErrWaitDelay):
	case ctx.Err() != nil:
		r.err, r.killed = context.Cause(ctx), cmd.Process != nil
	case errors.As(err, &exit) && exit.Exited():
		r.err = &types.Exit{Status: exit.ExitCode()}
	default:
		r.err, r.killed = types.ExplainStart(file, err), cmd.Process != nil
	}
	return r
}
