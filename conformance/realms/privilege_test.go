//go:build system || long

package realms

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// leastPrivilege checks that the network-facing process has only the capabilities to bind ports and
// manage files, and that resource hosts have the service's full set.
func (w *world) leastPrivilege() {
	w.t.Helper()
	service := uint64(1<<unix.CAP_NET_BIND_SERVICE | 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_CHOWN | 1<<unix.CAP_FOWNER | 1<<unix.CAP_FSETID)
	bounding, err := capabilities("self", "CapBnd")
	if err != nil {
		w.t.Fatal(err)
	}
	if fixed, bad := capabilities("self", "NoNewPrivs"); bad != nil || fixed != 0 {
		w.t.Logf("child processes cannot regain capabilities here, so none are dropped: %v", bad)
		service = bounding
	}
	service &= bounding
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", w.node.Process.Pid))
	if err != nil || len(threads) < 2 {
		w.t.Fatalf("threads of the node: %v, %v", threads, err)
	}
	for _, thread := range threads {
		has, err := capabilities(strings.TrimPrefix(thread, "/proc/"), "CapPrm")
		if err == nil && has != service { // the thread may have ended
			w.t.Errorf("a thread of the node has capabilities %#x, want %#x", has, service)
		}
	}
	w.until(func() error {
		hosts := 0
		list, _ := w.try("", "pgrep", "-f", "^"+w.program("clusd")+" (guardian|resource-host)") // which fails when there is none
		for _, pid := range strings.Fields(list) {
			has, err := capabilities(pid, "CapEff")
			if err == nil && has != bounding {
				err = fmt.Errorf("process %s has capabilities %#x, want %#x", pid, has, bounding)
			}
			if err != nil {
				return err
			}
			hosts++
		}
		if hosts < 2 {
			return fmt.Errorf("%d processes of guardian and hosts", hosts)
		}
		return nil
	})
}

// capabilities reads a capability set of a process or thread.
func capabilities(id, set string) (uint64, error) {
	status, err := os.ReadFile("/proc/" + id + "/status")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), set+":\t")
	text, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseUint(text, 16, 64)
}

// TestUnitDenies checks that a resource's process cannot set the clock, even as root. It must still
// be able to load modules if root can, because agents do that. The attempts change nothing, because
// they pass neither a time nor a module.
func TestUnitDenies(t *testing.T) {
	const program = "CLUSD_TEST_RESOURCE" // set in the child; holds the result of loading a module without the unit's limits
	clock, module := unix.Settimeofday(nil), unix.InitModule(nil, "")
	if want := os.Getenv(program); want != "" {
		if !errors.Is(clock, unix.EPERM) {
			t.Errorf("set the clock: %v", clock)
		}
		if got := fmt.Sprint(module); got != want {
			t.Errorf("load a module: %s, want %s", got, want)
		}
		return
	}
	if clock != nil {
		t.Logf("the clock cannot be set here even without the unit, so this check is weak: %v", clock)
	}
	unit, err := os.ReadFile("../../cmd/clusd/clusd.service")
	if err != nil {
		t.Fatal(err)
	}
	set := "-all"
	for _, line := range regexp.MustCompile(`(?m)^CapabilityBoundingSet=.*`).FindAllString(string(unit), -1) {
		set += strings.ToLower(strings.NewReplacer("CapabilityBoundingSet=CAP_", ",+", " CAP_", ",+").Replace(line))
	}
	cmd := exec.Command("setpriv", "--bounding-set="+set, os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), program+"="+fmt.Sprint(module))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("with the capabilities %s: %v\n%s", set, err, out)
	}
}
