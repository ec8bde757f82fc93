package types

import (
	"context"
	"errors"
	"time"

	"clusd/internal/host/grace"
	"clusd/internal/host/savedscript"
)

// executable is a Generic Script or an init script, together with the version of it that has
// started the resource.
type executable struct {
	savedscript.Script
	workload workload
	environ  func() []string
	unknown  int    // the exit status for a verb that is not implemented, or -1
	aliveIf  string // the verb that succeeds while the resource runs
	// forcedStop has the verbs that Terminate tries until one succeeds.
	forcedStop []string
}

func newSavedScript(r Resource, path string) savedscript.Script {
	return savedscript.New(savedscript.Dir, r.Node, r.ID, path)
}

func (x executable) action(verb string) savedscript.Action {
	return func(ctx context.Context, v savedscript.Version) error {
		return runVerb(ctx, x.workload.env, v, verb, x.environ(), x.unknown)
	}
}

// run runs the present version.
func (x executable) run(ctx context.Context, verb string) error {
	return x.action(verb)(ctx, x.Present())
}

// stop runs a verb that stops the resource.
func (x executable) stop(ctx context.Context, verb string) error {
	return x.Stop(ctx, x.action(x.aliveIf), x.action(verb))
}

// offline runs the verb of an orderly stop, and then ends the processes that it has not waited for.
func (x executable) offline(ctx context.Context, verb string) error {
	scope := x.workload.env.Scope()
	askToExit := grace.BeforeStopCommand(scope)
	switch err := x.stop(ctx, verb); {
	case errors.Is(err, errUnknownVerb) && !x.workload.outside():
		askToExit = func(ctx context.Context) error { return grace.AskToExit(ctx, scope) }
	case err != nil:
		return err
	}
	if err := askToExit(ctx); err != nil && ctx.Err() == nil {
		return err
	}
	if err := awaitEmpty(ctx, scope, nil); err != nil {
		return err
	}
	wasOutside := x.workload.outside()
	x.Stopped()
	if err := x.workload.forget(); err != nil || !wasOutside {
		return err
	}
	return x.repeatStop(ctx)
}

// repeatTime limits a repeated stop, because it delays the start on the next node.
const repeatTime = 2 * time.Second

// repeatStop tries whether the stop succeeds when nothing runs, as it must after a crash of outside
// work. It follows a successful stop, and is skipped for a version of the script that has passed.
func (x executable) repeatStop(ctx context.Context) error {
	if known := x.Repetition(); known == savedscript.Succeeded || known == savedscript.Slow || x.Change() != "" {
		return nil
	}
	brief, cancel := context.WithTimeout(ctx, grace.Period(ctx, repeatTime))
	defer cancel()
	result := savedscript.Failed
	for _, verb := range x.forcedStop {
		err := x.run(brief, verb)
		if err == nil {
			result = savedscript.Succeeded
			break
		}
		if wasKilled(err) {
			result = savedscript.Slow
			break
		}
	}
	if ctx.Err() == nil {
		x.SetRepetition(result)
	}
	return x.workload.env.Scope().Kill(ctx)
}

// poll runs a verb that checks the resource. A script that an edit or a deployment has broken is a
// finding and no failure, unless the resource is known to have failed.
func (x executable) poll(ctx context.Context, verb string) error {
	var unknown error
	change, err := x.Check(ctx, func(ctx context.Context, v savedscript.Version) error {
		if v.Saved { // no other verb shows that it finds the resource
			return x.action(x.aliveIf)(ctx, v)
		}
		result := x.action(verb)(ctx, v)
		if verb != x.aliveIf && errors.Is(result, errUnknownVerb) {
			unknown = result
			return nil
		}
		return result
	})
	var trouble Trouble
	switch {
	case change != "":
		trouble = x.changeTrouble(change)
	case savedscript.CannotRun(err) && x.workload.mayRun():
		trouble = Trouble{Kind: CannotCheck, Text: "cannot run " + err.Error(), Advice: savedscript.RestoreAdvice}
		err = nil
	case verb != x.aliveIf && x.Change() != "": // the thorough check may still fail
		return errors.Join(err, unknown)
	}
	SetTrouble(x.workload.env, "script", trouble)
	return errors.Join(err, unknown)
}

// probe runs the check of Active, and records a workload that it finds.
func (x executable) probe(ctx context.Context) error {
	if !exists(x.Path) && x.Change() == "" { // as on each standby, if the script is on the group's disk
		return errNoScript
	}
	return x.workload.check(func() error {
		change, err := x.Check(ctx, x.action(x.aliveIf))
		if change != "" {
			SetTrouble(x.workload.env, "script", x.changeTrouble(change))
		}
		return err
	})
}

var errNoScript = errors.New("the script is missing")

// isUnusable reports whether an error of probe says that no version of the script can be run.
func (executable) isUnusable(err error) bool {
	return errors.Is(err, errNoScript) || savedscript.CannotRun(err)
}

func (x executable) changeTrouble(change string) Trouble {
	return Trouble{Kind: InDanger, Text: x.ChangeText(change), Advice: x.ChangeAdvice()}
}

// stopped is workload.stopped for a script.
func (x executable) stopped(verbs string, result error) error {
	err := x.workload.stopped(verbs, result)
	if err == nil {
		x.Stopped()
	}
	return err
}

// absent is the result of Active for a script that does not find its resource.
func (x executable) absent() (bool, error) {
	if !x.workload.mayRun() {
		x.Discard()
	}
	return false, nil
}
