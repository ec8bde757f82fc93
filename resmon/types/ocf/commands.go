package ocf

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/resmon/internal/crm"
	"clusd/resmon/types"
)

// This file gives an action Pacemaker's commands, in place of those that may be installed.

// noPacemaker makes Pacemaker's own programs read an empty file instead of a running cluster. It
// covers an agent that reaches them by their path.
const noPacemaker = "CIB_file=/dev/null"

// start starts an action, which can run Pacemaker's commands until end is called. i.turn is held.
func (i *instance) start(c types.Command, limit time.Duration, kill context.CancelCauseFunc, exited func(error)) (p types.Process, end func(), err error) {
	c.Env = append(c.Env, noPacemaker)
	commands, err := i.commands()
	switch {
	case err == nil:
	case i.resource.Clone == nil && c.Args[0] != "start": // a full /run must not prevent a probe or a stop
		p, err = i.env.Scope().Start(c, exited)
		return p, func() {}, err
	default:
		return nil, nil, fmt.Errorf("provide Pacemaker's commands: %w", err)
	}
	c.Env = slices.DeleteFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, "PATH=") || strings.HasPrefix(v, "HA_SBIN_DIR=") })
	c.Env = append(c.Env, "PATH="+commands.Dir()+":"+standardPath, "HA_SBIN_DIR="+commands.Dir())
	caller := crm.Caller{Resource: i.resource.ID, Node: strings.ToLower(i.resource.Node), Log: c.Output}
	if i.resource.Clone != nil {
		now, unread := i.recordedRole()
		caller.Clone, caller.Unpromoted = *i.resource.Clone, i.demoted || unread == nil && now != rolePromoted
		c.Env = i.cloneEnviron(c.Env)
	}
	action := crm.Action{Caller: caller, Stops: i.stopping, LastResort: i.lastResort, Limit: limit, Kill: kill}
	end, err = commands.Begin(action, func() (int, error) {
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
