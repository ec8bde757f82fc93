//go:build system || long

package resmon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"

	"clusd/resmon/types"
)

// faulty is a resource type that misbehaves as its properties say. It is active while one of its
// programs runs. The properties "Online", "Offline", "Terminate", "LooksAlive", "IsAlive",
// "Active", "Open" and "Close" select what that entry point does:
//   - "": succeed
//   - "error", "exit", "panic", "leak", "flood": as named
//   - "lack": fail because the node lacks something
//   - "tell": publish the property Told
//   - "say": set another status and create the file "Note"
//   - "hang": never return
//   - "wait": return when cancelled
//   - "read": read the pipe "Pipe" to its end, and fail
//   - "note": write its timeout to the file "Note"
//   - "busy": fail 30 times, counted in the file "Note"
//
// "Quiet" turns LooksAlive polls off at Open. If "Once" names a file, the fault occurs only if that
// file is missing, and creates it. If "While" names a file, the fault occurs only while it exists.
type faulty struct{}

type faultyInstance struct {
	env types.Env
	r   types.Resource

	mu sync.Mutex
	on bool
}

func (faulty) Open(env types.Env, r types.Resource) (types.Instance, error) {
	f := &faultyInstance{env: env, r: r}
	if r.Properties.Number("Quiet") == 1 {
		env.PollLooksAlive(false)
	}
	return f, f.do(context.Background(), "Open")
}

func (f *faultyInstance) do(ctx context.Context, entry string) error {
	what := f.r.Properties.Text(entry)
	if what == "" {
		return nil
	}
	if once := f.r.Properties.Text("Once"); once != "" {
		file, err := os.OpenFile(once, os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return nil
		}
		file.Close()
	}
	if file := f.r.Properties.Text("While"); file != "" {
		if _, err := os.Stat(file); err != nil {
			return nil
		}
	}
	switch what {
	case "error":
		return errors.New("told to fail")
	case "note":
		end, _ := ctx.Deadline()
		return os.WriteFile(f.r.Properties.Text("Note"), []byte(time.Until(end).String()), 0o600)
	case "busy":
		file, err := os.OpenFile(f.r.Properties.Text("Note"), os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
		if err != nil {
			return err
		}
		defer file.Close()
		if s, err := file.Stat(); err == nil && s.Size() < 30 {
			_, err = file.WriteString(".")
			return errors.Join(errors.New("told to fail at first"), err)
		}
	case "read":
		_, err := os.ReadFile(f.r.Properties.Text("Pipe"))
		return errors.Join(err, errors.New("told to fail in the end"))
	case "lack":
		return &types.Failure{Retry: types.RetryElsewhere, Err: errors.New("told to lack something")}
	case "tell":
		f.env.Publish(types.Properties{"Told": entry})
	case "say":
		f.env.Status("said alone", 6)
		return os.WriteFile(f.r.Properties.Text("Note"), nil, 0o600)
	case "hang":
		select {}
	case "slow":
		for i := range 20 {
			f.env.Progress(fmt.Sprint(i))
			select {
			case <-ctx.Done():
				return context.Cause(ctx)
			case <-time.After(50 * time.Millisecond):
			}
		}
	case "complain":
		<-ctx.Done()
		return errors.New("told to be in use")
	case "wait":
		<-ctx.Done()
		return context.Cause(ctx)
	case "exit":
		os.Exit(7)
	case "panic":
		panic("told to")
	case "leak":
		var kept [][]byte
		for {
			b := make([]byte, 1<<20)
			for i := 0; i < len(b); i += 4096 {
				b[i] = 1
			}
			kept = append(kept, b)
			runtime.KeepAlive(kept)
		}
	case "flood":
		for end := time.Now().Add(300 * time.Millisecond); time.Now().Before(end); {
			fmt.Fprintln(os.Stderr, strings.Repeat("x", 4000))
		}
	}
	return nil
}

func (f *faultyInstance) Online(ctx context.Context) error {
	if f.r.Properties.Number("Process") == 1 {
		_, err := f.env.Scope().Start(types.Command{Path: os.Args[0], Args: []string{"test-app", "fork"}, Env: f.env.Environ()}, func(error) {})
		if err != nil {
			return err
		}
	}
	if in := f.env.Input(); in != nil {
		f.env.Publish(types.Properties{"Input": string(in)})
	}
	for _, thing := range strings.FieldsFunc(f.r.Properties.Text("Things"), func(r rune) bool { return r == ';' }) {
		if err := f.thing(thing); err != nil {
			return err
		}
	}
	if err := f.do(ctx, "Online"); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.on = true
	f.env.Status("as told", 5)
	return nil
}

// Reload applies a configuration with Reload=yes, rejects "no", and leaves any other to the next
// Online. With "wait" it blocks until cancelled and then still starts a program, late enough to
// escape a Terminate that did not wait for it.
func (f *faultyInstance) Reload(ctx context.Context, r types.Resource) (bool, error) {
	switch r.Properties.Text("Reload") {
	case "yes":
		f.env.Publish(types.Properties{"Value": r.Properties.Text("Value")})
		return true, nil
	case "no":
		return false, errors.New("told to refuse")
	case "wait":
		f.env.Publish(types.Properties{"Told": "Reload"})
		<-ctx.Done()
		<-time.After(200 * time.Millisecond)
		_, err := f.env.Scope().Start(types.Command{Path: os.Args[0], Args: []string{"test-app", "sleep"}, Env: f.env.Environ()}, func(error) {})
		return false, errors.Join(err, context.Cause(ctx))
	}
	return false, nil
}

func (f *faultyInstance) Offline(ctx context.Context) error {
	if err := f.do(ctx, "Offline"); err != nil {
		return err
	}
	return f.env.Scope().Kill(ctx)
}

func (f *faultyInstance) Terminate(ctx context.Context) error {
	if err := f.do(ctx, "Terminate"); err != nil {
		return err
	}
	return f.env.Scope().Kill(ctx)
}

func (f *faultyInstance) LooksAlive(ctx context.Context) error { return f.do(ctx, "LooksAlive") }
func (f *faultyInstance) IsAlive(ctx context.Context) error    { return f.do(ctx, "IsAlive") }

func (f *faultyInstance) Active(ctx context.Context) (bool, error) {
	if err := f.do(ctx, "Active"); err != nil {
		return false, err
	}
	empty, err := f.env.Scope().Empty()
	return !empty, err
}

func (f *faultyInstance) Close() error { return f.do(context.Background(), "Close") }

func (f *faultyInstance) Control(_ context.Context, code uint32, in []byte) ([]byte, uint32) {
	switch code {
	case 0x01000001:
		return in, 0
	case 0x01000002:
		select {}
	case 0x01000003:
		os.Exit(1)
	case 0x01000004:
		f.env.Failed("told to report a failure")
		f.env.Publish(types.Properties{"Told": "failure"})
	}
	return nil, 1
}

// talker is a type that answers type-level control codes.
type talker struct{ faulty }

func (talker) TypeControl(_ context.Context, code uint32, in []byte) ([]byte, uint32) {
	return append([]byte(fmt.Sprint(code)), in...), 0
}
