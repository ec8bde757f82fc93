package ocf

import (
	"context"
	"errors"
	"fmt"
	"time"

	"clusd/internal/host/savedscript"
	"clusd/resmon/types"
)

// This file chooses between the installed agent and the version that has started the resource.

// library holds the shell functions of the package resource-agents, which most other agents use
// too.
const library = "/usr/lib/ocf/lib/heartbeat"

// scriptSubject is the subject of the troubles with the agent's file.
const scriptSubject = "script"

// script returns the agent of the resource. i.turn is held.
func (i *instance) script() savedscript.Script {
	s := savedscript.New(savedscript.Dir, i.resource.Node, i.resource.ID, i.path)
	s.Library = library
	return s
}

// checkSyntax refuses the start of an agent that a syntax error keeps from answering a probe. Its
// stop and its probe would fail too, so nothing could prove it stopped after the start. i.turn is
// held.
func (i *instance) checkSyntax(ctx context.Context) error {
	if !i.script().HasSyntaxError(ctx) {
		return nil
	}
	out, err := i.run(ctx, "monitor", 0, 0, i.limit("monitor", 0))
	if err == nil && out.code == badArguments { // also the shell's status for a syntax error
		err = fmt.Errorf("%w: the agent has a syntax error: %s", types.ErrNotBegun, out.reason)
		return &types.Failure{Retry: types.RetryElsewhere, Err: err}
	}
	return nil
}

// exitError carries an unwanted outcome through the package savedscript.
type exitError struct{ outcome }

func (e exitError) Error() string { return e.problem().Error() }

// isRunning reports whether an exit code of monitor says that the agent has found the resource.
func isRunning(code int) bool { return code == success || code == degraded || isPromoted(code) }

// run runs an action. An error means that there was no exit code. i.turn is held.
func (i *instance) run(ctx context.Context, action string, depth int, interval, limit time.Duration) (outcome, error) {
	script := i.script()
	var last outcome
	act := func(action string, wanted func(code int) bool) savedscript.Action {
		return func(ctx context.Context, v savedscript.Version) (err error) {
			last, err = i.runVersion(ctx, v, action, depth, interval, limit)
			if err == nil && !wanted(last.code) {
				return exitError{last}
			}
			return err
		}
	}
	var err error
	switch action {
	case "monitor":
		var change string
		change, err = script.Check(ctx, act("monitor", isRunning))
		if change != "" {
			types.SetTrouble(i.env, scriptSubject, types.Trouble{Kind: types.InDanger, Text: script.ChangeText(change), Advice: script.ChangeAdvice()})
		} else if err == nil {
			types.SetTrouble(i.env, scriptSubject, types.Trouble{})
		}
	case "stop":
		err = script.Stop(ctx, act("monitor", isRunning), act("stop", func(code int) bool { return code == success }))
	default:
		return i.runVersion(ctx, script.Present(), action, depth, interval, limit)
	}
	if exit, ok := errors.AsType[exitError](err); ok {
		return exit.outcome, nil
	}
	return last, err
}
