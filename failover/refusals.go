package failover

import (
	"fmt"
	"slices"

	"clusd/internal/api/reason"
)

// The refusals that several requests share. Each names the object, the cause and the next step.

var (
	unknownFlags = plain(CodeInvalidParameter, "the request has unknown flags")
	shuttingDown = plain(CodeShutdownCluster, "the cluster is shutting down: start clusd on its nodes again when they have stopped")
)

// plain returns an answer for which no single command is the next step.
func plain(code uint32, format string, args ...any) answer {
	return advise(reason.Step{}, code, format, args...)
}

// advise returns a refusal with its next step.
func advise(next reason.Step, code uint32, format string, args ...any) answer {
	return answer{code, fmt.Sprintf(format, args...), next}
}

// refusePending is the refusal for a group on which the cluster is working.
func (s *State) refusePending(g string) answer {
	name, doing := s.groupName(g), "starting or stopping"
	switch l := s.Live.Groups[g]; {
	case l.Deleting != "":
		return plain(CodeInvalidState, "group %q is being deleted", name)
	case l.Migration != nil:
		doing = "migrating"
	case l.Move != nil:
		doing = "moving"
	}
	return advise(reason.Why.Group(name), CodeInvalidState, "group %q is %s: wait until it has settled", name, doing)
}

// refuseLocked is the refusal for resources of which one is in locked mode.
func (s *State) refuseLocked(resources ...string) answer {
	i := slices.IndexFunc(resources, func(r string) bool { return s.Live.Resources[r].Locked })
	if i < 0 {
		return answer{}
	}
	return plain(CodeResourceLocked, "resource %q is in locked mode: wait until the client that locked it unlocks it", s.resourceName(resources[i]))
}

// refusePaused is the refusal for a start on a paused node.
func (s *State) refusePaused(n uint32) answer {
	name := s.nodeName(n)
	return advise(reason.Resume.Node(name), CodeSharingPaused, "node %q is paused: use another node, or resume it", name)
}

// refuseAway is the refusal for a node that is down, paused or being emptied.
func (s *State) refuseAway(code, n uint32) answer {
	name := s.nodeName(n)
	switch {
	case !s.up(n):
		return advise(reason.Start.Node(name), code, "node %q is down: start clusd there first", name)
	case s.available(n):
		a := s.refusePaused(n)
		a.code = code
		return a
	case s.Live.Nodes[n].Vacate.Kind == MoveDrain:
		return advise(reason.CancelDrain.Node(name), code, "node %q is being drained: wait for the drain to end, or cancel it", name)
	}
	return plain(code, "node %q is being evicted or stopped: wait until it has left", name)
}

// refuseAlone is the refusal to empty a node while no other node could take its groups.
func (s *State) refuseAlone(code, n uint32) answer {
	a := plain(code, "add a node first")
	if i := slices.IndexFunc(s.index.nodes, func(other uint32) bool { return other != n && s.Config.Nodes[other] != nil }); i >= 0 {
		a = s.refuseAway(code, s.index.nodes[i])
	}
	return advise(a.next, code, "no other node can take the groups of node %q: %s", s.nodeName(n), a.rule)
}

// refuseNowhere is the refusal for a group that no node can run.
func (s *State) refuseNowhere(code uint32, g string) answer {
	name := s.groupName(g)
	return advise(reason.Why.Group(name), code, "no node that is up can run group %q: start or resume one of its possible owners", name)
}

// refuseHost is the refusal for a node that cannot run some resources of a group.
func (s *State) refuseHost(code uint32, g string, n uint32, resources ...string) answer {
	group, node := s.groupName(g), s.nodeName(n)
	for _, r := range resources {
		if owners := s.Config.Resources[r].PossibleOwners; owners != nil && !slices.Contains(owners, n) {
			name := s.resourceName(r)
			return advise(reason.Owners.Resource(name), code,
				"node %q is not a possible owner of resource %q, or lacks its type: use another node, or make it one", node, name)
		}
	}
	if why := s.againstAttributes(g, n); why != "" {
		return advise(reason.Why.Group(group), code, "node %q cannot run group %q (%s): change its attributes first, or use another node", node, group, why)
	}
	if why := s.unanchored(g, n); why != "" {
		return advise(reason.Why.Group(group), code, "node %q cannot run group %q (%s): bring that online there first, or use another node", node, group, why)
	}
	if why := s.groupUnfit(g, n); why != "" {
		return advise(reason.Why.Group(group), code,
			"node %q cannot run group %q (%s): use a node that can become the primary, or wait until one can", node, group, why)
	}
	return advise(reason.Why.Group(group), code, "node %q cannot run group %q: use another node", node, group)
}

// refuseBound is the refusal to move the group of a clone's instance.
func (s *State) refuseBound(g string) answer {
	return plain(CodeNotResourceOwner, "group %q holds an instance of a clone, so it never moves: change the nodes of the clone", s.groupName(g))
}

// refuseBeside is the refusal to start a group beside an anti-affine one.
func (s *State) refuseBeside(g string, n uint32, other string) answer {
	name := s.groupName(g)
	return advise(reason.Move.Group(name), CodeCantHostResource,
		"the anti-affine group %q is online on node %q: move group %q to another node first", other, s.nodeName(n), name)
}

// refuseMove is the refusal of a move that affinity forbids.
func (s *State) refuseMove(g string, to uint32, why string) answer {
	if cut := s.unreachable(g, to); cut != "" {
		return plain(CodeCantHostResource, "group %q cannot move to node %q (%s): use another node, or repair its network", s.groupName(g), s.nodeName(to), cut)
	}
	return plain(CodeCantHostResource, "group %q cannot move to node %q (%s): use another node, or change its affinity", s.groupName(g), s.nodeName(to), why)
}

// settledAnswer is the answer to a client that has waited for a group to come online.
func (s *State) settledAnswer(g string, code uint32) answer {
	if code == CodeOK {
		return plain(code, "the group has settled")
	}
	return advise(reason.Why.Group(s.groupName(g)), code, "group %q has not come online: find the cause, and fix it", s.groupName(g))
}

// stuckAnswer is the refusal for a request that needs the whole group stopped.
func (s *State) stuckAnswer(g string) answer {
	name := s.groupName(g)
	return advise(reason.Why.Group(name), CodeInvalidState,
		"%s cannot be stopped, so group %q stays until it stops or its node is down", s.stuck(g), name)
}
