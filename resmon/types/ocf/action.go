package ocf

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/savedscript"
	"clusd/resmon/internal/crm"
	"clusd/resmon/types"
)

// Exit codes of an action: those of the OCF Resource Agent API 1.1, and Pacemaker's 190 and 191.
const (
	success          = 0
	failed           = 1
	badArguments     = 2
	unimplemented    = 3
	noPermission     = 4
	notInstalled     = 5
	notConfigured    = 6
	notRunning       = 7
	promoted         = 8
	failedPromoted   = 9
	degraded         = 190
	degradedPromoted = 191
)

// meanings describes the exit codes for administrators.
var meanings = map[int]string{
	failed: "failed", badArguments: "a property does not fit this node", unimplemented: "the agent does not know the action",
	noPermission: "not allowed", notInstalled: "a program or file that the agent needs is missing or wrong on this node",
	notConfigured: "a property is wrong on every node", notRunning: "not running", promoted: "promoted",
	failedPromoted: "failed while promoted", degraded: "runs, degraded", degradedPromoted: "runs promoted, degraded",
}

// retries lists the exit codes after which another attempt on this node would fail again.
var retries = map[int]types.Retry{
	badArguments: types.RetryElsewhere, noPermission: types.RetryElsewhere, notInstalled: types.RetryElsewhere,
	notConfigured: types.RetryNowhere,
}

// reasonPrefix starts the output line in which an agent gives the reason for a failure.
const reasonPrefix = "ocf-exit-reason:"

// runtimeDir is HA_RSCTMP, where agents keep resource state until the next reboot.
const runtimeDir = "/run/resource-agents"

const standardPath = "/sbin:/bin:/usr/sbin:/usr/bin"

// outcome is the result of an action.
type outcome struct {
	action string
	code   int
	reason string // the agent's, or ""
}

// problem converts an unsuccessful outcome to an error.
func (o outcome) problem() error {
	what := meanings[o.code]
	if what == "" {
		what = "failed"
	}
	err := fmt.Errorf("%s: %s (exit code %d)", o.action, what, o.code)
	if o.reason != "" {
		err = fmt.Errorf("%w: %s", err, o.reason)
	}
	return &types.Failure{Retry: retries[o.code], Err: err}
}

// standardEnv returns the environment variables that are common to all actions.
func standardEnv() []string {
	env := []string{
		"OCF_ROOT=/usr/lib/ocf", "OCF_RA_VERSION_MAJOR=1", "OCF_RA_VERSION_MINOR=1", "OCF_EXIT_REASON_PREFIX=" + reasonPrefix,
		"OCF_OUTPUT_FORMAT=text", "LC_ALL=C", "PATH=" + standardPath, "HA_LOGFACILITY=daemon", "HA_SBIN_DIR=/usr/sbin",
	}
	if dir := os.Getenv("HA_RSCTMP"); dir != "" {
		return append(env, "HA_RSCTMP="+dir)
	}
	return append(env, "HA_RSCTMP="+runtimeDir)
}

// environ returns the environment of an action.
func (i *instance) environ(action string, depth int, interval, limit time.Duration) []string {
	// A service has no HOME, so agents pass it on when they change the user. PostgreSQL would then
	// look for its passwords in root's directory.
	overridden := func(v string) bool {
		return strings.HasPrefix(v, "OCF_") || strings.HasPrefix(v, "HA_") || strings.HasPrefix(v, "LC_") ||
			strings.HasPrefix(v, "PATH=") || strings.HasPrefix(v, "HOME=")
	}
	env := slices.DeleteFunc(i.env.Environ(), overridden)
	env = append(env, standardEnv()...)
	env = append(env,
		"OCF_RESOURCE_INSTANCE="+i.name(), "OCF_RESOURCE_TYPE="+i.agent.Name, "OCF_RESOURCE_PROVIDER="+i.agent.Provider,
		"OCF_CHECK_LEVEL="+strconv.Itoa(depth),
		"HA_LOGFILE=/dev/fd/"+strconv.Itoa(types.OutputFD), // for ocf_log; agents capture their standard error
		"OCF_RESKEY_CRM_meta_interval="+strconv.FormatInt(interval.Milliseconds(), 10),
		"OCF_RESKEY_CRM_meta_timeout="+strconv.FormatInt(limit.Milliseconds(), 10),
		"OCF_RESKEY_CRM_meta_name="+action, "OCF_RESKEY_CRM_meta_on_node="+i.node(), "OCF_RESKEY_crm_feature_set="+crm.FeatureSet,
	)
	known := map[string]bool{strings.ToLower(CheckLevel): true}
	for _, p := range i.agent.Parameters {
		known[strings.ToLower(p.Name)] = true
		if text, stored := i.agent.text(p, i.resource.Properties); stored {
			env = append(env, "OCF_RESKEY_"+p.Name+"="+text)
		}
	}
	for name, v := range i.resource.Properties { // parameters missing from the meta-data
		text, ok := v.(string)
		switch v.(type) {
		case uint32, int32: // another node may have newer meta-data; clusd's own numbers are no parameters
			text = fmt.Sprint(v)
			ok = !strings.HasPrefix(strings.ToUpper(name), "OCF_") && !strings.EqualFold(name, types.AllowSuspend)
		}
		if ok && !known[strings.ToLower(name)] && identifier(name) && !strings.HasPrefix(name, "CRM_") {
			env = append(env, "OCF_RESKEY_"+name+"="+text)
		}
	}
	return env
}

// agentOutput collects the reason for a failure from an agent's output.
type agentOutput struct {
	keep func(line string) // stores a line for administrators

	mu           sync.Mutex // guards what follows
	reason, last string
}

// logPrefix matches what ocf_log puts before a message in HA_LOGFILE: the time, and a tag that ends
// in the agent's PID.
var logPrefix = regexp.MustCompile(`^[A-Z][a-z]{2} +\d+ \d\d:\d\d:\d\d +\S+\[\d+\]: +`)

func (w *agentOutput) take(line string) {
	line = line[len(logPrefix.FindString(line)):]
	w.keep(strings.TrimPrefix(line, reasonPrefix))
	line = strings.TrimSpace(line)
	w.mu.Lock()
	defer w.mu.Unlock()
	if text, ok := strings.CutPrefix(line, reasonPrefix); ok {
		w.reason = strings.TrimSpace(text)
	} else if line != "" {
		w.last = line
	}
}

func (w *agentOutput) why() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.reason != "" {
		return w.reason
	}
	return w.last
}

// succeed runs an action, and returns an error unless it succeeds. i.turn is held.
func (i *instance) succeed(ctx context.Context, action string, limit time.Duration) error {
	out, err := i.run(ctx, action, 0, 0, limit)
	if err == nil && out.code != success {
		err = out.problem()
	}
	return err
}

// runVersion runs an action, and kills it when limit passes or ctx ends. An error means that there
// was no exit code. i.turn is held.
func (i *instance) runVersion(ctx context.Context, v savedscript.Version, action string, depth int, interval, limit time.Duration) (outcome, error) {
	out := outcome{action: action}
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline))
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("did not end within %v", limit.Round(time.Millisecond)))
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	if os.Getenv("HA_RSCTMP") == "" {
		if err := os.MkdirAll(runtimeDir, 0o755); err != nil {
			return out, err
		}
	}
	output := &agentOutput{keep: types.KeepOutput(i.env, action)}
	ended := make(chan error, 1)
	env := i.environ(action, depth, interval, limit)
	if v.Library != "" {
		env = append(env, "OCF_FUNCTIONS_DIR="+v.Library)
	}
	process, end, err := i.start(types.Command{
		Path: v.Path, Args: append(slices.Clone(v.Args), action), Env: env, Dir: "/",
		Output: output.take, NoWait: true, ExtraOutput: true,
	}, limit, abort, func(how error) { ended <- how })
	if err != nil {
		return out, fmt.Errorf("%s: %w", action, err)
	}
	defer end()
	var how error
	select {
	case how = <-ended:
	case <-ctx.Done():
		process.Signal(unix.SIGKILL)
		<-ended //nolint:errcheck // it was killed
		if why := output.why(); why != "" {
			return out, fmt.Errorf("%s: %w: %s", action, context.Cause(ctx), why)
		}
		return out, fmt.Errorf("%s: %w", action, context.Cause(ctx))
	}
	if how == nil {
		return out, nil
	}
	out.reason = output.why()
	exit := (*types.Exit)(nil)
	if errors.As(how, &exit) && exit.Signal == 0 {
		out.code = exit.Status
		return out, nil
	}
	return out, fmt.Errorf("%s: the agent %w", action, how)
}
