package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// verbFlags holds the flags of a verb. Not every verb has all of them.
type verbFlags struct {
	wait, yes, dry, other, anyway bool
	forced                        bool
	limit                         time.Duration
	recovery                      time.Duration // no flag; see progress.Observer
	renewal                       time.Duration // no flag; see waiter
}

// noteDefaultLimit keeps the default time limit from running while guests migrate.
func (f *verbFlags) noteDefaultLimit(cmd *cobra.Command) {
	if !cmd.Flags().Changed("wait-timeout") {
		f.renewal = f.limit
	}
}

func (a *app) verbCommand(n noun, v verb) *cobra.Command {
	f := &verbFlags{}
	optional := strings.Contains(v.use, "[")
	cmd := &cobra.Command{
		Use:     v.use,
		Aliases: strings.Fields(v.alias),
		Short:   v.short,
		Args: func(cmd *cobra.Command, args []string) error {
			if optional && len(args) == 2 {
				return nil
			}
			return takes(append([]string{"NAME"}, v.args...)...)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			f.noteDefaultLimit(cmd)
			return a.doVerb(cmd, n, &v, f, args)
		},
		ValidArgsFunction: a.complete(append([]*client.Class{n.class}, v.classes...)...),
	}
	canWait := v.goal != 0 || v.observe != nil
	if canWait && !v.always {
		cmd.Flags().BoolVar(&f.wait, "wait", false, "wait until the operation has finished")
	}
	if canWait {
		cmd.Flags().DurationVar(&f.limit, "wait-timeout", 5*time.Minute, "maximum time to wait; implies --wait")
	}
	if v.ask != "" {
		cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for confirmation")
	}
	if v.other != nil {
		cmd.Flags().BoolVar(&f.other, v.other.flag, false, v.other.help)
	}
	if v.anyway != nil {
		cmd.Flags().BoolVar(&f.anyway, v.anyway.flag, false, v.anyway.help)
	}
	if v.forced != nil {
		cmd.Flags().BoolVar(&f.forced, v.forced.flag, false, v.forced.help)
	}
	if v.addFlags != nil {
		v.addFlags(cmd)
	}
	if !v.always || v.ask != "" {
		cmd.Flags().BoolVar(&f.dry, "dry-run", false, "print what would be done, without doing it")
	}
	return cmd
}

// action returns the action that the flags select, and whether the command waits for its outcome.
func (f *verbFlags) action(cmd *cobra.Command, v *verb) (do ops.Action, waits bool) {
	waits = f.wait || v.always || cmd.Flags().Changed("wait-timeout")
	switch {
	case f.other:
		return v.other.do, waits || v.other.waits && !cmd.Flags().Changed("wait")
	case f.anyway:
		return v.anyway.do, waits
	case f.forced:
		return v.forced.do, waits
	}
	return v.do, waits
}

func (a *app) doVerb(cmd *cobra.Command, n noun, v *verb, f *verbFlags, args []string) error {
	if f.other && f.anyway {
		return exit.Usagef("--%s and --%s exclude each other", v.other.flag, v.anyway.flag)
	}
	if f.forced && (f.other || f.anyway) {
		return exit.Usagef("--%s excludes --%s and --%s", v.forced.flag, v.other.flag, v.anyway.flag)
	}
	do, waits := f.action(cmd, v)
	patient := func(do ops.Action) ops.Action {
		if waits && v.goal != 0 {
			return whenIdle(do, f.limit)
		}
		return do
	}
	if proceed, err := a.previewVerb(cmd, n.class, v, patient(do), args); !proceed {
		return err
	}
	w := newWaiter(v, f.limit)
	w.Recovery, w.moves.Recovery = f.recovery, f.recovery
	w.renewal = f.renewal
	if waits {
		do = patient(w.notingGuests(do))
	}
	if waits && v.moves {
		do = w.notingMove(do)
	}
	if waits && v.follow != nil {
		do = w.notingGroups(do)
	}
	do = v.warningOfUnits(cmd, do)
	var tries ops.Removal
	err := a.run(cmd.Context(), func(c *client.Client) error {
		err := c.With(n.class, args[0], func(o *client.Object) error { return tries.Note(do(c, o, args[1:])) })
		if errors.Is(err, client.Pending) || v.removes && tries.Done(n.class, err) {
			return nil
		}
		if err == nil && v.movesVotes {
			warnOfVotes(cmd, ops.PendingVotes(c))
		}
		return err
	})
	if err == nil && v.note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl:", v.note)
	}
	if err != nil || !waits {
		return err
	}
	return a.wait(cmd.Context(), n.class, args[0], w)
}

// warningOfUnits makes an action first name the units that it stops unexpectedly, unless a question
// has shown its forecast.
func (v *verb) warningOfUnits(cmd *cobra.Command, do ops.Action) ops.Action {
	var once sync.Once
	return func(c *client.Client, o *client.Object, args []string) error {
		once.Do(func() {
			if v.ends && isSet(cmd, "yes") {
				printWarnings(cmd, ops.NeededUnitWarnings(c, o))
			}
			if v.starts {
				printWarnings(cmd, ops.CopyWarnings(c, o, func(c *client.Client) error {
					return c.With(o.Class, o.Name, func(copied *client.Object) error { return v.do(c, copied, args) })
				}))
			}
		})
		return do(c, o, args)
	}
}

// whenIdle makes an action wait while its group or resource is too busy to accept it.
func whenIdle(do ops.Action, limit time.Duration) ops.Action {
	return func(c *client.Client, o *client.Object, args []string) error {
		return o.WhenIdle(limit, func() error { return do(c, o, args) })
	}
}

// previewVerb is app.preview for a verb.
func (a *app) previewVerb(cmd *cobra.Command, class *client.Class, v *verb, do ops.Action, args []string) (proceed bool, err error) {
	change := func(c *client.Client, out io.Writer, dry bool) error {
		return c.With(class, args[0], func(o *client.Object) error {
			if dry {
				return v.describe(c, out, o, args)
			}
			return do(c, o, args[1:])
		})
	}
	if v.warns && isSet(cmd, "yes") && !isSet(cmd, "dry-run") {
		err = a.warnOfStops(cmd, change)
		return err == nil, err
	}
	var present presenter
	if v.present != nil {
		present = func(c *client.Client, f *forecast.Forecast) (result view, failed error) {
			failed = c.With(class, args[0], func(o *client.Object) error {
				result, failed = v.present(c, o, f)
				return failed
			})
			return result, failed
		}
	}
	question := ""
	if v.ask != "" {
		question = fmt.Sprintf("%s %s %q?", v.ask, class.Noun, args[0])
	}
	return a.preview(cmd, question, change, present)
}

// warnOfStops names the groups that a change is about to stop. A forecast that fails does not hold
// the change up, so the only error is that of connecting.
func (a *app) warnOfStops(cmd *cobra.Command, do changer) error {
	var f *forecast.Forecast
	err := a.run(cmd.Context(), func(c *client.Client) error {
		f, _ = ops.DryRun(c, func(c *client.Client) error { return do(c, io.Discard, false) })
		f = cmp.Or(f, forecast.New())
		return nil
	})
	if f == nil {
		return err
	}
	for _, line := range f.Stops() {
		fmt.Fprintln(cmd.ErrOrStderr(), "clusctl: warning:", printable.String(line))
	}
	return nil
}

// describe checks that the named objects exist, and prints what the verb would do.
func (v *verb) describe(c *client.Client, out io.Writer, o *client.Object, args []string) (err error) {
	if v.check != nil {
		err = v.check(o.Class, args[1:])
	}
	word, _, _ := strings.Cut(v.use, " ")
	line := fmt.Sprintf("would %s %s %q", word, o.Class.Noun, args[0])
	for i, arg := range args[1:] {
		if line += " " + strconv.Quote(arg); err == nil && i < len(v.classes) {
			err = c.With(v.classes[i], arg, mustExist)
		}
	}
	switch state := ""; {
	case err != nil:
	case o.Class == client.Types, o.Class == client.GroupSets: // they have no state; this checks that a type exists
		_, err = o.Properties()
	default:
		state, _, err = o.State()
		line += ", which is " + state
	}
	if err == nil {
		fmt.Fprintln(out, printable.String(line))
	}
	return err
}
