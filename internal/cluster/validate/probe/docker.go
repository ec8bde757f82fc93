package probe

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/cluster/validate"
)

// containerFormat makes docker inspect print the fields of a dockerContainer.
const containerFormat = `{{.Name}}	{{.HostConfig.RestartPolicy.Name}}	{{index .Config.Labels "com.docker.compose.project.working_dir"}}`

// dockerContainer is a container that Docker restarts by itself.
type dockerContainer struct {
	name, policy string
	project      string // the directory of its Compose project, if it has one
}

// restartPolicies returns the containers of clustered units that this node's Docker restarts by
// itself. It finds only containers that exist, and none if Docker or systemd does not answer.
func (m *machine) restartPolicies(ctx context.Context, all []resource) (found []validate.RestartPolicy) {
	// A request would start a Docker that is stopped, and with it those containers.
	if _, err := os.Stat(filepath.Join(m.root, "run/docker.pid")); err != nil {
		return nil
	}
	ids := strings.Fields(printed(ctx, "docker", "ps", "--all", "--quiet"))
	if len(ids) == 0 {
		return nil
	}
	containers := parseContainers(printed(ctx, "docker", append([]string{"inspect", "--format", containerFormat}, ids...)...))
	for i := range all {
		r := &all[i]
		if len(containers) == 0 || !strings.EqualFold(r.kind, "Generic Service") {
			continue
		}
		unit := printed(ctx, "systemctl", "show", "--property=WorkingDirectory,ExecStart", "--", r.properties.Text("ServiceName"))
		for _, c := range containers {
			if c.startedBy(unit) && len(found) < maxLacks {
				found = append(found, validate.RestartPolicy{Resource: shorten(r.name), Container: shorten(c.name), Policy: shorten(c.policy)})
			}
		}
	}
	return found
}

// printed returns a program's output, even if it fails. docker inspect fails if one of its
// containers has just been removed.
func printed(ctx context.Context, program string, args ...string) string {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = pollTime
	out, _ := cmd.Output()
	return string(out)
}

// parseContainers reads lines of containerFormat, and keeps the containers with a restart policy.
func parseContainers(text string) (list []dockerContainer) {
	for line := range strings.Lines(text) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 3)
		if len(fields) == 3 && fields[1] != "" && fields[1] != "no" {
			list = append(list, dockerContainer{name: strings.TrimPrefix(fields[0], "/"), policy: fields[1], project: fields[2]})
		}
	}
	return list
}

// startedBy reports whether the properties of a unit name the container, its project's directory,
// or a file in that directory.
func (c dockerContainer) startedBy(unit string) bool {
	words := strings.Fields(strings.ReplaceAll(unit, "=", " "))
	for i, word := range words {
		if word == c.name && i > 0 && slices.Contains([]string{"--name", "start"}, words[i-1]) {
			return true
		}
		if filepath.IsAbs(word) && (filepath.Clean(word) == c.project || filepath.Dir(word) == c.project) {
			return true
		}
	}
	return false
}
