package types

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/host/docker"
)

// These troubles are set-ups of outside work that function until a fault, and that clusd cannot
// cure.

// policyTrouble warns of containers that their engine would start at boot. clusd leaves the policy
// alone while they run, because a stack may rely on it to wait for a database or to recycle
// workers.
func policyTrouble(engine docker.Engine, own []docker.Container) Trouble {
	var names []string
	for _, c := range own {
		if c.Policy != "" && (engine == docker.Docker || c.Policy == "always") {
			names = append(names, c.Name)
		}
	}
	if len(names) == 0 {
		return Trouble{}
	}
	return Trouble{
		Kind:   InDanger,
		Text:   "if its node boots after a crash, a restart policy starts a second copy of " + someOf(names),
		Advice: `set restart: "no" in the Compose file on every node, or remove --restart from the unit; then restart the resource`,
	}
}

// volumeTrouble warns of files in volumes, which no other node has.
func volumeTrouble(own []docker.Container) Trouble {
	var places []string
	for _, c := range own {
		for _, v := range c.Volumes {
			if v.OnNode() && v.HasFiles() {
				places = append(places, c.Name+":"+v.Target)
			}
		}
	}
	if len(places) == 0 {
		return Trouble{}
	}
	return Trouble{
		Kind:   InDanger,
		Text:   "its files in " + someOf(places) + " are on no disk of the cluster, so a move leaves them behind",
		Advice: "replace the volume by a directory on such a disk, and copy the files there; use a tmpfs if they do not matter",
	}
}

// someOf names the first few items of a list, in an order that does not change.
func someOf(items []string) string {
	const most = 3
	slices.Sort(items)
	if len(items) > most {
		return strings.Join(items[:most], ", ") + " and others"
	}
	return strings.Join(items, " and ")
}

func unknownStack(unit string) Trouble {
	return Trouble{
		Kind:   InDanger,
		Text:   "clusd cannot tell the containers of " + unit + ", so a wrong Compose file would block its stop",
		Advice: "call Compose itself in ExecStart= and ExecStop=, with --file and --project-name; then restart the resource",
	}
}

// noteHiddenStack warns of a unit that runs Compose from a script. It knows such a unit by a
// project in the directory of the unit or of the script.
func (u *unit) noteHiddenStack(ctx context.Context, p unitProperties) {
	isDocker := func(name string) bool { return slices.Contains(docker.Units, name) }
	if !slices.ContainsFunc(slices.Concat(property[[]string](p, "After"), property[[]string](p, "Requires")), isDocker) {
		return
	}
	directories := []string{filepath.Clean(strings.TrimPrefix(property[string](p, "WorkingDirectory"), "!"))}
	for _, c := range p.stopCommands() {
		directories = append(directories, filepath.Dir(c.path))
	}
	ctx, cancel := context.WithTimeout(ctx, engineTime)
	defer cancel()
	all, err := docker.Docker.List(ctx)
	if err != nil {
		return
	}
	var trouble Trouble
	if slices.ContainsFunc(all, func(c docker.Container) bool { return c.Running && slices.Contains(directories, c.Directory) }) {
		trouble = unknownStack(u.name)
	}
	SetTrouble(u.env, "containers of "+u.name, trouble)
}

// handoverCommand matches a command line that has another program start a unit or a guest.
var handoverCommand = regexp.MustCompile(
	`(^|[\s;&|(]|bin/)((systemctl|virsh|machinectl|lxc|incus|VBoxManage)\s+(\S+\s+)*(start|startvm|create|launch)|lxc-start)\s`)

// noteHandover warns of a unit that hands its work to a daemon, and whose stop would not notice if
// that work went on.
func (u *unit) noteHandover(p unitProperties) {
	handsOver := func(c unitCommand) bool {
		return handoverCommand.MatchString(c.String()) ||
			c.usesContainer() && strings.Contains(c.String(), "docker") && p.engineCommands().Engine == ""
	}
	provesStop := slices.ContainsFunc(p.stopCommands(), func(c unitCommand) bool { return !c.mayFail })
	var trouble Trouble
	if !provesStop && !u.declaredInside() && slices.ContainsFunc(p.commands("ExecStart"), handsOver) {
		trouble = Trouble{
			Kind:   InDanger,
			Text:   fmt.Sprintf("%s hands its work to a daemon and has no stop command that must succeed, so a move can leave a second copy", u.name),
			Advice: `add an ExecStop= without the prefix "-" that ends the work, and that succeeds when nothing runs`,
		}
	}
	SetTrouble(u.env, "handover of "+u.name, trouble)
}
