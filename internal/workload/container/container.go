package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"clusd/internal/host/grace"
	"clusd/internal/workload/tool"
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
		if err := checkOption(o); err != nil {
			return err
		}
	}
	return nil
}

// forcedStopTime is how long podman may take to kill and remove a container.
const forcedStopTime = 1500 * time.Millisecond

// stopSeconds is the default of StopTimeout.
const stopSeconds = 10

// container implements Container, using podman. A label distinguishes clusd's containers, which are
// removed when they stop, from an administrator's.
type container struct {
	tool.Steps
	node       string
	secrets    []string // the options that pass the secret variables
	properties types.Properties
	name       string
	own        string // podman filter for this resource's containers

	outputDue    atomic.Bool                        // set by a start; cleared by keepOutput and by a stop
	cancelOutput atomic.Pointer[context.CancelFunc] // interrupts keepOutput

	last     atomic.Pointer[lastRun]   // nil if nothing is known of the volumes
	pausedAt atomic.Pointer[time.Time] // when LastStart last found it paused, or nil
	halted   tool.Symptom
}

var _ types.RestartObserver = (*container)(nil)

func newContainer(env types.Env, r types.Resource) *container {
	c := &container{node: r.Node, properties: r.Properties, name: r.Properties.Text("Name"), own: "label=clusd.resource=" + r.ID}
	// Each running container has a conmon process with the name in its arguments.
	podman := tool.Marker{Program: "podman", Resource: r.ID, MayRun: func() bool { return tool.AnyCommandLineHas("\x00-n\x00" + c.name + "\x00") }}
	for _, variable := range r.SecretVariables() { // podman takes the value from its own environment
		name, _, _ := strings.Cut(variable, "=")
		c.secrets = append(c.secrets, "--env", name)
	}
	c.Steps = tool.Steps{Env: env, Marker: podman, Start: c.start, Stop: c.stop, Running: c.active, Healthy: c.healthy, Kill: c.kill}
	return c
}

// list returns the states of the matching containers by ID.
func (c *container) list(ctx context.Context, filter string) (map[string]string, error) {
	out, err := tool.Run(ctx, c.Env, "podman", "ps", "--all", "--no-trunc", "--format", "{{.ID}} {{.State}}", "--filter", filter)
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

// known returns the IDs of the given containers, and those in the tool's marker.
func (c *container) known(listed map[string]string) []string {
	b, _ := os.ReadFile(c.Marker.File()) // there is none before the start
	all := containerStates(string(b))
	maps.Copy(all, listed)
	return slices.Sorted(maps.Keys(all))
}

// remember adds containers to the marker, so that their processes can be found while podman hangs,
// and after it has removed them from its records.
func (c *container) remember(listed map[string]string) error {
	ids := c.known(listed)
	if slices.Equal(ids, c.known(nil)) {
		return nil
	}
	return errors.Join(os.MkdirAll(tool.MarkerDir, 0o755), os.WriteFile(c.Marker.File(), []byte(strings.Join(ids, "\n")), 0o600))
}

// look reports whether podman lists one of the given containers as running, and whether a container
// of the resource has a process. States such as initialized, paused and stopping count as running.
func (c *container) look(own map[string]string) (listed, populated bool, err error) {
	for _, state := range own {
		listed = listed || !slices.Contains([]string{"created", "configured", "stopped", "exited"}, state)
	}
	pids, err := containerProcesses(c.known(own))
	return listed, len(pids) > 0, err
}

func (c *container) active(ctx context.Context) (bool, error) {
	own, err := c.list(ctx, c.own)
	if err != nil {
		return false, err
	}
	listed, populated, err := c.look(own)
	return listed || populated, err
}

// healthy also asks the kernel, because podman misses the exit of a container whose conmon is dead.
func (c *container) healthy(ctx context.Context) error {
	ctx, cancel := tool.PollContext(ctx)
	defer cancel()
	own, failed := c.list(ctx, c.own)
	listed, populated, err := c.look(own)
	switch {
	case failed != nil && populated:
		return &tool.Error{Tool: "podman", Err: failed}
	case failed != nil:
		return fmt.Errorf("the container has no process, and podman cannot say why: %w", failed)
	case listed && populated:
		c.notePause(slices.Contains(slices.Collect(maps.Values(own)), "paused"))
		return nil
	case err != nil:
		return err
	}
	if !listed && c.outputDue.Load() { // otherwise a stop may have ended it
		c.noteExit()
	}
	err = c.whyGone(ctx)
	c.keepOutput(ctx)
	return err
}

// notePause records whether an administrator has paused the container, which is no failure.
func (c *container) notePause(paused bool) {
	var t types.Trouble
	if paused {
		t = types.Trouble{
			Kind: types.CannotServe, Text: "the container is paused",
			Advice: fmt.Sprintf("unless a backup is being made, on %s, run: podman unpause %s", c.node, c.name),
		}
	}
	c.halted.Note(c.Env, "container", t)
}

// LastStart counts the end of a pause as a start. It asks podman, because polls may be rare.
func (c *container) LastStart(ctx context.Context) (time.Time, error) {
	own, err := c.list(ctx, c.own)
	if slices.Contains(slices.Collect(maps.Values(own)), "paused") {
		c.pausedAt.Store(new(time.Now()))
	}
	if at := c.pausedAt.Load(); at != nil {
		return *at, err
	}
	return time.Time{}, err
}

// Limits on reading the output of a container that has ended.
const (
	keptLines     = 100
	outputTimeout = 2 * time.Second
)

// keepOutput saves the last output of a container that has ended, because the stop removes the
// container with its log.
func (c *container) keepOutput(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, outputTimeout)
	defer cancel()
	c.cancelOutput.Store(&cancel) // first, so that a stop either prevents or interrupts the read
	ids := c.known(nil)
	if len(ids) == 0 || !c.outputDue.Swap(false) {
		return
	}
	args := append([]string{"--log-level=error", "logs", "--tail", strconv.Itoa(keptLines)}, ids...)
	out, err := tool.RunCommand(ctx, c.Env, "podman", types.Command{Args: args, NoWait: true})
	if err != nil { // for example with --log-driver=none; out is then podman's complaint
		return
	}
	keep := types.KeepOutput(c.Env, "container")
	for line := range strings.Lines(out) {
		keep(line)
	}
}

// whyGone returns tool.ErrGone, with the container's exit if podman has recorded one.
func (c *container) whyGone(ctx context.Context) error {
	const mark = "exit:" // podman's warnings are in the same output
	out, _ := tool.Run(ctx, c.Env, "podman", "container", "inspect", "--format", mark+"{{.State.ExitCode}} {{.State.OOMKilled}}", c.name)
	_, fields, _ := strings.Cut(out, mark)
	var exit types.Exit
	if _, err := fmt.Sscan(fields, &exit.Status, &exit.OutOfMemory); err != nil || exit.Status <= 0 {
		return tool.ErrGone
	}
	if exit.Status == exitNotFound && commandWords(c.properties.Texts("Command")) != nil {
		return fmt.Errorf("%w: it %s (if the image has an entrypoint, list each word of Command separately)", tool.ErrGone, exit.Error())
	}
	return fmt.Errorf("%w: it %s", tool.ErrGone, exit.Error())
}

// options returns the user's options for podman run. A restart by podman would hide the failure from
// the cluster, and could follow a stop. So an unhealthy container is killed instead.
func (c *container) options() []string {
	options := slices.Clone(c.properties.Texts("Options"))
	if slices.Contains(options, "--health-on-failure=restart") {
		options = append(options, "--health-on-failure=kill") // the last one counts
	}
	return options
}

func (c *container) start(ctx context.Context) error {
	c.last.Store(nil)
	c.halted.Reset()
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
	if err = c.Marker.Begin(); err != nil {
		return err
	}
	types.SetWork(c.Env, types.Work{Outside: true, Reason: "podman runs the container", ForcedStop: forcedStopTime})
	c.outputDue.Store(true)
	image := c.properties.Text("Image")
	if _, err = tool.Run(ctx, c.Env, "podman", "image", "exists", image); err != nil {
		defer types.KeepOn(ctx, c.Env, "fetching the image of the container", time.Hour)()
	}
	args := append([]string{"run", "--detach", "--replace", "--name", c.name, "--label", strings.TrimPrefix(c.own, "label="), "--restart", "no"}, c.options()...)
	out, err := c.launch(ctx, slices.Concat(args, c.secrets, []string{image}), own)
	if err != nil {
		return err
	}
	created := containerStates(out) // podman prints the ID
	if err = c.remember(created); err != nil {
		return err
	}
	c.findVolumes(ctx, own)
	warning := ""
	for id := range created {
		if err = types.StopAfterClusd(ctx, c.Marker.Resource, "libpod-"+id+".scope", "libpod-conmon-"+id+".scope"); err != nil {
			warning = "at shutdown, systemd may stop the container before the resources that depend on it: " + err.Error()
		}
	}
	c.Env.Status(warning, 0)
	return nil
}

// exitNotFound is the exit status of podman run, and of a shell, for a program that does not exist.
const exitNotFound = 127

// launch runs podman with args and Command. A lone item with spaces may be an argument for the
// image's entrypoint, or a path. It is therefore split only after podman has found no such program,
// at which point nothing has run. earlier holds the containers that the resource had before.
func (c *container) launch(ctx context.Context, args []string, earlier map[string]string) (string, error) {
	command := c.properties.Texts("Command")
	out, err := tool.Run(ctx, c.Env, "podman", slices.Concat(args, command)...)
	if words := commandWords(command); words != nil && tool.ExitStatus(err) == exitNotFound {
		c.last.Store(&lastRun{earlier: earlier, crashed: true})
		if own, _ := c.list(ctx, c.own); len(own) > 0 { // --replace would leave their volumes
			_, _ = tool.Run(ctx, c.Env, "podman", c.removal(slices.Collect(maps.Keys(own))...)...)
		}
		c.last.Store(nil)
		out, err = tool.Run(ctx, c.Env, "podman", slices.Concat(args, words)...)
	}
	if tool.ExitStatus(err) > 0 { // podman has refused, as for a port that is in use
		c.last.Store(&lastRun{earlier: earlier, crashed: true})
	}
	return out, err
}

// kill kills the processes of the remembered containers.
func (c *container) kill() {
	pids, _ := c.processes() // stop reports the error
	grace.Kill(pids)
}

// stop has podman remove the containers, and kills the processes that podman has lost track of, as
// it does when it is killed during a start.
func (c *container) stop(ctx context.Context, force bool) error {
	defer c.last.Store(nil)
	c.outputDue.Store(false)
	if cancel := c.cancelOutput.Load(); cancel != nil { // podman logs may hold the container's lock
		(*cancel)()
	}
	if force && c.removeKnown(ctx) {
		return nil
	}
	own, err := c.list(ctx, c.own)
	if err != nil {
		return err
	}
	ids := c.known(own)
	_ = c.remember(own) // a full /run must not prevent the stop
	if force {
		c.kill() // before a paused container can run again
	}
	if err = c.remove(ctx, own, force); err != nil {
		return err
	}
	return tool.KillUntilGone(ctx, func() ([]int, error) { return containerProcesses(ids) })
}

// exitTimeout is how long removeKnown waits for killed processes. With cgroup v1, those of a paused
// container end only when podman has unpaused it.
const exitTimeout = 200 * time.Millisecond

// removeKnown kills and removes the remembered containers, and reports whether that has worked. It
// runs podman once instead of three times, because the end of a lease leaves about a second.
func (c *container) removeKnown(ctx context.Context) bool {
	ids := c.known(nil)
	brief, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()
	if len(ids) == 0 || tool.KillUntilGone(brief, func() ([]int, error) { return containerProcesses(ids) }) != nil {
		return false
	}
	types.ReleaseUnits(ctx, c.Marker.Resource)
	_, err := tool.Run(ctx, c.Env, "podman", c.removal(ids...)...)
	return err == nil
}

// stopTimeout returns StopTimeout, in seconds.
func (c *container) stopTimeout() uint32 {
	return cmp.Or(c.properties.Number("StopTimeout"), stopSeconds)
}

// remove has podman stop and remove containers, which are given with their states.
func (c *container) remove(ctx context.Context, own map[string]string, force bool) error {
	if len(own) == 0 {
		return nil
	}
	ids := slices.Collect(maps.Keys(own))
	for id, state := range own {
		if state == "paused" { // podman cannot stop a paused container
			_, _ = tool.Run(ctx, c.Env, "podman", "unpause", id) // it may be unpaused already
		}
	}
	seconds := c.stopTimeout()
	if force {
		seconds = 0
	} else { // StopTimeout may exceed PendingTimeout
		defer types.KeepOn(ctx, c.Env, "waiting for the container to stop", time.Duration(seconds)*time.Second)()
	}
	types.ReleaseUnits(ctx, c.Marker.Resource)
	_, stopped := tool.Run(ctx, c.Env, "podman", append([]string{"stop", "--ignore", "--time", strconv.FormatUint(uint64(seconds), 10)}, ids...)...)
	if stopped != nil { // it may still write to its volumes
		c.last.Store(nil)
	}
	_, removed := tool.Run(ctx, c.Env, "podman", c.removal(ids...)...)
	if removed == nil { // podman 5 fails to stop a container whose conmon was killed, although it ends
		return nil
	}
	return errors.Join(stopped, removed)
}
