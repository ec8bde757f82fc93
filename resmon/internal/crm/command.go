// Package crm implements the Pacemaker commands that OCF agents call, such as crm_attribute and
// crm_mon. They run in the resource host, for one action of an agent. Package crmclient is the
// program that the agent starts.
//
// Output and exit codes follow Pacemaker 2.1.5, because agents parse them. Agents take a failed
// command for an empty answer, so a command that is not implemented ends the action.
package crm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"clusd/internal/host/crmclient"
	"clusd/resmon/types"
)

// The versions that agents see. They select the syntax of commands by them.
const (
	Version    = "2.1.5"
	FeatureSet = "3.16.2"
)

// Pacemaker's exit codes.
const (
	exitError    = 1
	exitUsage    = 64
	exitConfig   = 78
	exitNotFound = 105
)

// Caller is the resource whose agent runs a command.
type Caller struct {
	Resource string      // its ID
	Node     string      // the name of this node, in lower case
	Clone    types.Clone // zero for an ordinary resource
	// Unpromoted means that the instance is known not to be promoted. The cluster learns that later.
	Unpromoted bool
	Cluster    types.Cluster
	Log        func(line string) // adds to the resource's output, which the agent cannot redirect
	// Abort ends the action, and returns when it has ended. If it is nil, a command that is not
	// implemented only fails.
	Abort func(cause error)
}

// name returns the name of the resource as its agent knows it.
func (c Caller) name() string { return cmp.Or(c.Clone.Name, c.Resource) }

// Result is the outcome of a command.
type Result struct {
	Code           int
	Stdout, Stderr string
}

// failure is an error with an exit code.
type failure struct {
	code int
	text string
}

func (f failure) Error() string { return f.text }

// usage returns the error for a command line that Pacemaker rejects too.
func usage(format string, args ...any) error { return failure{exitUsage, fmt.Sprintf(format, args...)} }

// ErrUnsupported is in the cause of an action that was ended because of one of its commands.
var ErrUnsupported = errors.New("clusd cannot answer it")

// unsupported returns the error for a command line that Pacemaker might answer.
func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrUnsupported, fmt.Sprintf(format, args...))
}

// command is one run of a command.
type command struct {
	Caller
	flags *pflag.FlagSet
	args  []string
	out   strings.Builder
}

// Run runs a command line, which starts with the name of the command.
func Run(ctx context.Context, caller Caller, line []string) Result {
	name := line[0]
	c := &command{Caller: caller, flags: pflag.NewFlagSet(name, pflag.ContinueOnError), args: line[1:]}
	c.flags.SetOutput(io.Discard)
	c.flags.Usage = func() {}
	c.flags.CountP("verbose", "V", "")
	err := c.run(ctx, name)
	if err == nil {
		return Result{Stdout: c.out.String()}
	}
	code := exitCode(err)
	if errors.Is(err, ErrUnsupported) && c.Abort != nil {
		c.Abort(fmt.Errorf("the agent was ended at the command %.200q, because %w", strings.Join(line, " "), err))
	} else if code != exitNotFound && code != exitConfig { // agents often ask for attributes that are not set
		c.Log(fmt.Sprintf("clusd: the command %q failed: %v", strings.Join(line, " "), err))
	}
	return Result{Code: code, Stderr: fmt.Sprintf("%s: %v\n", name, err)}
}

func (c *command) run(ctx context.Context, name string) error {
	if len(c.args) == 1 && (c.args[0] == "--version" || c.args[0] == "-$") {
		c.printf("Pacemaker %s\nEmulated by clusd\n", Version)
		return nil
	}
	switch name {
	case "attrd_updater":
		return c.attrdUpdater(ctx)
	case "cibadmin":
		return c.cibadmin(ctx)
	case "crm_attribute":
		return c.crmAttribute(ctx)
	case "crm_master":
		return c.crmMaster(ctx)
	case "crm_mon":
		return c.crmMon(ctx)
	case "crm_node":
		return c.crmNode(ctx)
	case "crm_resource":
		return c.crmResource(ctx)
	case "pacemakerd":
		return c.pacemakerd()
	}
	return unsupported("it has no such command")
}

func exitCode(err error) int {
	var f failure
	switch {
	case errors.As(err, &f):
		return f.code
	case errors.Is(err, ErrUnsupported):
		return exitUsage
	case isAnswer(err):
		return exitNotFound
	case errors.Is(err, errUnavailable):
		return crmclient.NotConnected
	}
	return exitError
}

// isAnswer reports whether an error is the cluster's answer that something does not exist.
func isAnswer(err error) bool {
	return errors.Is(err, types.ErrNoAttribute) || errors.Is(err, types.ErrNoNode) || errors.Is(err, types.ErrNoClone)
}

// parse parses the options, and allows up to maxArgs other arguments.
func (c *command) parse(maxArgs int) error {
	err := c.flags.Parse(c.args)
	switch {
	case errors.As(err, new(*pflag.ValueRequiredError)): // an empty variable of the agent
		return usage("%v", err)
	case err != nil:
		return unsupported("%v", err)
	case c.flags.NArg() > maxArgs:
		return c.strayArgument(c.flags.Arg(maxArgs))
	}
	return nil
}

// strayArgument returns the error for an argument that belongs to no option. Agents produce one when
// they do not quote a value. The failure of such a write is no answer, so the action continues.
func (c *command) strayArgument(text string) error {
	if c.given("update", "attr-value", "update-value", "update-both") {
		return usage("unexpected argument %q", text)
	}
	return unsupported("unexpected argument %q", text)
}

// given reports whether one of the options is on the command line.
func (c *command) given(names ...string) bool {
	for _, name := range names {
		if c.flags.Changed(name) {
			return true
		}
	}
	return false
}

func (c *command) printf(format string, args ...any) { fmt.Fprintf(&c.out, format, args...) }

// state returns the state of the cluster, with what the caller knows better about its own instance.
func (c *command) state(ctx context.Context) (*types.ClusterState, error) {
	state, err := c.Cluster.State(ctx, c.Resource)
	if err != nil || !c.Unpromoted {
		return state, err
	}
	if own := findClone(state, c.Clone.Name); own != nil {
		if at := slices.IndexFunc(own.Instances, func(i types.InstanceState) bool { return i.Node == c.Node }); at >= 0 {
			own.Instances[at].Promoted = false
		}
	}
	return state, nil
}

func (c *command) pacemakerd() error {
	features := c.flags.BoolP("features", "F", false, "")
	if err := c.parse(0); err != nil {
		return err
	}
	if !*features {
		return unsupported("it supports only --version and --features")
	}
	c.printf("Pacemaker %s (Build: clusd)\n Supporting v%s:\n", Version, FeatureSet)
	return nil
}
