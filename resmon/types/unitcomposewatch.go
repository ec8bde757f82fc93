package types

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"clusd/internal/host/docker"
	"clusd/internal/host/unitgate"
)

const (
	// engineTime limits a question to the engine that a poll or a probe asks.
	engineTime = 10 * time.Second
	// settleTime is how long a fault of a stack must last. Compose needs a moment to replace a
	// container.
	settleTime = 4 * time.Second
	// provenTime is how long a container must have run for its crash to be a failure. One that ends
	// sooner may be a job, or may never have worked, and a restart of the stack would not cure it.
	provenTime = time.Minute
)

// containerWatch checks the stack of a running unit, which stays active when a container exits. It
// asks the engine at each thorough check, and in between only if a container's process has ended.
type containerWatch struct {
	mu       sync.Mutex     // guards all
	unit     unitProperties // nil unless the unit is up and has a stack
	ran      bool           // a container has been seen running
	pids     []int          // of the containers at the last look
	next     time.Time      // when to look even if all of those live, or zero
	badSince time.Time      // since when each look has found a fault, or zero
	failure  error
}

// note records and checks the stack of a unit. It ends the watch of one that is about to start.
func (w *containerWatch) note(ctx context.Context, u *unit, p unitProperties) {
	u.noteHandover(p)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.update(ctx, u, p)
}

func (w *containerWatch) update(ctx context.Context, u *unit, p unitProperties) {
	if w.unit == nil || w.unit.time("ActiveEnter") != p.time("ActiveEnter") || !p.up() {
		w.reset()
	}
	if !p.up() || len(p.stopCommands()) == 0 || u.declaredInside() {
		return
	}
	if p.engineCommands().Engine == "" {
		u.noteHiddenStack(ctx, p)
		return
	}
	w.unit = p
	w.look(ctx, u)
}

func (w *containerWatch) reset() {
	w.unit = nil
	w.ran = false
	w.pids = nil
	w.next = time.Time{}
	w.badSince = time.Time{}
	w.failure = nil
}

// check returns a unitFailure if the stack of the unit has failed.
func (w *containerWatch) check(ctx context.Context, u *unit) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	due := !w.next.IsZero() && time.Now().After(w.next)
	if w.unit != nil && (due || slices.ContainsFunc(w.pids, exited)) {
		w.refresh(ctx, u)
	}
	if w.failure != nil {
		return unitFailure{w.failure}
	}
	return nil
}

// refresh reads the unit first, because a restart by hand also ends the containers. After an error
// of systemd, the next poll retries.
func (w *containerWatch) refresh(ctx context.Context, u *unit) {
	conn, err := unitgate.Connect(ctx)
	if err != nil {
		return
	}
	defer conn.Close()
	if p, unknown := readUnit(ctx, conn, u.name); unknown == nil {
		w.update(ctx, u, p)
	}
}

// look asks the engine, and reports a fault that has lasted.
func (w *containerWatch) look(ctx context.Context, u *unit) {
	w.pids = nil
	w.next = time.Time{}
	trouble, failure := w.examine(ctx, u)
	if errors.Is(ctx.Err(), context.Canceled) {
		return
	}
	bad := trouble.Kind != "" || failure != nil
	if !bad {
		w.badSince = time.Time{}
	} else if w.badSince.IsZero() {
		w.badSince = time.Now()
	}
	if bad && time.Since(w.badSince) < settleTime {
		w.next = w.badSince.Add(settleTime)
		return
	}
	w.failure = failure
	SetTrouble(u.env, "containers of "+u.name, trouble)
}

// examine returns the present fault of the stack, if it has one.
func (w *containerWatch) examine(ctx context.Context, u *unit) (Trouble, error) {
	ctx, cancel := context.WithTimeout(ctx, engineTime)
	defer cancel()
	p := w.unit
	stack := p.engineCommands().Stack()
	if w.ran && stack.Engine.Off() {
		return Trouble{Kind: CannotServe, Text: "Docker is off, so no container of " + u.name + " runs", Advice: "start Docker on that node"}, nil
	}
	all, err := stack.Engine.List(ctx)
	if err != nil {
		return Trouble{
			Kind: CannotCheck, Text: fmt.Sprintf("%s does not say whether the containers of %s run", stack.Engine, u.name),
			Advice: fmt.Sprintf("repair %s on that node; until then the resource cannot be stopped or moved", stack.Engine),
		}, nil
	}
	stack.Started = stack.FoundIn(all)
	if seen := p.seenStack(); seen != nil {
		stack = seen.With(&stack)
	} else if !stack.Started {
		return w.notFound(u), nil
	}
	p.keepStack(&stack)
	own := slices.DeleteFunc(stack.Select(all), func(c docker.Container) bool { return c.OneOff })
	runs := false
	for _, c := range own {
		runs = runs || c.Running
		if c.Running && c.PID > 0 {
			w.pids = append(w.pids, c.PID)
		}
	}
	if runs {
		w.ran = true
		SetTrouble(u.env, "restart policy of "+u.name, policyTrouble(stack.Engine, own))
		SetTrouble(u.env, "volumes of "+u.name, volumeTrouble(own))
	}
	trouble, failure := judgeExits(own, p.wallTime("InactiveExit"), p.wallTime("ActiveEnter"))
	if failure == nil && w.ran && !runs {
		failure = fmt.Errorf("no container of %s runs", u.name)
	}
	return trouble, failure
}

// notFound returns the trouble of a unit whose containers clusd has not seen yet. Compose in the
// foreground creates them after the unit is up, so the looks go on at growing intervals.
func (w *containerWatch) notFound(u *unit) Trouble {
	age := time.Since(w.unit.wallTime("ActiveEnter"))
	if age < provenTime && !w.unit.is("SubState", "exited") {
		w.next = time.Now().Add(age)
		return Trouble{}
	}
	return unknownStack(u.name)
}

func (p unitProperties) wallTime(event string) time.Time {
	return time.UnixMicro(int64(property[uint64](p, event+"Timestamp")))
}

// judgeExits judges the containers that have ended with an error in a run of a unit. The run began
// to start at one time, and was up at the other.
func judgeExits(own []docker.Container, began, up time.Time) (trouble Trouble, failure error) {
	for _, c := range own {
		ofThisRun := c.Started.After(began) || c.Finished.After(up)
		if c.Running || c.Status == 0 || !ofThisRun {
			continue
		}
		text := fmt.Sprintf("the container %s has exited with status %d", c.Name, c.Status)
		if c.Finished.Sub(c.Started) >= provenTime {
			return Trouble{}, errors.New(text)
		}
		trouble = Trouble{
			Kind: InDanger, Text: text + " in its first minute",
			Advice: "read the container's log on that node, remove the cause, and restart the resource",
		}
	}
	return trouble, nil
}
