package manifest

import (
	"errors"
	"slices"

	"clusd/internal/api/bulk"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

// groupLacksNode is CLUSGRP_STATUS_PHYSICAL_RESOURCES_LACKING of clusapi.h. A group has this status
// while a lost node may still write to its disks, and while none of its nodes is up.
const groupLacksNode = 8

// state plans the steps that bring a group to its declared state. have is nil for a new group.
func (p *planner) state(g *groupSpec, have *bulk.Group) {
	state := "Offline"
	if have != nil {
		state = client.Groups.StateName(have.State)
	}
	runs := state == "Online" || state == "Pending"
	others := p.undeclaredMembers(g)
	joins := slices.ContainsFunc(g.Resources, func(r *resourceSpec) bool { return fold(p.now.groupOf[fold(r.Name)]) != fold(g.Name) })
	switch {
	case g.State == "" || len(g.Resources)+len(others) == 0: // an empty group has no state to change
	case g.State == offline:
		wanted := slices.ContainsFunc(others, func(r *bulk.Resource) bool { return r.Wanted }) || // a stopped resource may still start later
			slices.ContainsFunc(g.Resources, func(r *resourceSpec) bool { return p.now.wanted(r.Name) || p.now.runs(r.Name) })
		if state != "Offline" || wanted {
			p.add(phaseState, stateStep(client.Groups, g.Name, offline, (*client.Object).Offline))
		}
	case have != nil && state != "Online" && have.Status&groupLacksNode != 0: // only an administrator may override that protection
		p.add(phaseState, newStep("skip", client.Groups, g.Name, func(*client.Client) error { return nil },
			"leave %s %q as it is: its disks may be in use on a lost node; see clusctl why %[2]q"))
	case runs && joins, slices.ContainsFunc(g.Resources, func(r *resourceSpec) bool { return r.State == offline }):
		p.resourceStates(g) // a resource that joins a running group does not start by itself
	case !runs:
		p.add(phaseState, stateStep(client.Groups, g.Name, online, (*client.Object).OnlineAtBest))
	}
}

// stateStep returns a step that brings an object online or takes it offline.
func stateStep(class *client.Class, name, state string, do func(o *client.Object) error) Step {
	s := objectStep(online, class, name, do, "bring %s %q online")
	if state == offline {
		s = objectStep(offline, class, name, do, "take %s %q offline")
		s.stops, s.early = true, win32.ErrInvalidState // it may just be starting with its group
	}
	s.done = win32.ErrInvalidState
	return s
}

// resourceStates brings the resources of a group online one by one, because some must stay offline.
// It sets the persistent states explicitly, because a resource that starts as another's provider
// does not get one.
func (p *planner) resourceStates(g *groupSpec) {
	if needed, by := findOfflineProvider(g, p.needs); needed != nil { // every apply would stop or start it
		p.of(&needed.object, "state: offline, but resource %q, which is to be online, depends on it: set state: offline on both or on neither", by.Name)
	}
	first := true
	for _, r := range g.Resources {
		switch running := p.now.runs(r.Name); {
		case r.State == offline && (running || p.now.wanted(r.Name)):
			s := stateStep(client.Resources, r.Name, offline, (*client.Object).Offline)
			if len(p.late) == 0 {
				p.add(phaseState, s)
				continue
			}
			s.stops = false // skip after a failure: other resources may still depend on it
			p.late = append(p.late, s)
		case r.State == "" && !running:
			if first {
				p.add(phaseState, objectStep("update", client.Groups, g.Name, persistOnline, "set the persistent state of %s %q: online"))
			}
			first = false
			p.add(phaseState, stateStep(client.Resources, r.Name, online, startResource))
		}
	}
}

func persistOnline(o *client.Object) error {
	return o.SetProperties([]client.Property{{Name: "PersistentState", Syntax: proplist.SyntaxDWord, Data: []byte{1, 0, 0, 0}}})
}

func startResource(o *client.Object) error {
	err := persistOnline(o)
	if err == nil {
		err = o.OnlineAtBest()
	}
	if errors.Is(err, win32.ErrInvalidState) {
		return nil // the resource or its group is already pending
	}
	return err
}
