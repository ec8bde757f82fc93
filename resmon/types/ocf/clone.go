package ocf

import (
	"context"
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
