package host

import (
	"context"
	"net/netip"
	"slices"

	"clusd/internal/host/sockets"
	"clusd/resmon/scope"
	"clusd/resmon/types"
)

const (
	// maxPorts limits the listening addresses of one resource, because they are stored in the database.
	maxPorts = 16
	// earlyPolls is how many polls after a start look for them. Later, only IsAlive does.
	earlyPolls = 2
	// firstEphemeralPort is Linux's default. A higher port probably changes at each start.
	firstEphemeralPort = 32768
)

// notePorts publishes the addresses on which the resource listens, so that the standbys can check
// that those are free. After an error the last list stays.
func (r *resource) notePorts(ctx context.Context, instance types.Instance, round uint64) {
	var pids []int
	var err error
	if lister, ok := instance.(types.ProcessLister); ok {
		pids, err = lister.Processes(ctx)
	} else if s, ok := r.scope.(*scope.Scope); ok {
		pids, err = s.Processes()
	}
	if err != nil {
		return
	}
	ports, err := sockets.ListenersOf(pids)
	ports = slices.DeleteFunc(ports, func(p netip.AddrPort) bool { return p.Port() >= firstEphemeralPort })
	ports = ports[:min(len(ports), maxPorts)]
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.round == round && !slices.Equal(ports, r.facts.Ports) {
		r.facts.Ports = ports
		r.changed()
	}
}
