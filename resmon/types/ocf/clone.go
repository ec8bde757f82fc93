package ocf

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/resmon/internal/crm"
	"clusd/resmon/types"
)

// cloneEnv is what a resource host offers to the instances and roles of clones.
type cloneEnv interface {
	types.Env
	Commands(dir string) (*crm.Server, error)
	InstanceScope(id string) (_ types.Scope, suspended func() bool, _ error)
	FailInstance(id, reason string)
}

var errNoClones = errors.New("this resource host cannot run clones")

// node returns the name of this node as the agent sees it.
func (i *instance) node() string {
	if i.resource.Clone != nil {
		return strings.ToLower(i.resource.Node)
	}
	return i.resource.Node
}

// name returns the name of the resource as the agent sees it. Agents build the names of attributes
// from it, so it is the same for all instances of a clone.
func (i *instance) name() string {
	if i.resource.Clone != nil {
		return i.resource.Clone.Name
	}
	return i.resource.ID
}

// start starts an action. The action of a clone can run Pacemaker's commands until end is called.
// i.turn is held.
func (i *instance) start(c types.Command, limit time.Duration, abort context.CancelCauseFunc, exited func(error)) (p types.Process, end func(), err error) {
	if i.resource.Clone == nil {
		p, err = i.env.Scope().Start(c, exited)
		return p, func() {}, err
	}
	commands, err := i.commands()
	if err != nil {
		return nil, nil, fmt.Errorf("provide Pacemaker's commands: %w", err)
	}
	c.Env = i.cloneEnviron(c.Env, commands.Dir())
	end, err = commands.Begin(crm.Action{
		Caller: crm.Caller{Resource: i.resource.ID, Node: i.node(), Clone: *i.resource.Clone, Log: c.Output},
		Stops:  i.stopping, Limit: limit, Abort: abort,
	}, func() (int, error) {
		var failed error
		if p, failed = i.env.Scope().Start(c, exited); failed != nil {
			return 0, failed
		}
		return p.(interface{ ID() int }).ID(), nil
	})
	return p, end, err
}

func (i *instance) commands() (*crm.Server, error) {
	env, ok := i.env.(cloneEnv)
	if !ok {
		return nil, errNoClones
	}
	dir, err := cloneDir()
	if err != nil {
		return nil, err
	}
	return env.Commands(dir)
}

const metaPrefix = "OCF_RESKEY_CRM_meta_"

// cloneEnviron adapts the environment of an action to a clone. dir has Pacemaker's commands.
func (i *instance) cloneEnviron(env []string, dir string) []string {
	env = slices.DeleteFunc(env, func(v string) bool {
		// Agents run $SHELL with the syntax of bash, which sets the variable by itself.
		return strings.HasPrefix(v, "PATH=") || strings.HasPrefix(v, "HA_SBIN_DIR=") || strings.HasPrefix(v, "SHELL=")
	})
	clone := *i.resource.Clone
	env = append(env, "PATH="+dir+":"+standardPath, "HA_SBIN_DIR="+dir, metaPrefix+"clone="+strconv.Itoa(clone.Number))
	for name, value := range crm.Meta(clone) {
		env = append(env, metaPrefix+strings.ReplaceAll(name, "-", "_")+"="+value)
	}
	if i.notice != nil {
		env = append(env, noticeEnviron(clone.Name, *i.notice)...)
	}
	return env
}

// noticeEnviron returns the variables that describe an operation. As in Pacemaker, an empty list is
// one space.
func noticeEnviron(clone string, n types.Notice) (env []string) {
	unpromoted := slices.DeleteFunc(slices.Clone(n.Active), func(node string) bool { return slices.Contains(n.Promoted, node) })
	lists := map[string][]string{
		"start": nil, "stop": nil, "promote": nil, "demote": nil, "active": n.Active, "inactive": n.Inactive,
		"promoted": n.Promoted, "master": n.Promoted, "unpromoted": unpromoted, "slave": unpromoted,
	}
	if _, known := lists[n.Operation]; known {
		lists[n.Operation] = n.Nodes
	}
	add := func(name string, words ...string) {
		if len(words) == 0 {
			words = []string{" "}
		}
		env = append(env, metaPrefix+"notify_"+name+"="+strings.Join(words, " "))
	}
	for name, nodes := range lists {
		add(name+"_uname", nodes...)
		add(name+"_resource", slices.Repeat([]string{clone}, len(nodes))...)
	}
	all := slices.Sorted(slices.Values(slices.Concat(n.Active, n.Inactive)))
	add("all_uname", all...)
	add("available_uname", all...)
	if n.When != "" {
		add("type", n.When)
		add("operation", n.Operation)
	}
	return env
}

// useNotice passes the notice in the input of a command to the following actions, until i.turn is
// released. Input that is no notice comes from a client, and means nothing to an agent.
func (i *instance) useNotice(input []byte) bool {
	var n types.Notice
	if i.resource.Clone == nil || json.Unmarshal(input, &n) != nil || n.Operation == "" {
		return false
	}
	i.notice = &n
	return true
}

// Results of a control code ([MS-ERREF] 2.2).
const (
	errorInvalidFunction = 1
	errorInvalidData     = 13
	errorGenFailure      = 31
)

// Control runs the notify action for types.ControlNotify. A failure does not fail the instance.
func (i *instance) Control(ctx context.Context, code uint32, in []byte) (_ []byte, status uint32) {
	if code != types.ControlNotify {
		return nil, errorInvalidFunction
	}
	if _, ok := i.agent.action("notify", 0); !ok {
		return nil, 0
	}
	ctx, cancel := types.Sooner(ctx, errors.New("did not end within DeadlockTimeout")) // or the host is killed
	defer cancel()
	err := i.exclusively(ctx, false, func(ctx context.Context) error {
		if !i.useNotice(in) {
			status = errorInvalidData
			return nil
		}
		if i.isStopped() {
			return nil
		}
		return i.succeed(ctx, "notify", i.limit("notify", 0))
	})
	if err != nil {
		types.KeepOutput(i.env, "notice")("clusd: " + err.Error())
		status = errorGenFailure
	}
	return nil, status
}
