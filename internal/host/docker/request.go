package docker

import (
	"slices"
	"strings"
)

// request is a call of Compose or of Docker's client.
type request struct {
	call
	engine   Engine
	compose  bool
	verb     string
	global   options // before the verb
	options  options // after it
	operands []string
}

// options has the values of each option, by its long name. That of a switch is "".
type options map[string][]string

func (o options) last(name string) string {
	if values := o[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// syntax maps each spelling of the options that take a value to the long one.
type syntax map[string]string

func newSyntax(spellings string) syntax {
	s := syntax{}
	for option := range strings.FieldsSeq(spellings) {
		names := strings.Split(option, ",")
		for _, name := range names {
			s[name] = names[len(names)-1]
		}
	}
	return s
}

var (
	globalSyntax = newSyntax("-f,--file -p,--project-name --project-directory --env-file --profile -H,--url,--host " +
		"-c,--connection,--context -l,--log-level --config --ansi --progress --parallel --in-pod --podman-args --podman-path")
	verbSyntax = newSyntax("-t,--time,--timeout -s,--signal --rmi --scale --pull --wait-timeout --exit-code-from --attach --no-attach")
)

// parse adds the options at the start of args to found, and returns the other arguments.
func (s syntax) parse(args []string, found options) []string {
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		name, value, joined := strings.Cut(args[0], "=")
		if !joined && len(name) > 2 && s[name[:2]] != "" { // as in -t30
			name, value, joined = name[:2], name[2:], true
		}
		args = args[1:]
		if long := s[name]; long != "" {
			name = long
			if !joined && len(args) > 0 {
				value = args[0]
				args = args[1:]
			}
		}
		found[name] = append(found[name], value)
	}
	return args
}

// request returns the call as a request to this machine's engine. Its verb is "" if it is none.
func (c call) request() request {
	r := request{call: c, global: options{}, options: options{}}
	switch c.program() {
	case "docker", "docker-compose", "docker.compose": // the last is a snap's
		r.engine = Docker
	case "podman", "podman-compose":
		r.engine = Podman
	default:
		return r
	}
	r.compose = c.program() != string(r.engine)
	args := globalSyntax.parse(c.args[1:], r.global)
	if len(args) > 0 && (args[0] == "compose" || args[0] == "container") {
		r.compose = args[0] == "compose"
		args = globalSyntax.parse(args[1:], r.global)
	}
	plainPodman := r.engine == Podman && !r.compose // its containers are found through their monitors
	if len(args) == 0 || r.remote() || plainPodman {
		return r
	}
	r.verb = args[0]
	for args = verbSyntax.parse(args[1:], r.options); len(args) > 0; args = verbSyntax.parse(args[1:], r.options) {
		r.operands = append(r.operands, args[0])
	}
	return r
}

// remote reports whether the request goes to another engine than the one that root's client asks.
func (r request) remote() bool {
	local := []string{"", "default", "unix:///run/docker.sock", "unix:///var/run/docker.sock"}
	targets := []string{
		r.global.last("--host"), r.global.last("--context"),
		r.variables["DOCKER_HOST"], r.variables["DOCKER_CONTEXT"], r.variables["CONTAINER_HOST"],
	}
	return slices.ContainsFunc(targets, func(target string) bool { return !slices.Contains(local, target) })
}

func (r request) startsProject() bool { return r.compose && (r.verb == "up" || r.verb == "start") }

// stops reports whether the request ends or removes containers.
func (r request) stops() bool { return slices.Contains([]string{"down", "stop", "kill", "rm"}, r.verb) }

// startedNames returns the containers that a request to Docker's client starts by name.
func (r request) startedNames() []string {
	switch {
	case r.compose:
		return nil
	case r.verb == "start":
		return r.operands
	case r.verb != "run":
		return nil
	}
	for i, arg := range r.args {
		if name, joined := strings.CutPrefix(arg, "--name="); joined {
			return []string{name}
		}
		if i > 0 && r.args[i-1] == "--name" {
			return []string{arg}
		}
	}
	return nil
}
