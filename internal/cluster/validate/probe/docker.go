package probe

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"clusd/internal/cluster/validate"
	"clusd/internal/host/docker"
)

// restartPolicies returns the containers of clustered units that this node's Docker restarts by
// itself. It finds only containers that exist, and none if Docker or systemd does not answer.
func (m *machine) restartPolicies(ctx context.Context, all []resource) (found []validate.RestartPolicy) {
	// A request would start a Docker that is stopped, and with it those containers.
	if _, err := os.Stat(filepath.Join(m.root, "run/docker.pid")); err != nil {
		return nil
	}
	containers := slices.DeleteFunc(docker.Containers(ctx), func(c docker.Container) bool { return c.Policy == "" })
	for i := range all {
		r := &all[i]
		if len(containers) == 0 || !strings.EqualFold(r.kind, "Generic Service") {
			continue
		}
		directory, commands := startOfUnit(ctx, r.properties.Text("ServiceName"))
		for _, c := range containers {
			if c.BelongsTo(directory, commands) && len(found) < maxLacks {
				found = append(found, validate.RestartPolicy{Resource: shorten(r.name), Container: shorten(c.Name), Policy: shorten(c.Policy)})
			}
		}
	}
	return found
}

// startOfUnit returns the working directory and the start commands of a unit, as far as systemd
// tells them.
func startOfUnit(ctx context.Context, unit string) (directory string, commands []string) {
	cmd := exec.CommandContext(ctx, "systemctl", "show", "--property=WorkingDirectory,ExecStart", "--", unit)
	cmd.WaitDelay = pollTime
	out, _ := cmd.Output()
	for line := range strings.Lines(string(out)) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), "="); name {
		case "WorkingDirectory":
			directory = value
		case "ExecStart":
			commands = append(commands, value)
		}
	}
	return directory, commands
}
