package storage

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/resmon/types"
)

// checkContainer validates the properties of a container.
func checkContainer(p types.Properties) error {
	name := p.Text("Name")
	if name != "" && (strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789_.-") != "" || strings.ContainsAny(name[:1], "_.-")) {
		return fmt.Errorf("property Name: %q is not a valid container name", name)
	}
	if image := p.Text("Image"); strings.HasPrefix(image, "-") || strings.ContainsAny(image, " \t") {
		return fmt.Errorf("property Image: %q is not a valid image name", image)
	}
	for _, o := range p.Texts("Options") {
		word, _, _ := strings.Cut(o, "=")
		if !strings.HasPrefix(o, "-") || slices.Contains([]string{"-d", "--detach", "--rm", "--name", "--restart", "--replace"}, word) {
			return fmt.Errorf("property Options: %q is not an option for podman run, or is set by clusd", o)
		}
	}
	return nil
}

// stopSeconds is the default of StopTimeout.
const stopSeconds = 10

// container implements Container, using podman. A label distinguishes clusd's containers, which are
// removed when they stop, from an administrator's.
type container struct {
	env        types.Env
	secrets    []string // the options that pass the secret variables
	tool       tool
	properties types.Properties
	name       string
	own        string // podman filter for this resource's containers
}

func newContainer(env types.Env, r types.Resource) *steps {
	c := &container{env: env, properties: r.Properties, name: r.Properties.Text("Name"), own: "label=clusd.resource=" + r.ID}
	// Each running container has a conmon process with the name in its arguments.
	c.tool = tool{"podman", r.ID, func() bool { return anyCommandLineHas("\x00-n\x00" + c.name + "\x00") }}
	for _, variable := range r.SecretVariables() { // podman takes the value from its own environment
		name, _, _ := strings.Cut(variable, "=")
		c.secrets = append(c.secrets, "--env", name)
	}
	return &steps{env: env, tool: c.tool, start: c.start, stop: c.stop, active: c.active}
}

// list returns the states of the matching containers by ID.
func (c *container) list(ctx context.Context, filter string) (map[string]string, error) {
	out, err := run(ctx, c.env, "podman", "ps", "--all", "--no-trunc", "--format", "{{.ID}} {{.State}}", "--filter", filter)
	return containerStates(out), err
}

// containerStates parses the lines that start with a full ID, skipping podman's warnings. It keeps
// the first word of each state.
func containerStates(out string) map[string]string {
	states := map[string]string{}
	for line := range strings.Lines(out) {
		id, state, _ := strings.Cut(strings.ToLower(strings.TrimSpace(line)), " ")
		if len(id) == 64 && strings.Trim(id, "0123456789abcdef") == "" {
			states[id], _, _ = strings.Cut(state, " ")
		}
	}
	return states
}

// active also counts paused and stopping containers, because they have processes.
func (c *container) active(ctx context.Context) (bool, error) {
	own, err := c.list(ctx, c.own)
	for _, state := range own {
		if !slices.Contains([]string{"created", "configured", "stopped", "exited"}, state) {
			return err == nil, err
		}
	}
	return false, err
}

func (c *container) start(ctx context.Context) error {
	there, err := c.list(ctx, "name=^"+strings.ReplaceAll(c.name, ".", `\.`)+"$")
	own, ownErr := c.list(ctx, c.own)
	if err = errors.Join(err, ownErr); err != nil {
		return err
	}
	for id := range there {
		if _, ours := own[id]; !ours {
			return fmt.Errorf("there is a container %s that this resource has not made: remove it or give it another name", c.name)
		}
	}
	if err = c.tool.begin(); err != nil {
		return err
	}
	image := c.properties.Text("Image")
	if _, err = run(ctx, c.env, "podman", "image", "exists", image); err != nil {
		defer types.KeepOn(ctx, c.env, "fetching the image of the container", time.Hour)()
	}
	args := append([]string{"run", "--detach", "--replace", "--name", c.name, "--label", strings.TrimPrefix(c.own, "label="), "--restart", "no"}, c.properties.Texts("Options")...)
	out, err := run(ctx, c.env, "podman", slices.Concat(args, c.secrets, []string{image}, c.properties.Texts("Command"))...)
	if err != nil {
		return err
	}
	warning := ""
	for id := range containerStates(out) { // podman prints the ID
		if err = types.StopAfterClusd(ctx, c.tool.resource, "libpod-"+id+".scope", "libpod-conmon-"+id+".scope"); err != nil {
			warning = "at shutdown, systemd may stop the container before the resources that depend on it: " + err.Error()
		}
	}
	c.env.Status(warning, 0)
	return nil
}

func (c *container) stop(ctx context.Context, force bool) error {
	own, err := c.list(ctx, c.own)
	if err != nil || len(own) == 0 {
		return err
	}
	ids := slices.Collect(maps.Keys(own))
	for id, state := range own {
		if state == "paused" { // podman cannot stop a paused container
			_, _ = run(ctx, c.env, "podman", "unpause", id) // it may be unpaused already
		}
	}
	seconds := c.properties.Number("StopTimeout")
	if seconds == 0 {
		seconds = stopSeconds
	}
	if force {
		seconds = 0
	} else { // StopTimeout may exceed PendingTimeout
		defer types.KeepOn(ctx, c.env, "waiting for the container to stop", time.Duration(seconds)*time.Second)()
	}
	types.ReleaseUnits(ctx, c.tool.resource)
	_, stopped := run(ctx, c.env, "podman", append([]string{"stop", "--ignore", "--time", strconv.FormatUint(uint64(seconds), 10)}, ids...)...)
	_, removed := run(ctx, c.env, "podman", append([]string{"rm", "--force", "--ignore"}, ids...)...)
	if removed == nil { // podman 5 fails to stop a container whose conmon was killed, although it ends
		return nil
	}
	return errors.Join(stopped, removed)
}
