package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Init is the first process of a sandbox. It builds the sandbox that the directory own describes, runs
// the job, and returns the job's exit status.
func Init(own string) int {
	status, err := initialize(own)
	if err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		return 1
	}
	return status
}

func initialize(own string) (int, error) {
	runtime.LockOSThread() // only this thread enters the cgroup namespace, and the job inherits it
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)

	var s settings
	text, err := os.ReadFile(filepath.Join(own, settingsFile))
	if err != nil {
		return 0, err
	}
	if err = json.Unmarshal(text, &s); err != nil {
		return 0, err
	}
	if err = s.Group.enter(); err != nil {
		return 0, err
	}
	if !s.SeesMachine {
		if err = hideMachine(); err != nil {
			return 0, err
		}
	}
	if err = s.mountAll(own); err != nil {
		return 0, err
	}
	if err = setUpNetwork(); err != nil {
		return 0, fmt.Errorf("set up the network: %w", err)
	}
	w, err := watch(s.Source, s.Watched)
	if err != nil {
		return 0, fmt.Errorf("watch the source tree: %w", err)
	}
	defer func() {
		thawBelow(s.Temp)
		_ = detachLoopDevices(s.Temp) // Run does it again, unless its process was killed
	}()
	status, err := s.runJob(signals)
	if err != nil {
		return 0, err
	}
	if text, err = json.Marshal(w.stop()); err != nil {
		return 0, err
	}
	return status, os.WriteFile(filepath.Join(own, openedFile), text, 0o600)
}

// hideMachine makes the thread's cgroups the root of a namespace, and sets up the new PID namespace.
func hideMachine() error {
	if err := unix.Unshare(unix.CLONE_NEWCGROUP); err != nil {
		return os.NewSyscallError("unshare", err)
	}
	// Tests put their process ID into names that no namespace covers, such as the labels of disks.
	// The IDs of two jobs differ if each counts on from its ID on the machine.
	outerPID, err := os.Readlink("/proc/self") // /proc is still the machine's
	if err != nil {
		return err
	}
	return os.WriteFile("/proc/sys/kernel/ns_last_pid", []byte(outerPID), 0)
}

// runJob starts the job's program, and returns its exit status. A signal ends the wait.
func (s settings) runJob(signals <-chan os.Signal) (int, error) {
	cmd := exec.Command(s.Args[0], s.Args[1:]...)
	cmd.Dir, cmd.Env = s.Dir, append(s.Env, "TMPDIR="+s.Temp, "PWD="+s.Dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan unix.WaitStatus, 1)
	go func() { ended <- reapUntil(cmd.Process.Pid) }()
	select {
	case <-signals:
		return 0, errors.New("the job was cancelled")
	case status := <-ended:
		if status.Signaled() {
			fmt.Fprintln(os.Stderr, "signal:", status.Signal())
			return 1, nil
		}
		return status.ExitStatus(), nil
	}
}

// reapUntil reaps the orphans of the namespace until the process pid has ended.
func reapUntil(pid int) (status unix.WaitStatus) {
	for {
		if ended, _ := unix.Wait4(-1, &status, 0, nil); ended == pid { // a signal may interrupt the call
			return status
		}
	}
}

// setUpNetwork starts the loopback interface, and one that leads nowhere. Samba's clients complain
// on a machine that has no other.
func setUpNetwork() error {
	address, err := netlink.ParseAddr("198.19.255.1/24") // RFC 2544 reserves it for tests
	if err != nil {
		return err
	}
	loopback, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	other := &netlink.Bridge{LinkAttrs: netlink.NewLinkAttrs()}
	other.Name = "eth0"
	return errors.Join(netlink.LinkSetUp(loopback), netlink.LinkAdd(other), netlink.AddrAdd(other, address), netlink.LinkSetUp(other))
}
