//go:build system || long

package twin

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"clusd/conformance/nodes"
)

// preinst begins the command line of the script that dpkg runs before it unpacks a package.
const preinst = "/bin/sh\x00/var/lib/dpkg/tmp.ci/preinst\x00"

// view is what the host's kernel shows of a machine at one moment.
type view struct {
	processes []process
	mounts    string // its mountinfo
	sockets   string // its table of TCP sockets over IPv4
}

type process struct {
	instance
	command string
}

// instance is a process, a mount or a socket. Its ID is the host's, and is 0 if there is none.
type instance struct {
	id     int
	frozen bool
}

// look reads a machine from the host. Its processes and control groups come and go meanwhile, so a
// file that cannot be read counts as empty.
func look(m *nodes.Machine) (v view) {
	read := func(path ...string) string {
		text, _ := os.ReadFile(filepath.Join(path...))
		return string(text)
	}
	_ = filepath.WalkDir(m.Host.Group, func(group string, entry fs.DirEntry, _ error) error {
		if entry == nil || !entry.IsDir() {
			return nil
		}
		ids := strings.Fields(read(group, "cgroup.procs"))
		frozen := len(ids) > 0 && strings.Contains(read(group, "cgroup.events"), "frozen 1")
		for _, id := range ids {
			v.processes = append(v.processes, process{instance{number(id), frozen}, read("/proc", id, "cmdline")})
		}
		return nil
	})
	if proc := m.Proc(); proc != "" {
		v.mounts = read(proc, "mountinfo")
		v.sockets = read(proc, "net/tcp")
	}
	return v
}

// copyOf returns what a restart of the workload replaces: its process, or the socket that starts
// it.
func (v view) copyOf(load workload) instance {
	if load.onDemand {
		return v.listener(load.port)
	}
	return v.process(load.process)
}

// partsOf returns all that may be at work on only one node, by name.
func (v view) partsOf(load workload) map[string]instance {
	parts := map[string]instance{serverPart: v.process(load.process)}
	if load.worker != "" {
		parts[workerPart] = v.process(load.worker)
	}
	if load.mount != "" {
		parts[mountPart] = v.mount(load.mount)
	}
	return parts
}

// process returns the oldest process whose command line begins with a prefix.
func (v view) process(prefix string) (oldest instance) {
	var oldestStart int
	for _, p := range v.processes {
		if !strings.HasPrefix(p.command, prefix) {
			continue
		}
		start, exists := startOf(p.id)
		older := cmp.Or(cmp.Compare(start, oldestStart), cmp.Compare(p.id, oldest.id)) < 0
		if exists && (oldest.id == 0 || older) {
			oldest, oldestStart = p.instance, start
		}
	}
	return oldest
}

func (v view) mount(point string) instance {
	const idField, pointField = 0, 4
	for line := range strings.Lines(v.mounts) {
		if fields := strings.Fields(line); slices.Index(fields, point) == pointField {
			return instance{id: number(fields[idField])}
		}
	}
	return instance{}
}

func (v view) listener(port uint16) instance {
	const inodeField = 9
	listening := fmt.Sprintf(":%04X 00000000:0000 0A ", port)
	for line := range strings.Lines(v.sockets) {
		if strings.Contains(line, listening) {
			return instance{id: number(strings.Fields(line)[inodeField])}
		}
	}
	return instance{}
}

// startOf returns the start of a process in ticks since the host's boot.
func startOf(pid int) (start int, exists bool) {
	const startField = 21 // no name of a workload's process has a space
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(stat))
	if len(fields) <= startField {
		return 0, false
	}
	return number(fields[startField]), true
}

// number reads a number that the kernel has written.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}
