package types

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/grace"
)

// unitProcesses are the processes of a unit at one moment.
type unitProcesses struct {
	inside []int // in its control group
	// Started by the unit, but in another control group: podman's containers, and the sessions of su
	// and sudo. The sessions of a login service are its users', and do not count.
	outside []int
}

// containerMonitor is the parent of a container of podman. It stays in the unit's control group.
const containerMonitor = "conmon"

func (p unitProperties) processes() unitProcesses {
	found := unitProcesses{inside: unitCgroup(p["ControlGroup"]).processes()}
	slices.Sort(found.inside)
	add := func(pid int) {
		if _, inside := slices.BinarySearch(found.inside, pid); !inside && !exited(pid) {
			found.outside = append(found.outside, processTree(pid)...)
		}
	}
	if main := property[uint32](p, "MainPID"); main != 0 {
		add(int(main))
	}
	for _, pid := range found.inside {
		for _, child := range children(pid) {
			if named(pid, containerMonitor) || named(child, "su", "sudo", "runuser") {
				add(child)
			}
		}
	}
	return found
}

// usesContainers reports whether the unit's commands or processes are those of a container engine.
func (p unitProperties) usesContainers(running unitProcesses) bool {
	return slices.ContainsFunc(append(p.commands("ExecStart"), p.stopCommands()...), unitCommand.usesContainer) ||
		slices.ContainsFunc(running.inside, func(pid int) bool {
			return named(pid, containerMonitor, "podman", "docker", "docker-compose", "nerdctl")
		})
}

// kill kills the processes, except for a running stop command. p must have been read after the
// processes were listed, so that the list has no stop command that p does not name.
func (running unitProcesses) kill(p unitProperties) { grace.Kill(running.withoutStopCommand(p)) }

// killAfter is kill with a delay. It leaves the monitors of containers to a stop command that may
// have begun meanwhile.
func (running unitProcesses) killAfter(delay time.Duration, p unitProperties) (cancel func()) {
	pids := slices.DeleteFunc(running.withoutStopCommand(p), func(pid int) bool { return named(pid, containerMonitor) })
	timer := time.AfterFunc(delay, func() { grace.Kill(pids) })
	return func() { timer.Stop() }
}

// withoutStopCommand returns the processes that no running stop command consists of or needs.
func (running unitProcesses) withoutStopCommand(p unitProperties) []int {
	var spared []int
	command := int(property[uint32](p, "ControlPID"))
	if p.runsStopCommand() && command != 0 {
		spared = processTree(command)
		for _, pid := range running.inside {
			// podman's stop command waits for the monitor to report the container's end.
			if session, _ := unix.Getsid(pid); session == command || named(pid, containerMonitor) {
				spared = append(spared, pid)
			}
		}
	}
	return slices.DeleteFunc(slices.Concat(running.outside, running.inside), func(pid int) bool { return slices.Contains(spared, pid) })
}

// readPIDs returns the process IDs in a file. A file that is gone has none.
func readPIDs(file string) (pids []int) {
	text, _ := os.ReadFile(file)
	for field := range strings.FieldsSeq(string(text)) {
		if pid, _ := strconv.Atoi(field); pid > 0 { // 0 is in another PID namespace
			pids = append(pids, pid)
		}
	}
	return pids
}

func children(pid int) (pids []int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid)) // the pattern is valid
	for _, file := range files {
		pids = append(pids, readPIDs(file)...)
	}
	return pids
}

// processTree returns a process and its descendants.
func processTree(pid int) []int {
	tree := []int{pid}
	for i := 0; i < len(tree); i++ {
		tree = append(tree, children(tree[i])...)
	}
	return tree
}

func named(pid int, names ...string) bool {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid)) // it may have exited
	return slices.Contains(names, strings.TrimSpace(string(name)))
}

// exited reports whether a process is gone, or only waits for its parent.
func exited(pid int) bool {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	return err != nil || strings.Contains(string(status), "\nState:\tZ") && strings.Contains(string(status), "\nThreads:\t1\n")
}
