// Package crm implements the Pacemaker commands that OCF agents call, such as crm_attribute and
// crm_mon. They run in the resource host, for one action of an agent. Package crmclient is the
// program that the agent starts.
//
// Output and exit codes follow Pacemaker 2.1.5, because agents parse them. An option that is not
// implemented fails, and appears in the resource's output.
package crm

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	Resource string // its ID
	Node     string // the name of this node, in lower case
	Clone    types.Clone
	Cluster  types.Cluster
	Log      func(line string) // adds to the resource's output, which the agent cannot redirect
}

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

func usage(format string, args ...any) error { return failure{exitUsage, fmt.Sprintf(format, args...)} }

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
	if code != exitNotFound && code != exitConfig { // agents often ask for attributes that are not set
		c.Log(fmt.Sprintf("clusd: the command %q failed: %v", strings.Join(line, " "), err))
	}
	return Result{Code: code, Stderr: fmt.Sprintf("%s: %v\n", name, err)}
}

func (c *command) run(ctx context.Context, name string) error {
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
	return usage("unknown command")
}

func exitCode(err error) int {
	var f failure
	switch {
	case errors.As(err, &f):
		return f.code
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
	if err := c.flags.Parse(c.args); err != nil {
		return usage("clusd does not support this command line: %v", err)
	}
	if c.flags.NArg() > maxArgs {
		return usage("clusd does not support the argument %q", c.flags.Arg(maxArgs))
	}
	return nil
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

func (c *command) state(ctx context.Context) (*types.ClusterState, error) {
	return c.Cluster.State(ctx, c.Resource)
}

func (c *command) pacemakerd() error {
	version, features := c.flags.BoolP("version", "$", false, ""), c.flags.BoolP("features", "F", false, "")
	if err := c.parse(0); err != nil {
		return err
	}
	switch {
	case *version:
		c.printf("Pacemaker %s\nEmulated by clusd\n", Version)
	case *features:
		c.printf("Pacemaker %s (Build: clusd)\n Supporting v%s:\n", Version, FeatureSet)
	default:
		return usage("clusd supports only --version and --features")
	}
	return nil
}
