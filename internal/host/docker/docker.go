// Package docker lists the containers of this machine's Docker, and tells which unit they belong to.
package docker

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Container is a container that exists.
type Container struct {
	Name    string
	Running bool
	Policy  string // its restart policy; "" if Docker never restarts it
	Project string // the directory of its Compose project, if it has one
}

// format makes docker inspect print the fields of a Container.
const format = `{{.Name}}	{{.State.Running}}	{{.HostConfig.RestartPolicy.Name}}	` +
	`{{index .Config.Labels "com.docker.compose.project.working_dir"}}`

// Containers returns all containers, or none if Docker does not answer. The request starts a Docker
// that is stopped, and with it the containers that have a restart policy.
func Containers(ctx context.Context) []Container {
	ids := strings.Fields(run(ctx, "ps", "--all", "--quiet"))
	if len(ids) == 0 {
		return nil
	}
	return parse(run(ctx, append([]string{"inspect", "--format", format}, ids...)...))
}

// run returns the output of docker, even if it fails. docker inspect fails if one of its containers
// has just been removed.
func run(ctx context.Context, args ...string) string {
	cmd := exec.CommandContext(ctx, "docker", args...)
	cmd.WaitDelay = time.Second
	out, _ := cmd.Output()
	return string(out)
}

// parse reads lines of format.
func parse(text string) (list []Container) {
	for line := range strings.Lines(text) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 4)
		if len(fields) < 4 {
			continue
		}
		c := Container{Name: strings.TrimPrefix(fields[0], "/"), Running: fields[1] == "true", Project: fields[3]}
		if fields[2] != "no" {
			c.Policy = fields[2]
		}
		list = append(list, c)
	}
	return list
}

// verbs are the commands of docker whose arguments name containers. Those of run name an image.
var verbs = []string{"start", "stop", "kill", "rm", "exec"}

// BelongsTo reports whether a unit with a working directory and some command lines controls the
// container. It does if it works in the project's directory, or if a command names that directory, a
// file in it, or the container.
func (c Container) BelongsTo(directory string, commands []string) bool {
	if filepath.Clean(strings.TrimPrefix(directory, "!")) == c.Project { // systemd marks an optional one
		return true
	}
	return slices.ContainsFunc(commands, c.namedIn)
}

func (c Container) namedIn(command string) bool {
	words := strings.FieldsFunc(command, func(r rune) bool { return strings.ContainsRune(" \t=;&|", r) })
	afterVerb := false
	for i, word := range words {
		if word == c.Name && (afterVerb || i > 0 && words[i-1] == "--name") {
			return true
		}
		if filepath.IsAbs(word) && (filepath.Clean(word) == c.Project || filepath.Dir(word) == c.Project) {
			return true
		}
		afterVerb = word != "run" && (afterVerb || slices.Contains(verbs, word))
	}
	return false
}
