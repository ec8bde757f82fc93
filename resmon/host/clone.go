package host

import (
	"context"

	"clusd/resmon/internal/clusterlink"
	"clusd/resmon/internal/crm"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

// This file has what an Env offers to agents, most of it for clones; see package ocf.

// Commands returns this host's server for the commands of agents. The first call starts it in dir.
func (r *resource) Commands(dir string) (_ *crm.Server, err error) {
	s := r.server
	s.commandsMu.Lock()
	defer s.commandsMu.Unlock()
	if s.commands == nil {
		s.commands, err = crm.Listen(dir, clusterlink.Client{Dir: s.Dir})
	}
	return s.commands, err
}

// InstanceScope returns the scope of the instance that a role promotes, and a function that reports
// whether that instance is suspended. The instance need not be open in this host.
func (r *resource) InstanceScope(id string) (_ types.Scope, suspended func() bool, _ error) {
	sc, err := r.server.Root.Scope(id, r.server.launcher)
	s := instanceScope{sc, r.server, id}
	return s, s.suspended, err
}

// isRole reports whether the resource is the promoted role of a clone. Its processes are those of
// the instance. r.mu is held.
func (r *resource) isRole() bool { return r.spec.Clone != nil && r.spec.Clone.Instance != nil }

// FailInstance reports that a role has stopped its instance. An instance in another host fails at
// its next poll instead.
func (r *resource) FailInstance(id, reason string) {
	if instance := r.server.find(id); instance != nil && instance.isOn() {
		instance.fail(reason)
	}
}

// instanceScope is the scope of an instance as its role sees it.
type instanceScope struct {
	*scope.Scope
	server *server
	id     string
}

func (s instanceScope) suspended() bool {
	instance := s.server.find(s.id)
	return instance != nil && instance.isSuspended() || s.Frozen()
}

// Start runs a program unless the instance is suspended; see gatedScope.
func (s instanceScope) Start(c types.Command, exited func(error)) (types.Process, error) {
	if s.Frozen() {
		return nil, errSuspended
	}
	if instance := s.server.find(s.id); instance != nil {
		return instance.Scope().Start(c, exited)
	}
	return s.Scope.Start(c, exited)
}

// Kill kills the processes of the instance. A suspended instance can then run programs again.
func (s instanceScope) Kill(ctx context.Context) error {
	if instance := s.server.find(s.id); instance != nil && instance.isSuspended() {
		return instance.killSuspended(ctx)
	}
	return s.Scope.Kill(ctx)
}
