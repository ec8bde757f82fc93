package types

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"clusd/internal/host/atomicfile"
	"clusd/internal/host/docker"
)

// The containers that a unit starts through Compose, or by name through Docker, are its stack. The
// engine says whether they run, so the proof of a stop depends on no file of Compose.

// engineCommands returns what the unit's command lines ask of Docker or podman.
func (p unitProperties) engineCommands() *docker.Commands { return docker.NewUnit(p).Commands() }

// declaredInside reports whether the administrator asserts that the unit has no outside work.
func (u *unit) declaredInside() bool { return u.resource.Properties.Get(WorkOutside) == uint32(0) }

// stackFile has the stack of a unit from when clusd has seen its containers until their stop. It
// outlasts a reboot, and any change of the unit or of its Compose files.
func (p unitProperties) stackFile() string {
	return filepath.Join(bootRecordDir, property[string](p, "Id")+".stack")
}

// seenStack returns the content of stackFile, or nil.
func (p unitProperties) seenStack() *docker.Stack {
	var stack docker.Stack
	text, err := os.ReadFile(p.stackFile())
	if err != nil || json.Unmarshal(text, &stack) != nil {
		return nil
	}
	if stack.Engine != docker.Docker && stack.Engine != docker.Podman {
		return nil
	}
	return &stack
}

// keepStack writes stackFile. The boot record reports a directory that cannot be written. A stop
// then relies on the present files.
func (p unitProperties) keepStack(stack *docker.Stack) {
	text, err := json.Marshal(stack)
	if old, _ := os.ReadFile(p.stackFile()); err != nil || slices.Equal(old, text) {
		return
	}
	if atomicfile.MkdirAll(bootRecordDir, 0o700) == nil {
		_ = atomicfile.Write(p.stackFile(), text, 0o600)
	}
}

// forgetStack removes stackFile after a stop. It stays while Docker is off, because Docker may
// start the containers again when it returns.
func (p unitProperties) forgetStack() {
	if seen := p.seenStack(); seen == nil || !seen.Engine.Off() {
		_ = os.Remove(p.stackFile()) // most units have none
	}
}

// stackView is what an engine has said about a unit's stack.
type stackView struct {
	stack docker.Stack
	all   []docker.Container // those of the machine
	// seen means that clusd has seen the stack's containers. Only then does their lack prove a stop.
	seen bool
}

// viewStack asks the engine about the unit's containers. A failure of the engine is an error only
// if clusd has seen them, so that a standby with a broken Docker blocks nothing.
func (u *unit) viewStack(ctx context.Context, p unitProperties) (stackView, error) {
	var view stackView
	commands, seen := p.engineCommands(), p.seenStack()
	engine := commands.Engine
	if seen != nil {
		engine = seen.Engine
		view = stackView{stack: *seen, seen: true}
	}
	if engine == "" || seen == nil && u.declaredInside() {
		return view, nil
	}
	if seen == nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, engineTime)
		defer cancel()
	}
	all, err := engine.List(ctx)
	if err != nil && seen != nil {
		return view, fmt.Errorf("%s does not say whether the containers of %s run: %w", engine, u.name, err)
	}
	if len(all) == 0 { // no file is read
		return view, nil
	}
	view.all = all
	view.stack = commands.Stack()
	if seen != nil {
		view.stack = seen.With(&view.stack)
	}
	return view, nil
}

// containersRun reports whether a container of the unit runs, whoever has started it.
func (u *unit) containersRun(ctx context.Context, p unitProperties) (bool, error) {
	view, err := u.viewStack(ctx, p)
	return slices.ContainsFunc(view.stack.Select(view.all), func(c docker.Container) bool { return c.Running }), err
}

// stopContainers stops the containers of the unit that are left. proved says that none runs now.
// It is false without an error if clusd does not know the unit's containers.
func (u *unit) stopContainers(ctx context.Context, p unitProperties) (proved bool, err error) {
	view, err := u.viewStack(ctx, p)
	if err != nil || len(view.stack.Select(view.all)) == 0 {
		return err == nil && view.seen, err
	}
	proved = view.seen || view.stack.FoundIn(view.all)
	if proved { // for the next try, which may find them removed
		p.keepStack(&view.stack)
	}
	defer KeepOn(ctx, u.env, "stopping the containers of "+u.name, u.resource.pendingTimeout())()
	if err = view.stack.Stop(ctx, view.all); err != nil {
		return false, fmt.Errorf("stop the containers of %s: %w", u.name, err)
	}
	return proved, nil
}
