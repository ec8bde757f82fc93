package guest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"clusd/internal/workload/tool"
)

// libvirt answers from its records, which can be wrong, and it can hang. This file finds a guest's
// process in the kernel.

// qemuNames returns the forms in which a domain's name appears in the command line of its QEMU.
func qemuNames(domain string) []string {
	name := "\x00guest=" + strings.ReplaceAll(domain, ",", ",,")
	return []string{name + ",", name + "\x00"}
}

// process identifies a process, although its PID may be used again.
type process struct {
	PID     int    `json:"pid"`
	Started uint64 `json:"started"` // in clock ticks since the boot
}

// identify returns the process with a PID, and reports whether any of its threads has not ended.
func identify(pid int) (p process, lives bool) {
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return p, false
	}
	stat, err := proc.Stat()
	return process{PID: pid, Started: stat.Starttime}, err == nil && !tool.HasEnded(stat)
}

func (p process) hasEnded() bool {
	now, lives := identify(p.PID)
	return !lives || now != p
}

// currentQEMU returns the process that libvirt's PID file names, if that runs the domain. The name
// alone would also match the guest of a user's own libvirt.
func currentQEMU(domain string) (p process, found bool) {
	b, _ := os.ReadFile("/run/libvirt/qemu/" + domain + ".pid") // on failure, Atoi fails below
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil {
		return p, false
	}
	p, lives := identify(pid)
	return p, lives && tool.CommandLineHas(fmt.Sprintf("/proc/%d/cmdline", pid), qemuNames(domain))
}

// trackQEMU returns the PIDs of a domain of qemu:///system, and records them for later calls.
//
// A QEMU that is ending has no command line, and libvirt removes its PID file. But a thread may still
// wait for its storage, and write to it later. Only the record finds such a process.
func trackQEMU(domain string) (pids []int) {
	file := filepath.Join(tool.MarkerDir, domain+".qemu")
	var recorded []process
	if r := readRecord[[]process](file); r != nil {
		recorded = *r
	}
	living := slices.DeleteFunc(slices.Clone(recorded), process.hasEnded)
	if p, found := currentQEMU(domain); found && !slices.Contains(living, p) {
		living = append(living, p)
	}
	switch { // after a failure, the next call tries again
	case slices.Equal(living, recorded):
	case len(living) == 0:
		_ = removeFile(file)
	default:
		_ = writeRecord(file, living)
	}
	for _, p := range living {
		pids = append(pids, p.PID)
	}
	return pids
}
