package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// Stack selects the containers of a unit. It can be stored, because the files from which it was
// made may change or vanish while the containers run.
type Stack struct {
	Engine   Engine    `json:"engine"`
	Projects []Project `json:"projects,omitempty"`
	Names    []string  `json:"names,omitempty"`
	// Started means that the unit has started these containers on this machine.
	Started bool `json:"started,omitempty"`
	// Run tells the starts of the unit apart. It is 0 if systemd knows of none.
	Run uint64 `json:"run,omitempty"`
	// Remove means that the unit's stop removes its containers.
	Remove bool `json:"remove,omitempty"`
	// Timeout is the grace in seconds that the unit's stop names. Otherwise each container has its
	// own.
	Timeout string `json:"timeout,omitempty"`
}

// Select returns those of the containers that are the stack's.
func (s *Stack) Select(all []Container) (own []Container) {
	for i := range all {
		c := &all[i]
		if slices.Contains(s.Names, c.Name) || slices.ContainsFunc(s.Projects, func(p Project) bool { return p.has(c, s.Started) }) {
			own = append(own, *c)
		}
	}
	return own
}

// FoundIn reports whether each project of the stack has one of the containers. Until that has been
// seen, clusd may have misread the unit, and the lack of a container proves nothing.
func (s *Stack) FoundIn(all []Container) bool {
	missing := func(p Project) bool {
		return !slices.ContainsFunc(all, func(c Container) bool { return p.has(&c, s.Started) })
	}
	return !slices.ContainsFunc(s.Projects, missing) && len(s.Select(all)) > 0
}

// With returns the stack together with what a later look at the unit has added. Only a new start
// adds a project: a slip in a file can yield the name of a project that the unit has never run.
func (s *Stack) With(later *Stack) Stack {
	both := *s
	if later.Engine != s.Engine {
		return both
	}
	restarted := later.Run != 0 && later.Run != s.Run
	if restarted {
		both = *later
		both.Names = slices.Compact(slices.Sorted(slices.Values(slices.Concat(s.Names, later.Names))))
	}
	both.Started = s.Started || later.Started
	both.Projects = slices.Clone(s.Projects)
	for _, p := range later.Projects {
		if !later.Started {
			p.Services = nil
		}
		i := slices.IndexFunc(both.Projects, func(known Project) bool { return known.same(&p) })
		if i < 0 && restarted {
			both.Projects = append(both.Projects, p)
		}
		if i >= 0 && len(p.Services) > 0 { // without services, its file is wrong now
			both.Projects[i] = p
		}
	}
	return both
}

// Stop ends those of the containers that are the stack's, all at once and with their usual grace.
// It leaves none that the engine would start at boot, and removes no volume. It returns nil only if
// the engine then lists none of the stack's as running.
func (s *Stack) Stop(ctx context.Context, all []Container) error {
	var ids, running, restarting []string
	for _, c := range s.Select(all) {
		ids = append(ids, c.ID)
		if c.Running {
			running = append(running, c.ID)
		}
		// This policy does not start a container that was stopped.
		if c.Policy != "" && (c.Policy != "unless-stopped" || c.Running) {
			restarting = append(restarting, c.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}
	var refused error // it matters only if a container still runs
	ask := func(ids []string, args ...string) {
		if len(ids) > 0 {
			_, err := s.Engine.run(ctx, append(args, ids...)...)
			refused = errors.Join(refused, err)
		}
	}
	if s.Engine == Docker { // podman 4 cannot change a policy
		ask(restarting, "update", "--restart=no")
	}
	if seconds, err := strconv.ParseUint(s.Timeout, 10, 31); err == nil {
		ask(running, "stop", "-t", strconv.FormatUint(seconds, 10))
	} else {
		ask(running, "stop")
	}
	if s.Remove {
		ask(ids, "rm", "--force")
	}
	left, err := s.Engine.List(ctx)
	for _, c := range s.Select(left) {
		if c.Running {
			return errors.Join(fmt.Errorf("the container %s still runs", c.Name), refused)
		}
	}
	return err
}
