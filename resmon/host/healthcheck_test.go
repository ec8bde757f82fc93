package host

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// checked is a type, its instance, and the scope in which its health check runs.
type checked struct {
	types.Instance
	types.Scope
	t *testing.T
	r *resource

	mu        sync.Mutex // guards what follows
	answer    error
	hangs     bool
	attempts  int
	running   int
	restarted func() time.Time
}

var errRefused = &types.Exit{Status: 7}

func (c *checked) Open(types.Env, types.Resource) (types.Instance, error) { return c, nil }
func (*checked) Online(context.Context) error                             { return nil }
func (*checked) Offline(context.Context) error                            { return nil }
func (*checked) IsAlive(context.Context) error                            { return nil }
func (*checked) Terminate(context.Context) error                          { return nil }
func (*checked) Suspend(context.Context) error                            { return nil }
func (*checked) Resume(context.Context) error                             { return nil }
func (*checked) Active(context.Context) (bool, error)                     { return false, nil }
func (*checked) Kill(context.Context) error                               { return nil }

func (c *checked) Empty() (bool, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running == 0, nil
}

func (c *checked) LastStart(context.Context) (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.restarted == nil {
		return time.Time{}, nil
	}
	return c.restarted(), nil
}

// hanging is a command that ends shortly after it is killed.
type hanging struct {
	types.Process
	end func()
}

func (h hanging) Signal(unix.Signal) { time.AfterFunc(10*time.Millisecond, h.end) }

func (c *checked) Start(command types.Command, exited func(error)) (types.Process, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.attempts++
	if !c.hangs {
		command.Output("no entry with " + strings.Join(command.Args, " "))
		exited(c.answer)
		return nil, nil
	}
	c.running++
	return hanging{end: func() {
		c.set(func() { c.running-- })
		exited(&types.Exit{Signal: unix.SIGKILL})
	}}, nil
}

func (c *checked) set(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *checked) answers(err error) { c.set(func() { c.answer, c.hangs = err, false }) }
func (c *checked) hang()             { c.set(func() { c.hangs = true }) }

func (c *checked) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *checked) configure(p types.Properties, maintenance bool) {
	c.t.Helper()
	c.must(c.r.configure(c.t.Context(), types.Resource{ID: "a", Type: "Checked", Properties: p, Maintenance: maintenance}))
}

// restart does what clusd does after a failure.
func (c *checked) restart() {
	c.t.Helper()
	c.must(c.r.terminate(c.t.Context(), 0))
	c.must(c.r.online(c.t.Context(), 1, nil))
}

// after lets time pass. The resource must then be "well", "failed", or have that kind of trouble.
func (c *checked) after(seconds int, want string) (text string) {
	c.t.Helper()
	time.Sleep(time.Duration(seconds) * time.Second)
	synctest.Wait()
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	got := "well"
	if trouble, has := c.r.facts.Troubles[healthSubject]; has {
		got, text = string(trouble.Kind), trouble.Text
	}
	if c.r.phase == pb.Phase_FAILED {
		got, text = "failed", c.r.reason
	}
	if got != want {
		c.t.Fatalf("%s (%s), want %s", got, text, want)
	}
	return text
}

var passwordCheck = types.Properties{types.HealthCheck: "/bin/check --password=hunter22"}

// withCheck runs a test on an online resource whose check has had its first answer.
func withCheck(t *testing.T, name string, first error, test func(*checked)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &checked{t: t, answer: first}
			known, err := types.NewRegistry([]types.Kind{{Info: types.WithHealthCheck(types.Info{Name: "Checked"}), Code: c}})
			c.must(err)
			s := &server{types: known, resources: map[string]*resource{}, calls: &calls{}, poller: newPoller()}
			c.must(s.open(t.Context(), types.Resource{ID: "a", Type: "Checked", Properties: passwordCheck}))
			c.r = s.find("a")
			c.r.scope = c
			c.must(c.r.online(t.Context(), 1, nil))
			defer func() { c.must(c.r.terminate(t.Context(), 1)) }()
			c.after(1, "well")
			test(c)
		})
	})
}

func TestHealthCheckFails(t *testing.T) {
	withCheck(t, "a service that hangs", nil, func(c *checked) {
		c.hang()
		c.after(37, "failed")
	})
	withCheck(t, "two failures at most", nil, func(c *checked) {
		c.answers(errRefused)
		if reason := c.after(26, "failed"); !strings.Contains(reason, "status 7: no entry") || strings.Contains(reason, "hunter22") {
			c.t.Error(reason)
		}
		c.restart()
		c.after(59, "cannot-serve")
		c.after(6, "failed")
		c.restart()
		c.after(3600, "cannot-serve")
		c.answers(nil)
		c.after(6, "well")
		c.answers(errRefused)
		c.after(26, "failed")
	})
	withCheck(t, "a restart from outside that does not end well", nil, func(c *checked) {
		now := time.Now()
		c.set(func() { c.answer, c.restarted = errRefused, func() time.Time { return now } })
		c.after(59, "well")
		c.after(2, "failed")
	})
}

func TestHealthCheckSpares(t *testing.T) {
	withCheck(t, "a check that has never passed", errRefused, func(c *checked) {
		c.after(58, "well")
		c.after(2, "cannot-serve")
		c.after(3600, "cannot-serve")
		c.configure(nil, false)
		c.after(0, "well")
	})
	withCheck(t, "slow answers", nil, func(c *checked) {
		for range 10 {
			c.hang()
			c.after(15, "well")
			c.answers(nil)
			c.after(15, "well")
		}
	})
	withCheck(t, "a slow start", nil, func(c *checked) {
		c.configure(types.Properties{types.HealthCheck: passwordCheck[types.HealthCheck], types.HealthCheckStartTime: uint32(600)}, false)
		c.answers(errRefused)
		c.restart()
		c.after(599, "well")
	})
	withCheck(t, "a long restart from outside", nil, func(c *checked) {
		c.set(func() { c.answer, c.restarted = errRefused, time.Now })
		c.after(170, "well")
	})
	withCheck(t, "an orderly restart", nil, func(c *checked) {
		c.must(c.r.offline(c.t.Context(), 1, nil))
		c.answers(errRefused)
		c.must(c.r.online(c.t.Context(), 1, nil))
		c.after(3600, "cannot-serve")
	})
	withCheck(t, "a wrong edit", nil, func(c *checked) {
		c.answers(errRefused)
		c.configure(types.Properties{types.HealthCheck: "/bin/other"}, false)
		c.after(3600, "cannot-serve")
		if c.r.renew || c.r.facts.Pending != nil {
			c.t.Error("the change waits for a restart")
		}
	})
	withCheck(t, "a missing program", nil, func(c *checked) {
		c.answers(&types.Exit{Status: exitNotFound})
		c.after(3600, "cannot-check")
	})
	withCheck(t, "a stored value that is no check", nil, func(c *checked) {
		c.configure(types.Properties{types.HealthCheck: "yes"}, false)
		c.restart()
		c.after(3600, "cannot-check")
	})
}

// No attempt is made while a resource is suspended or in maintenance, and the check goes on afterwards.
func TestHealthCheckPauses(t *testing.T) {
	pause := func(c *checked, begin, end func()) {
		c.answers(errRefused)
		c.after(20, "well")
		begin()
		c.set(func() { c.attempts = 0 })
		if c.after(600, "well"); c.attempts != 0 {
			c.t.Errorf("%d attempts", c.attempts)
		}
		end()
		c.after(19, "well")
		c.after(2, "failed")
	}
	withCheck(t, "suspension", nil, func(c *checked) {
		pause(c, func() { c.must(c.r.suspendOnline(c.t.Context(), 1)) }, func() { c.must(c.r.resume(c.t.Context(), 2)) })
	})
	withCheck(t, "maintenance", nil, func(c *checked) {
		pause(c, func() { c.configure(passwordCheck, true) }, func() { c.configure(passwordCheck, false) })
	})
}

// A command that is running does not keep the resource from being proved stopped.
func TestHealthCheckEndsWithStop(t *testing.T) {
	withCheck(t, "offline", nil, func(c *checked) {
		c.hang()
		c.after(6, "well")
		c.must(c.r.offline(c.t.Context(), 1, nil))
	})
}
