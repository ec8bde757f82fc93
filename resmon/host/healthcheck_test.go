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

// after lets time pass. The resource must then be "well" or "failed", have that kind of trouble, or else
// have a check in that state.
func (c *checked) after(seconds int, want string) (text string) {
	c.t.Helper()
	time.Sleep(time.Duration(seconds) * time.Second)
	synctest.Wait()
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	got := "well"
	for _, trouble := range c.r.facts.Troubles {
		got, text = string(trouble.Kind), trouble.Text
	}
	if check := c.r.facts.Check; check != nil && check.State != types.CheckPassing && check.State != types.CheckUnknown {
		got = string(check.State)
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
			c.after(1, map[bool]string{true: "well", false: "starting"}[first == nil])
			test(c)
		})
	})
}

func TestHealthCheckFails(t *testing.T) {
	withCheck(t, "a service that hangs", nil, func(c *checked) {
		c.hang()
		c.after(37, "failed")
	})
	withCheck(t, "one failure in a run that has passed", nil, func(c *checked) {
		c.answers(errRefused)
		if reason := c.after(26, "failed"); !strings.Contains(reason, "status 7: no entry") || strings.Contains(reason, "hunter22") {
			c.t.Error(reason)
		}
		c.restart()
		c.after(59, "starting")
		c.after(2, "overdue")
		c.after(3600, "overdue")
		c.answers(nil)
		c.after(6, "well")
		c.answers(errRefused)
		c.after(26, "failed")
	})
	withCheck(t, "a restart from outside that does not end well", nil, func(c *checked) {
		now := time.Now()
		c.set(func() { c.answer, c.restarted = errRefused, func() time.Time { return now } })
		c.after(59, "failing")
		c.after(2, "failed")
	})
	for name, fault := range map[string]func(*checked){"hangs": (*checked).hang, "refuses": func(c *checked) { c.answers(errRefused) }} {
		withCheck(t, "a service with a fail time "+name, nil, func(c *checked) {
			c.configure(with(types.HealthCheckFailTime, 2), false)
			c.after(5, "well")
			began := time.Now()
			fault(c)
			c.after(3, "failed")
			if since := c.r.facts.Check.Since.Sub(began); since < 0 || since > time.Second/2 {
				c.t.Errorf("the outage is said to begin after %v", since)
			}
		})
	}
	withCheck(t, "an outage begins with the first failed attempt", nil, func(c *checked) {
		began := time.Now()
		c.hang()
		c.after(17, "failing")
		if since := c.r.facts.Check.Since.Sub(began); since != 4*time.Second {
			c.t.Errorf("the outage is said to begin after %v", since)
		}
	})
}

func with(property string, seconds uint32) types.Properties {
	return types.Properties{types.HealthCheck: passwordCheck[types.HealthCheck], property: seconds}
}

func TestHealthCheckSpares(t *testing.T) {
	withCheck(t, "a check that has never passed", errRefused, func(c *checked) {
		c.after(58, "starting")
		c.after(2, "overdue")
		c.after(3600, "overdue")
		c.configure(nil, false)
		c.after(0, "well")
	})
	withCheck(t, "one attempt without an answer", nil, func(c *checked) {
		c.hang()
		c.after(6, "well")
		c.answers(nil)
		for range 20 {
			c.after(1, "well")
		}
	})
	withCheck(t, "short hangs", nil, func(c *checked) {
		for range 10 {
			c.hang()
			time.Sleep(15 * time.Second)
			c.answers(nil)
			c.after(15, "well")
		}
	})
	withCheck(t, "refusals for less than the fail time", nil, func(c *checked) {
		c.configure(with(types.HealthCheckFailTime, 2), false)
		for range 10 {
			c.after(5, "well")
			c.answers(errRefused)
			time.Sleep(1700 * time.Millisecond)
			c.answers(nil)
		}
	})
	withCheck(t, "a slow start", nil, func(c *checked) {
		c.configure(with(types.HealthCheckStartTime, 600), false)
		c.answers(errRefused)
		c.restart()
		c.after(599, "starting")
	})
	withCheck(t, "a long restart from outside", nil, func(c *checked) {
		c.set(func() { c.answer, c.restarted = errRefused, time.Now })
		c.after(170, "failing")
	})
	withCheck(t, "a wrong edit", nil, func(c *checked) {
		passed := c.r.facts.Check.Sum
		c.answers(errRefused)
		c.configure(types.Properties{types.HealthCheck: "/bin/other"}, false)
		c.after(3600, "overdue")
		if c.r.renew || c.r.facts.Pending != nil {
			c.t.Error("the change waits for a restart")
		}
		if c.r.facts.Check.Sum == passed {
			c.t.Error("the planner would trust the new check")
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
	withCheck(t, "a stored check with a pipe", nil, func(c *checked) {
		c.configure(types.Properties{types.HealthCheck: "/bin/echo down | /bin/grep -q up"}, false)
		c.restart()
		if text := c.after(3600, "cannot-check"); !strings.Contains(text, "/bin/sh -c") {
			c.t.Error(text)
		}
	})
}

// Readers of the registry see the checksum, so it must not let them test a guess of the password.
func TestCheckSumHidesPasswords(t *testing.T) {
	withCheck(t, "another password", nil, func(c *checked) {
		before := c.r.facts.Check.Sum
		c.configure(types.Properties{types.HealthCheck: "/bin/check --password=swordfish"}, false)
		if c.after(1, "well"); c.r.facts.Check.Sum != before {
			c.t.Error("the checksum depends on the password")
		}
	})
}

// No attempt is made while a resource is suspended or in maintenance, and the check goes on afterwards.
func TestHealthCheckPauses(t *testing.T) {
	pause := func(c *checked, meanwhile string, begin, end func()) {
		c.answers(errRefused)
		c.after(20, "failing")
		begin()
		c.set(func() { c.attempts = 0 })
		if c.after(600, meanwhile); c.attempts != 0 {
			c.t.Errorf("%d attempts", c.attempts)
		}
		end()
		c.after(19, "failing")
		c.after(2, "failed")
	}
	withCheck(t, "suspension", nil, func(c *checked) {
		pause(c, "failing", func() { c.must(c.r.suspendOnline(c.t.Context(), 1)) }, func() { c.must(c.r.resume(c.t.Context(), 2)) })
	})
	withCheck(t, "maintenance", nil, func(c *checked) {
		pause(c, "well", func() { c.configure(passwordCheck, true) }, func() { c.configure(passwordCheck, false) })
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
