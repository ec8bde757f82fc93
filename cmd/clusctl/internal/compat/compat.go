// Package compat implements the command line of Windows' cluster.exe: its grammar, its output
// columns, and Win32 codes as exit codes.
//
//	cluster [[/cluster:]NAME] [CLASS [OBJECT]] [/OPTION[:VALUE] [PROPERTY=VALUE...]]...
//
// A command line has three stages. parse checks its syntax without a connection. call.check looks
// up the objects and properties that it names. Only then do its options run, in order.
package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"

	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

// Env provides the parts of clusctl that this package needs.
type Env struct {
	// SetHost selects the cluster that the command line names.
	SetHost func(host string)
	// Connect connects to the cluster and calls fn. It calls fn again at another node if the
	// connection is lost.
	Connect func(ctx context.Context, fn func(c *client.Client) error) error
	// ShowLogs prints the logs of nodes, or writes them to files in dir.
	ShowLogs func(ctx context.Context, out, errs io.Writer, span time.Duration, dir string, nodes []string) error
}

// Matches reports whether a command line, including the program name, uses the syntax of
// cluster.exe: the program is named cluster, or the first argument is an /option.
func Matches(args []string) bool {
	name := strings.TrimSuffix(strings.ToLower(filepath.Base(args[0])), ".exe")
	return name == "cluster" || len(args) > 1 && strings.HasPrefix(args[1], "/")
}

// call is a command line that is being run.
type call struct {
	*command
	*step     // the one that is running
	env       Env
	c         *client.Client
	out, errs io.Writer
	context   context.Context
	checked   bool
	done      int // number of finished steps, which a reconnect must not repeat
	progress      // of the running step
}

// progress is what a step remembers across reconnects.
type progress struct {
	tries  ops.Removal
	action ops.Action
	items  int    // finished parts, such as the keys of /addcheckpoints
	origin string // node that owned the group before a move
}

// Run executes a command line, without the program name, and returns its exit code.
func Run(ctx context.Context, env Env, args []string, out, errs io.Writer) int {
	x := &call{env: env, out: out, errs: errs, context: ctx}
	err := x.run(args)
	code := report(err, errs)
	if err != nil && x.done > 0 && x.done < len(x.steps) {
		fmt.Fprintf(errs, "The error is from /%s. The options before it were carried out.\n", x.option.name())
	}
	return code
}

func (x *call) run(args []string) (err error) {
	if x.command, err = parse(args); err != nil {
		return err
	}
	if x.help {
		fmt.Fprintln(x.out, x.noun.usage())
		return nil
	}
	if x.host != "" {
		x.env.SetHost(x.host)
	}
	return x.env.Connect(x.context, func(c *client.Client) error {
		x.c = c
		if !x.checked {
			if err := x.check(); err != nil {
				return err
			}
			x.checked = true
		}
		return x.runSteps()
	})
}

// runSteps runs the remaining steps, and stops at the first error.
func (x *call) runSteps() error {
	for ; x.done < len(x.steps); x.done, x.progress = x.done+1, (progress{}) {
		x.step = x.steps[x.done]
		do := x.option.query
		if x.changes() {
			do = x.option.change
		}
		if err := do(x); err != nil {
			return err
		}
	}
	return nil
}

// named opens the command's object and calls do. A request that is pending, or stored for later,
// counts as success.
func (x *call) named(do func(o *client.Object) error) error {
	err := ops.OnObject(x.c, x.noun.class, []string{x.object}, func(o *client.Object, _ []string) error { return do(o) })
	switch {
	case errors.Is(err, client.Pending):
		return nil
	case errors.Is(err, client.Later):
		fmt.Fprintf(x.out, "\nSystem warning %d (0x%08[1]x).\n%s\n", uint32(client.Later), client.Later)
		return nil
	}
	return err
}
