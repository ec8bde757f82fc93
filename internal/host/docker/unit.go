package docker

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// Unit is what systemd says about the commands of a service.
type Unit struct {
	User             string
	Directory        string
	Environment      []string // NAME=VALUE
	EnvironmentFiles []string
	Start, Stop      [][]string // the arguments of each command line
	Run              uint64     // see Stack
}

// NewUnit reads the properties of a service, as systemd's D-Bus interface gives them.
func NewUnit(properties map[string]any) *Unit {
	u := &Unit{}
	u.User, _ = properties["User"].(string)
	u.Directory, _ = properties["WorkingDirectory"].(string)
	u.Environment, _ = properties["Environment"].([]string)
	u.Run, _ = properties["InactiveExitTimestamp"].(uint64)
	u.EnvironmentFiles = column[string](properties, 0, "EnvironmentFiles")
	u.Start = column[[]string](properties, 1, "ExecStartPre", "ExecStart", "ExecStartPost")
	u.Stop = column[[]string](properties, 1, "ExecStop", "ExecStopPost")
	return u
}

// column returns one field of each element of properties that are lists of structures.
func column[T any](properties map[string]any, field int, names ...string) (values []T) {
	for _, name := range names {
		rows, _ := properties[name].([][]any)
		for _, row := range rows {
			if len(row) > field {
				value, _ := row[field].(T)
				values = append(values, value)
			}
		}
	}
	return values
}

// Commands is what the command lines of a unit ask of an engine.
type Commands struct {
	// Engine is "" if they control neither a Compose project nor a container of Docker by its name.
	Engine Engine

	run      uint64
	base     call
	projects []request
	names    []string
	stops    []request
}

// Commands reads the unit's command lines. It reads no file of a project.
func (u *Unit) Commands() *Commands {
	c := &Commands{run: u.Run}
	mentionsEngine := func(arg string) bool { return strings.Contains(arg, "docker") || strings.Contains(arg, "podman") }
	if !slices.ContainsFunc(slices.Concat(u.Stop...), mentionsEngine) && !slices.ContainsFunc(slices.Concat(u.Start...), mentionsEngine) {
		return c
	}
	c.base = u.base()
	starts := c.requests(u.Start...)
	c.stops = slices.DeleteFunc(c.requests(u.Stop...), func(r request) bool { return !r.stops() })
	for _, r := range starts {
		c.names = append(c.names, r.startedNames()...)
	}
	// What the unit starts and never stops may be shared with other units. If a script starts a
	// project, only the stop names it.
	c.projects = slices.DeleteFunc(slices.Clone(c.stops), func(r request) bool { return !r.compose })
	if len(c.projects) > 0 && slices.ContainsFunc(starts, request.startsProject) {
		c.projects = slices.DeleteFunc(starts, func(r request) bool { return !r.startsProject() })
	}
	c.names = slices.DeleteFunc(c.names, func(name string) bool {
		return !slices.ContainsFunc(c.stops, func(r request) bool { return !r.compose && slices.Contains(r.operands, name) })
	})
	if len(c.names) > 0 {
		c.Engine = Docker
	} else if len(c.projects) > 0 {
		c.Engine = c.projects[0].engine
	}
	if c.Engine == Podman && !slices.Contains([]string{"", "root", "0"}, u.User) { // each account has its own
		c.Engine = ""
	}
	c.projects = slices.DeleteFunc(c.projects, func(r request) bool { return r.engine != c.Engine })
	return c
}

// base returns the directory and the environment in which the unit's commands run.
func (u *Unit) base() call {
	env := parseVariables(strings.Join(u.Environment, "\n"))
	for _, file := range u.EnvironmentFiles {
		env = env.with(parseVariables(readText(file)))
	}
	directory := strings.TrimPrefix(u.Directory, "!") // systemd marks an optional one
	return call{directory: filepath.Clean(cmp.Or(directory, "/")), variables: env}
}

func (c *Commands) requests(lines ...[]string) (list []request) {
	for _, args := range lines {
		if len(args) == 0 {
			continue
		}
		line := c.base
		line.args = args
		for _, next := range line.calls() {
			list = append(list, next.request())
		}
	}
	return list
}

// OnlyStops reports whether a command line does nothing but end the unit's containers. Its failure
// does not matter once they have ended.
func (c *Commands) OnlyStops(args []string) bool {
	requests := slices.DeleteFunc(c.requests(args), func(r request) bool { return r.program() == "true" || r.program() == ":" })
	other := func(r request) bool {
		if !r.stops() || r.engine != c.Engine {
			return true
		}
		if r.compose {
			return len(c.projects) == 0
		}
		return !subset(r.operands, c.names) || len(r.operands) == 0
	}
	return len(requests) > 0 && !slices.ContainsFunc(requests, other)
}

// Stack returns the containers that the commands and the files describe now.
func (c *Commands) Stack() Stack {
	s := Stack{Engine: c.Engine, Names: c.names, Run: c.run}
	var stopped []string
	stopsAll := false
	for _, r := range c.stops {
		s.Remove = s.Remove || r.verb == "down" || r.verb == "rm"
		s.Timeout = cmp.Or(s.Timeout, r.options.last("--timeout"))
		if r.compose {
			stopped = append(stopped, r.operands...)
			stopsAll = stopsAll || len(r.operands) == 0
		}
	}
	for _, r := range c.projects {
		if len(r.operands) > 0 {
			r.operands = slices.Concat(r.operands, stopped)
		}
		p := r.project()
		p.StopsAll = stopsAll
		s.Projects = append(s.Projects, p)
	}
	return s
}
