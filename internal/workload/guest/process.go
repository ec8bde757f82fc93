package guest

import (
	"fmt"
	"os"
	"strconv"
	"strings"

	"clusd/internal/workload/tool"
)

// libvirt answers from its records, which can be wrong, and it can hang. This file finds a guest's
// process in the kernel.

// qemuNames returns the forms in which a domain's name appears in the command line of its QEMU.
func qemuNames(domain string) []string {
	name := "\x00guest=" + strings.ReplaceAll(domain, ",", ",,")
	return []string{name + ",", name + "\x00"}
}

// qemuProcesses returns the QEMU that runs a domain of qemu:///system, if there is one. The name
// alone would also match the guest of a user's own libvirt.
func qemuProcesses(domain string) []int {
	b, _ := os.ReadFile("/run/libvirt/qemu/" + domain + ".pid") // on failure, Atoi fails below
	pid, err := strconv.Atoi(strings.TrimSpace(string(b)))
	if err != nil || !tool.CommandLineHas(fmt.Sprintf("/proc/%d/cmdline", pid), qemuNames(domain)) {
		return nil
	}
	return []int{pid}
}
