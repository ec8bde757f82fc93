// Package docker tells which containers belong to a systemd unit, and stops them without Compose.
// A stop through Compose needs a correct file, so a typo there would leave the stop unproved.
package docker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// Units are the names of Docker's daemon in systemd: that of its packages, and that of its snap.
var Units = []string{"docker.service", "snap.docker.dockerd.service"}

// Engine is the name of the program that manages containers.
type Engine string

// The engines.
const (
	Docker Engine = "docker"
	Podman Engine = "podman"
)

// snapClient is Docker's client if that is a snap. Not every distribution has it in a service's
// PATH.
const snapClient = "/snap/bin/docker"

// Off reports whether the kernel shows that neither Docker nor any of its containers runs. podman
// has no daemon, and is never off.
func (e Engine) Off() bool {
	if e != Docker {
		return false
	}
	all, err := procfs.AllProcs()
	return err == nil && !slices.ContainsFunc(all, partOfDocker)
}

// partOfDocker reports whether a process is Docker's daemon, or the parent of one of its
// containers. Containers outlive a daemon that has crashed.
func partOfDocker(p procfs.Proc) bool {
	name, _ := p.Comm() // it may have exited
	if name != "containerd-shim" {
		return name == "dockerd"
	}
	args, _ := p.CmdLine()
	return slices.Contains(args, "moby") // Docker's namespace in containerd
}

// List returns all containers, also those that do not run. It returns none while the engine is off:
// a request would start Docker, and with it the containers that have a restart policy.
func (e Engine) List(ctx context.Context) ([]Container, error) {
	if e.Off() {
		return nil, nil
	}
	ids, err := e.ids(ctx)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	out, failed := e.run(ctx, append([]string{"container", "inspect"}, ids...)...)
	list, err := parseContainers(out)
	if failed == nil {
		return list, err
	}
	// The request also fails if a container has just been removed.
	left, err := e.ids(ctx)
	missed := func(id string) bool {
		return slices.Contains(ids, id) && !slices.ContainsFunc(list, func(c Container) bool { return c.ID == id })
	}
	if err != nil || slices.ContainsFunc(left, missed) {
		return nil, failed
	}
	return list, nil
}

func (e Engine) ids(ctx context.Context) ([]string, error) {
	out, err := e.run(ctx, "ps", "--all", "--quiet", "--no-trunc")
	return strings.Fields(string(out)), err
}

// run returns the standard output of the engine's client, even if that fails.
func (e Engine) run(ctx context.Context, args ...string) ([]byte, error) {
	client := string(e)
	if _, missing := exec.LookPath(client); missing != nil && e == Docker {
		if snap, err := exec.LookPath(snapClient); err == nil {
			client = snap
		}
	}
	var complaint bytes.Buffer
	cmd := exec.CommandContext(ctx, client, args...)
	cmd.Stderr = &complaint
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err == nil {
		return out, nil
	}
	if line, _, _ := strings.Cut(strings.TrimSpace(complaint.String()), "\n"); line != "" {
		return out, fmt.Errorf("%s %s: %s", e, args[0], line)
	}
	return out, fmt.Errorf("%s %s: %w", e, args[0], err)
}

// Container is a container that exists.
type Container struct {
	ID   string
	Name string
	// Running also holds while the container is paused, or waits for a restart.
	Running  bool
	PID      int
	Status   int // of its last exit
	Started  time.Time
	Finished time.Time
	Policy   string // its restart policy; "" if the engine never restarts it
	Volumes  []Volume

	// Compose's labels, which are empty for other containers.
	Project   string
	Directory string
	Files     []string
	Service   string
	OneOff    bool // made by compose run
}

// Volume is a writable volume of the engine's local driver.
type Volume struct {
	Source string // on the node
	Target string // in the container
}

// inspection is an element of the output of container inspect.
type inspection struct {
	ID, Name string
	State    struct {
		Status                string
		Running               bool
		PID, ExitCode         int
		StartedAt, FinishedAt time.Time
	}
	Config     struct{ Labels map[string]string }
	HostConfig struct{ RestartPolicy struct{ Name string } }
	Mounts     []struct {
		Type, Driver, Source, Destination string
		RW                                bool
	}
}

// parseContainers reads the output of container inspect.
func parseContainers(text []byte) ([]Container, error) {
	var all []inspection
	if err := json.Unmarshal(text, &all); err != nil { //nolint:musttag // the engines' keys are these names
		return nil, fmt.Errorf("read the list of containers: %w", err)
	}
	var list []Container
	for i := range all {
		list = append(list, all[i].container())
	}
	return list, nil
}

func (in *inspection) container() Container {
	label := func(name string) string { return in.Config.Labels["com.docker.compose."+name] }
	c := Container{
		ID:        in.ID,
		Name:      strings.TrimPrefix(in.Name, "/"),
		Running:   in.State.Running || slices.Contains([]string{"paused", "stopping"}, in.State.Status), // podman's
		PID:       in.State.PID,
		Status:    in.State.ExitCode,
		Started:   in.State.StartedAt,
		Finished:  in.State.FinishedAt,
		Project:   label("project"),
		Directory: label("project.working_dir"),
		Files:     strings.FieldsFunc(label("project.config_files"), func(r rune) bool { return r == ',' }),
		Service:   label("service"),
		OneOff:    strings.EqualFold(label("oneoff"), "true"),
	}
	if policy := in.HostConfig.RestartPolicy.Name; policy != "no" {
		c.Policy = policy
	}
	for _, m := range in.Mounts {
		if m.Type == "volume" && m.Driver == "local" && m.RW {
			c.Volumes = append(c.Volumes, Volume{Source: m.Source, Target: m.Destination})
		}
	}
	return c
}
