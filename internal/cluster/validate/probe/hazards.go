package probe

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"clusd/internal/api/health"
	"clusd/internal/host/savedscript"
	"clusd/internal/host/unitgate"
	"clusd/resmon/types"
)

// This file finds what lets a program or a script run twice, or keeps it from being stopped. None
// of that keeps the resource from starting.

// hazards finds the hazards of resources on one machine.
type hazards struct {
	*machine
	names map[string][]string // the PIDs by the name of the process; nil until they are needed
	boot  map[string]bool     // the enabled init scripts; likewise
}

// of returns the hazard of a resource. Its Problem is "" if there is none.
func (h *hazards) of(r *resource) health.Obstacle {
	switch strings.ToLower(r.kind) {
	case "generic application":
		return h.secondProcess(r.properties.Text("CommandLine"))
	case "generic script":
		return h.failingStop(r.properties.Text("ScriptFilepath"))
	case "generic service":
		return h.initScript(r.properties.Text("ServiceName"))
	}
	return health.Obstacle{}
}

func hazard(problem, advice string) health.Obstacle {
	return health.Obstacle{Problem: shorten(problem), Advice: shorten(advice), Doubt: true, Hazard: true}
}

// initScript checks a service on a machine without systemd, where nothing can reserve it.
func (h *hazards) initScript(name string) health.Obstacle {
	if _, err := os.Stat(filepath.Join(h.root, unitgate.RuntimeDir)); err == nil {
		return health.Obstacle{}
	}
	if h.boot == nil {
		h.boot = h.enabledServices()
	}
	if h.boot[name] {
		return hazard("its init script is enabled there, so the next boot starts a second copy", "run update-rc.d "+name+" disable there")
	}
	return h.failingStop(filepath.Join(h.root, "etc/init.d", name))
}

// failingStop reports a script whose stop has failed when clusd repeated it.
func (h *hazards) failingStop(path string) health.Obstacle {
	if _, err := h.stat(path); err != nil {
		return health.Obstacle{}
	}
	if savedscript.New(filepath.Join(h.root, savedscript.Dir), "", "", path).Repetition() != savedscript.Failed {
		return health.Obstacle{}
	}
	return hazard("the stop of "+path+" fails when nothing runs, so a crash would block the group, and reset a node with fencing",
		"make the stop succeed when nothing runs; clusctl resource logs shows its error")
}

// secondProcess reports a process that has the command line of a Generic Application, and that no
// clusd has started. It may have other work, so nothing stops it.
func (h *hazards) secondProcess(line string) health.Obstacle {
	args, err := types.SplitCommand(line)
	if err != nil {
		return health.Obstacle{}
	}
	args = withoutWrapper(args)
	const maxName = 15 // of a process
	name := filepath.Base(args[0])
	for _, pid := range h.processes(name[:min(len(name), maxName)]) {
		if h.runsOutside(pid, args) {
			return hazard("a process that the cluster has not started has its command line",
				"end that process, and disable the unit or job that starts it")
		}
	}
	return health.Obstacle{}
}

// withoutWrapper returns the arguments of the program that setpriv or env turns into.
func withoutWrapper(args []string) []string {
	if !slices.Contains([]string{"setpriv", "env"}, filepath.Base(args[0])) {
		return args
	}
	if i := slices.IndexFunc(args[1:], filepath.IsAbs); i >= 0 {
		return args[1+i:]
	}
	return args
}

// processes returns the PIDs of the processes with a name. Unlike the arguments, the name can be
// read from a process that hangs.
func (h *hazards) processes(name string) []string {
	if h.names != nil {
		return h.names[name]
	}
	h.names = map[string][]string{}
	entries, _ := os.ReadDir(filepath.Join(h.root, "proc")) // without /proc, clusd does not run
	for _, e := range entries {
		if comm := h.readProcess(e.Name(), "comm"); comm != nil {
			key := strings.TrimSuffix(string(comm), "\n")
			h.names[key] = append(h.names[key], e.Name())
		}
	}
	return h.names[name]
}

// readProcess returns a file of a process, or nil if the process is gone or belongs to another
// user.
func (h *hazards) readProcess(pid, file string) []byte {
	b, err := os.ReadFile(filepath.Join(h.root, "proc", pid, file))
	if err != nil {
		return nil
	}
	return b
}

// runsOutside reports whether a process has the given arguments and is in no resource's scope. An
// interpreter may precede the arguments.
func (h *hazards) runsOutside(pid string, args []string) bool {
	want := "\x00" + strings.Join(args, "\x00") + "\x00"
	if !strings.HasSuffix("\x00"+string(h.readProcess(pid, "cmdline")), want) {
		return false
	}
	environ, cgroup := h.readProcess(pid, "environ"), h.readProcess(pid, "cgroup")
	inScope := bytes.Contains(environ, []byte("CLUSD_SCOPE=")) || scopeCgroup.Match(cgroup)
	return environ != nil && cgroup != nil && !inScope
}

// scopeCgroup matches the cgroup of a resource of any node. Several nodes may share a machine.
var scopeCgroup = regexp.MustCompile(`/clusd-\d+-[0-9a-f]+/`)
