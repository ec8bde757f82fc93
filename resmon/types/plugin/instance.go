package plugin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"clusd/resmon/pb"
	"clusd/resmon/types"
)

// code implements a type by running its executable.
type code struct {
	file        string
	info        types.Info
	typeControl bool
	defaults    types.Properties // declared by the plugin
}

func (c *code) Open(env types.Env, r types.Resource) (types.Instance, error) {
	r.Properties = c.complete(r.Properties)
	return &instance{code: c, env: env, resource: r}, nil
}

// complete adds the defaults of properties that are not set.
func (c *code) complete(p types.Properties) types.Properties {
	all := types.Properties{}
	maps.Copy(all, p)
	for name, v := range c.defaults {
		if p.Get(name) == nil {
			all[name] = v
		}
	}
	return all
}

// leftToDefault is ERROR_INVALID_FUNCTION.
const leftToDefault = 1

// TypeControl handles the upgrade control code itself. It passes other codes to a plugin process
// that has no resource.
func (c *code) TypeControl(ctx context.Context, control uint32, in []byte) ([]byte, uint32) {
	switch {
	case control == upgradeDLL:
		file, _ := types.WideText(in) // upgrade rejects an empty path
		return nil, c.upgrade(ctx, file)
	case !c.typeControl:
		return nil, leftToDefault
	}
	var cmd *exec.Cmd
	p, err := startProgram(ctx, c.file, []string{"PATH=" + os.Getenv("PATH")}, func(what types.Command, exited func(error)) error {
		cmd = exec.Command(what.Path, what.Args...)
		cmd.Env, cmd.Dir = what.Env, what.Dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
		if err := cmd.Start(); err != nil {
			return err
		}
		go func() { exited(cmd.Wait()) }()
		return nil
	})
	if cmd != nil && cmd.Process != nil {
		defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }() // it may have ended
	}
	if err != nil {
		return nil, leftToDefault
	}
	defer p.conn.Close() //nolint:errcheck // the process is killed
	return p.control(ctx, &pb.ControlRequest{Type: c.info.Name, Code: control, In: in})
}

func (p *program) control(ctx context.Context, in *pb.ControlRequest) ([]byte, uint32) {
	a, err := p.client.Control(ctx, in)
	if err != nil {
		const errorGenFailure = 31
		return nil, errorGenFailure
	}
	return a.GetOut(), a.GetCode()
}

// instance is one resource. Its plugin process runs while the resource is online or a call needs
// it.
type instance struct {
	*code
	env      types.Env
	resource types.Resource

	starts sync.Mutex // held while starting a process or killing an idle one

	judged    atomic.Value // the version of the file that reportChange has last seen in this run
	confirmed atomic.Bool  // confirmStop has the answer for the next Active: it does not run

	mu      sync.Mutex // guards what follows
	program *program   // the latest process; nil before the first start and after kill
	users   int        // calls in progress
	online  bool
	quiet   *time.Timer // timer of the latest Terminate, or nil; see whileProgressing
}

var errNoAnswer = errors.New("the type's program did not answer in time")

// use calls f with a running plugin process, starting one if needed. The context of f ends before
// the caller's deadline, because at that deadline the host is killed with all its resources.
func (i *instance) use(ctx context.Context, f func(context.Context, *program) error) error {
	ctx, cancel := types.Sooner(ctx, errNoAnswer)
	defer cancel()
	i.mu.Lock()
	i.users++
	i.mu.Unlock()
	defer i.release()
	p, err := i.running(ctx)
	if err != nil {
		return err
	}
	return f(ctx, p)
}

func (i *instance) latest() *program {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.program
}

func (i *instance) running(ctx context.Context) (*program, error) {
	i.starts.Lock()
	defer i.starts.Unlock()
	if p := i.latest(); p.runs() {
		return p, nil
	}
	pending := i.resource.PendingTimeout
	if pending <= 0 {
		pending = types.DefaultPendingTimeout
	}
	ctx, cancel := context.WithTimeoutCause(ctx, min(serveTimeout, pending/2), errSlowStart)
	defer cancel()
	p, err := startProgram(ctx, i.file, i.env.Environ(), func(c types.Command, exited func(error)) error {
		record, keep := c.Output, types.KeepOutput(i.env, "plugin")
		c.Output, c.NoWait = func(line string) { record(line); keep(line) }, true
		_, err := i.env.Scope().Start(c, exited)
		return err
	})
	if err != nil {
		return nil, err
	}
	r, err := p.client.Open(ctx, &pb.TypeOpen{Resource: pb.FromResource(i.resource)})
	if err == nil && r.GetError() != "" {
		return nil, errors.Join(unfit(errors.New(r.GetError())), p.conn.Close())
	}
	if err != nil {
		return nil, errors.Join(p.fault(ctx, err), p.conn.Close())
	}
	stream, err := p.client.Events(context.Background(), &pb.TypeWatch{}) // until the process ends
	if err != nil {
		return nil, errors.Join(p.fault(ctx, err), p.conn.Close())
	}
	i.mu.Lock()
	i.program = p
	i.mu.Unlock()
	go p.events(stream, listener{i.env, i})
	go i.await(p)
	return p, nil
}

// await waits for the process to exit, which fails the resource if it is online.
func (i *instance) await(p *program) {
	<-p.ended
	i.mu.Lock()
	failed := i.program == p && i.online
	i.mu.Unlock()
	_ = p.conn.Close() // the peer is gone
	if failed {
		i.env.Failed(p.ending().Error())
	}
}

// release kills the plugin process if it is idle.
func (i *instance) release() {
	i.mu.Lock()
	i.users--
	i.mu.Unlock()
	if !i.idle() {
		return
	}
	i.starts.Lock() // a newly started process must not be killed with this one
	defer i.starts.Unlock()
	if i.idle() {
		// The scope of an offline resource holds only the plugin process and its leftovers.
		ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
		defer cancel()
		_ = i.kill(ctx) // the proof of the stop checks again
	}
}

func (i *instance) idle() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.users == 0 && !i.online
}

// kill kills all processes in the scope. The next call starts a new plugin process, even if the
// exit of the old one has not been seen yet.
func (i *instance) kill(ctx context.Context) error {
	i.mu.Lock()
	i.program = nil
	i.mu.Unlock()
	return i.env.Scope().Kill(ctx)
}

func (i *instance) set(online bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.online = online
}

func (i *instance) call(ctx context.Context, entry pb.TypeCall_Entry) (active bool, err error) {
	err = i.use(ctx, func(ctx context.Context, p *program) error {
		r, fault := p.call(ctx, entry, i.env.Input())
		active = r.GetActive()
		if fault == nil && entry == pb.TypeCall_TERMINATE {
			i.confirmStop(ctx, p)
		}
		return fault
	})
	return active, err
}

func (i *instance) Online(ctx context.Context) error {
	begun := false
	err := i.use(ctx, func(ctx context.Context, p *program) error {
		begun = true
		i.confirmed.Store(false)
		i.judged.Store(p.version)
		_, err := p.call(ctx, pb.TypeCall_ONLINE, i.env.Input())
		if err == nil {
			i.set(true)
		}
		return err
	})
	if !begun {
		return fmt.Errorf("%w: %w", types.ErrNotBegun, err)
	}
	return err
}

func (i *instance) Offline(ctx context.Context) error {
	err := i.use(ctx, func(ctx context.Context, p *program) error {
		_, err := p.call(ctx, pb.TypeCall_OFFLINE, i.env.Input())
		if err == nil {
			i.set(false)
			i.confirmStop(ctx, p)
		}
		return err
	})
	if err != nil {
		return err
	}
	return i.kill(ctx)
}

// silence is how long Terminate may go without reporting progress before the plugin counts as hung.
// It is shorter than the time after which the node is fenced.
var silence = 20 * time.Second

// Terminate uses the running plugin process, which needs no start-up time. If that process hangs, a
// new one takes over.
func (i *instance) Terminate(ctx context.Context) error {
	i.set(false)
	var err error
	if !i.info.Contained {
		progressing, end := i.whileProgressing(ctx)
		_, err = i.call(progressing, pb.TypeCall_TERMINATE)
		hangs := progressing.Err() != nil && ctx.Err() == nil
		end()
		if hangs {
			i.env.Progress("the type's program hangs; stopping the resource with a new process")
			if err = i.kill(ctx); err == nil {
				_, err = i.call(ctx, pb.TypeCall_TERMINATE)
			}
		}
	}
	return errors.Join(err, i.kill(ctx))
}

// whileProgressing returns a context that ends once the plugin has reported no progress for the
// duration of silence.
func (i *instance) whileProgressing(ctx context.Context) (progressing context.Context, end func()) {
	progressing, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(silence, cancel)
	i.mu.Lock()
	i.quiet = timer
	i.mu.Unlock()
	return progressing, func() { timer.Stop(); cancel() }
}

// listener passes on a plugin's events, and resets the silence timer on progress.
type listener struct {
	types.Env
	of *instance
}

func (l listener) Progress(text string) {
	l.of.mu.Lock()
	if l.of.quiet != nil {
		l.of.quiet.Reset(silence)
	}
	l.of.mu.Unlock()
	l.Env.Progress(text)
}

func (i *instance) LooksAlive(ctx context.Context) error {
	return i.poll(ctx, pb.TypeCall_LOOKS_ALIVE)
}

func (i *instance) IsAlive(ctx context.Context) error { return i.poll(ctx, pb.TypeCall_IS_ALIVE) }

// poll calls the process that brought the resource online. It never starts a new one.
func (i *instance) poll(ctx context.Context, entry pb.TypeCall_Entry) error {
	p := i.latest()
	if p == nil {
		return errors.New("the type's program does not run")
	}
	if _, err := p.call(ctx, entry, nil); err != nil {
		return err
	}
	i.reportChange(ctx, p)
	return nil
}

func (i *instance) Active(ctx context.Context) (bool, error) {
	i.mu.Lock()
	online := i.online
	i.mu.Unlock()
	if online || i.info.Contained || i.confirmed.Swap(false) {
		empty, err := i.env.Scope().Empty()
		return !empty, err
	}
	return i.call(ctx, pb.TypeCall_ACTIVE)
}

// Close does nothing unless the plugin process is running.
func (i *instance) Close() error {
	if !i.latest().runs() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	_, err := i.call(ctx, pb.TypeCall_CLOSE)
	return err
}

// Control passes a control code to the plugin.
func (i *instance) Control(ctx context.Context, control uint32, in []byte) (out []byte, status uint32) {
	status = leftToDefault
	err := i.use(ctx, func(ctx context.Context, p *program) error {
		out, status = p.control(ctx, &pb.ControlRequest{Id: i.resource.ID, Type: i.info.Name, Code: control, In: in})
		return nil
	})
	if err != nil {
		return nil, leftToDefault
	}
	return out, status
}
