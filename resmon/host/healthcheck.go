package host

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/text/redact"
	"clusd/resmon/internal/healthcheck"
	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// commandSubject is the subject of the trouble with a check that does not do what it seems to.
const commandSubject = "health check command"

// health is the state of a resource's health check. The check has its own goroutine, so that a slow
// answer delays no poll.
type health struct {
	check  string // the value of HealthCheck that judge knows
	judge  healthcheck.Judge
	latest *checker // or nil
}

// checker makes the attempts of one check during one round of polls.
type checker struct {
	r      *resource
	check  string
	round  uint64
	port   *healthcheck.Port
	ctx    context.Context
	cancel context.CancelFunc
	done   chan struct{} // closed when it and all earlier checkers have ended
}

// startHealthCheck notes that the resource has come online. r.mu is held.
func (r *resource) startHealthCheck() {
	h := &r.health
	h.check, _ = r.info.HealthCheckOf(r.spec.Properties)
	h.judge.Start(time.Now())
	r.setCheck(types.CheckStarting, types.Trouble{})
}

// setCheck publishes the state of the check, with its trouble. It keeps the first text of a state,
// because the output of a command may differ each time. r.mu is held.
func (r *resource) setCheck(state types.CheckState, t types.Trouble) {
	var now *types.Check
	if check := r.health.check; check != "" && r.phase == pb.Phase_ON {
		plain := r.spec.Passwords(redact.Filter{}).Apply(check)
		now = &types.Check{Run: r.number, State: state, Sum: crc32.ChecksumIEEE([]byte(plain)) | 1}
	}
	was := r.facts.Check
	same := was == now
	if was != nil && now != nil {
		same = was.Run == now.Run && was.State == state && was.Sum == now.Sum
	}
	if same && r.facts.Troubles[types.HealthSubject].Kind == t.Kind {
		return
	}
	if now != nil && t.Kind == types.CannotServe {
		now.Why, now.Since = t.Text, r.health.judge.Down()
	}
	r.facts.Check = now
	r.storeTrouble(types.HealthSubject, t)
	r.changed()
}

// reportShellOperator reports a stored check that would be refused as a new one. r.mu is held.
func (r *resource) reportShellOperator() {
	var t types.Trouble
	if target, err := healthcheck.Parse(r.health.check); err == nil {
		if err = types.CheckNoShell(target.Command); err != nil {
			t = types.Trouble{Kind: types.CannotCheck, Text: "its health check may never fail: " + err.Error(), Advice: "correct the property HealthCheck"}
		}
	}
	r.storeTrouble(commandSubject, t)
}

// planHealthCheck starts, replaces or cancels the checker, as the state of the resource requires.
// r.mu is held.
func (r *resource) planHealthCheck() {
	h := &r.health
	var check string
	check, h.judge.StartTime = r.info.HealthCheckOf(r.spec.Properties)
	h.judge.FailTime = time.Duration(r.spec.Properties.Number(types.HealthCheckFailTime)) * time.Second
	if h.judge.FailTime != 0 { // a client can write any value to the registry
		h.judge.FailTime = max(h.judge.FailTime, healthcheck.MinFailTime)
	}
	old := h.latest
	if old != nil && old.current() && check == old.check {
		return
	}
	if old != nil {
		old.cancel()
	}
	changed := check != h.check
	if h.check = check; changed {
		h.judge.Forget()
	}
	if changed || r.spec.Maintenance {
		r.setCheck(types.CheckUnknown, types.Trouble{})
	}
	r.reportShellOperator()
	if check == "" || !r.polled() {
		return
	}
	h.judge.Interrupt()
	c := &checker{r: r, check: check, round: r.round, port: &healthcheck.Port{}, done: make(chan struct{})}
	if old != nil && old.check == check {
		c.port = old.port
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	h.latest = c
	go func() {
		defer close(c.done)
		if old != nil {
			<-old.done
		}
		c.run()
	}()
}

// endHealthCheck waits for the checker of a resource that is being stopped. No command of the check
// runs or starts afterwards.
func (r *resource) endHealthCheck(ctx context.Context) error {
	r.mu.Lock()
	c := r.health.latest
	r.mu.Unlock()
	if c == nil {
		return nil
	}
	c.cancel()
	ctx, cancel := types.Sooner(ctx, errLate)
	defer cancel()
	select {
	case <-c.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("end the command of the health check: %w", context.Cause(ctx))
	}
}

// current reports whether the checker's results still count. r.mu is held.
func (c *checker) current() bool { return c.ctx.Err() == nil && c.r.round == c.round }

func (c *checker) run() {
	for c.ctx.Err() == nil && c.r.inRound(c.round) {
		began := time.Now()
		err := c.attemptInTime()
		ended := time.Now()
		var restarted time.Time
		if err != nil && !errors.Is(err, healthcheck.ErrUnknown) {
			restarted, err = c.lastStart(err)
		}
		select {
		case <-c.ctx.Done():
		case <-time.After(c.judge(began, ended, restarted, err)):
		}
	}
}

// attemptInTime makes an attempt within the judge's limit. It does not wait for the end of a second
// attempt that hangs before it says that the service is failing.
func (c *checker) attemptInTime() error {
	r := c.r
	r.mu.Lock()
	judge := &r.health.judge
	limit, timeout := judge.Limit(time.Now()), judge.Timeout()
	if judge.InDoubt() {
		defer time.AfterFunc(judge.Retry(), c.confirmDoubt).Stop()
	}
	r.mu.Unlock()
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	err := c.attempt(ctx)
	if errors.Is(err, healthcheck.ErrTimeout) {
		return fmt.Errorf("%w within %.0f s", err, timeout.Seconds())
	}
	return err
}

func (c *checker) confirmDoubt() {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	if c.current() && c.r.health.judge.InDoubt() {
		c.r.setCheck(types.CheckFailing, failing(healthcheck.ErrTimeout.Error()))
	}
}

// attempt asks the service once.
func (c *checker) attempt(ctx context.Context) error {
	target, err := healthcheck.Parse(c.check)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", healthcheck.ErrUnknown, err)
	case target.URL != "":
		return healthcheck.Get(ctx, target.URL)
	case target.Address != "":
		return c.port.Connect(ctx, target.Address)
	}
	return c.runCommand(ctx, target.Command)
}

// Exit statuses by which a shell says that it could not run a program.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
)

// runCommand runs a command in the resource's scope. The error quotes its last line of output.
func (c *checker) runCommand(ctx context.Context, line string) error {
	args, err := types.SplitCommand(line)
	if err != nil {
		return fmt.Errorf("%w: %w", healthcheck.ErrUnknown, err)
	}
	var last atomic.Pointer[string]
	keep := func(line string) {
		if line = strings.TrimSpace(line); line != "" {
			last.Store(&line)
		}
	}
	ended := make(chan error, 1)
	command := types.Command{Path: args[0], Args: args[1:], Env: c.r.Environ(), Dir: "/", Output: keep, NoWait: true}
	process, err := c.r.Scope().Start(command, func(how error) { ended <- how })
	if err != nil {
		return fmt.Errorf("%w: %w", healthcheck.ErrUnknown, err)
	}
	select {
	case err = <-ended:
	case <-ctx.Done():
		process.Signal(unix.SIGKILL)
		c.awaitKilled(ended)
		return healthcheck.ErrTimeout
	}
	if err == nil {
		return nil
	}
	err = fmt.Errorf("the command %w", err)
	if output := last.Load(); output != nil {
		err = fmt.Errorf("%w: %s", err, clip(c.r.hide.remove(*output)))
	}
	if exit := (*types.Exit)(nil); errors.As(err, &exit) && (exit.Status == exitNotExecutable || exit.Status == exitNotFound) {
		return fmt.Errorf("%w: %w", healthcheck.ErrUnknown, err)
	}
	return err
}

// awaitKilled waits for the exit of a killed command. One that waits for a dead device does not
// exit. It then keeps counting as a failed attempt, and no other command starts.
func (c *checker) awaitKilled(ended <-chan error) {
	for {
		began := time.Now()
		c.r.mu.Lock()
		timeout := c.r.health.judge.Timeout()
		c.r.mu.Unlock()
		select {
		case <-ended: //nolint:errcheck // it was killed
			return
		case <-time.After(timeout):
			c.judge(began, time.Now(), time.Time{}, healthcheck.ErrTimeout)
		}
	}
}

// lastStart asks the type about a restart from outside. It returns the error of the failed attempt,
// which means nothing if the type cannot tell.
func (c *checker) lastStart(failure error) (time.Time, error) {
	c.r.mu.Lock()
	observer, ok := c.r.instance.(types.RestartObserver)
	c.r.mu.Unlock()
	if !ok {
		return time.Time{}, failure
	}
	ctx, cancel := context.WithTimeout(c.ctx, healthcheck.MaxTimeout)
	defer cancel()
	start, err := observer.LastStart(ctx)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: %w, but the service may be restarting: %w", healthcheck.ErrUnknown, failure, err)
	}
	return start, failure
}

// judge acts on the result of an attempt, and returns the pause before the next.
func (c *checker) judge(began, ended, restarted time.Time, err error) time.Duration {
	r := c.r
	cause := ""
	if err != nil {
		cause = clip(r.hide.remove(err.Error()))
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	judge := &r.health.judge
	switch {
	case !c.current():
		return 0
	case err == nil:
		judge.Pass(ended)
		r.setCheck(types.CheckPassing, types.Trouble{})
		return judge.Interval()
	case errors.Is(err, healthcheck.ErrUnknown):
		judge.Interrupt()
		r.setCheck(types.CheckUnknown, types.Trouble{
			Kind: types.CannotCheck, Text: cause, Advice: "repair what the property HealthCheck needs on this node, or correct it",
		})
		return judge.Interval()
	}
	verdict := judge.Miss(began, ended, restarted)
	switch verdict {
	case healthcheck.Wait:
	case healthcheck.Starting:
		r.setCheck(types.CheckStarting, types.Trouble{})
	case healthcheck.Failing:
		r.setCheck(types.CheckFailing, failing(cause))
	case healthcheck.Overdue:
		r.setCheck(types.CheckOverdue, types.Trouble{
			Kind: types.CannotServe, Text: "the health check has not passed since the start or its last change: " + cause,
			Advice: "repair the service, or correct the property HealthCheck; if the service starts slowly, raise HealthCheckStartTime",
		})
	case healthcheck.Fail:
		r.setCheck(types.CheckFailing, failing(cause)) // it says since when
		r.phase, r.reason = pb.Phase_FAILED, r.last.quote("the health check keeps failing: "+cause)
		r.round++
		r.changed()
	}
	return judge.Pause(verdict, ended)
}

func failing(cause string) types.Trouble {
	return types.Trouble{Kind: types.CannotServe, Text: "the health check fails: " + cause, Advice: "wait: the cluster restarts the resource if that lasts"}
}
