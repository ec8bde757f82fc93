// Package sandbox runs a test job apart from the machine and from other jobs. It needs root.
//
// A job gets its own mount, network, PID, IPC, UTS and cgroup namespaces, an empty /run and /dev/shm,
// and its own TMPDIR. Its changes to /etc, /var and the source tree stay in overlays. All its
// processes end with it. This keeps tests from disturbing each other; it does not confine a hostile
// program.
package sandbox

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// InitArgument is the argument with which Run starts the current program as the first process of a
// sandbox. The program must then call Init.
const InitArgument = "-sandbox-init"

// Command describes a job.
type Command struct {
	Args    []string
	Env     []string
	Dir     string   // the working directory
	Source  string   // the absolute path of the source tree
	Watched []string // directories, relative to Source, in which opened files are recorded
	Idle    bool     // the job gets only the CPU time that other jobs leave

	// SeesMachine leaves the job in the machine's PID and cgroup namespaces.
	SeesMachine bool
}

// Result describes a job that has ended.
type Result struct {
	Usage
	Opened []string // files and directories, relative to Source; nil if they are not known
	Kept   string   // after a failure, the job's TMPDIR if it has left files there
}

// settings is what Run passes to Init, in the file settingsFile.
type settings struct {
	Command
	Temp  string
	Group Group
}

// The files in a sandbox's own directory.
const (
	settingsFile = "settings.json"
	openedFile   = "opened.json"
)

// stopTimeout is the time that the first process gets to end a cancelled job.
const stopTimeout = 10 * time.Second

// Run runs a job until its program exits or ctx is done. The program writes its output to log.
func Run(ctx context.Context, c Command, log *os.File) (result Result, err error) {
	own, err := os.MkdirTemp("/tmp", "clusd-job-") // an overlay on /var cannot keep its changes in /var/tmp
	if err != nil {
		return result, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(own)) }()
	s := settings{Command: c}
	if s.Temp, err = newTemp(); err != nil {
		return result, err
	}
	if s.Group, err = NewGroup(c.Idle); err != nil {
		return result, errors.Join(err, os.Remove(s.Temp))
	}
	reaped, err := s.run(ctx, own, log)
	result.Usage = s.Group.Usage()
	result.CPU = max(result.CPU, reaped) // a job that sees the machine can leave its cgroup
	err = errors.Join(err, s.Group.Remove(), detachLoopDevices(s.Temp))
	if text, missing := os.ReadFile(filepath.Join(own, openedFile)); missing == nil {
		err = errors.Join(err, json.Unmarshal(text, &result.Opened))
	}
	if err == nil || ctx.Err() != nil {
		return result, errors.Join(err, os.RemoveAll(s.Temp))
	}
	err = errors.Join(err, keepNewTestData(own, s.Temp))
	if os.Remove(s.Temp) != nil { // it is not empty
		result.Kept = s.Temp
	}
	return result, err
}

// newTemp creates a job's TMPDIR. Its name is short, because the paths of Unix sockets must be.
func newTemp() (string, error) {
	for n := 0; ; n++ {
		dir := fmt.Sprint("/tmp/j", n)
		if err := os.Mkdir(dir, 0o700); !errors.Is(err, os.ErrExist) {
			return dir, errors.Join(err, os.Chmod(dir, 0o777|os.ModeSticky))
		}
	}
}

// run runs the first process, and returns the CPU time of all processes that it has reaped.
func (s settings) run(ctx context.Context, own string, log *os.File) (time.Duration, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return 0, err
	}
	if err = os.WriteFile(filepath.Join(own, settingsFile), text, 0o600); err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", InitArgument, own)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Pdeathsig: syscall.SIGTERM, Setsid: true,
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
	}
	if !s.SeesMachine {
		cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWPID
	}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = stopTimeout
	if err = cmd.Run(); cmd.ProcessState == nil {
		return 0, err
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), err
}

// detachLoopDevices detaches the loop devices of the files below dir. No namespace covers them.
func detachLoopDevices(dir string) error {
	var errs []error
	attached, _ := filepath.Glob("/sys/block/loop*/loop/backing_file") // only a bad pattern is an error
	for _, path := range attached {
		isOurs := func() bool {
			file, _ := os.ReadFile(path) // another job may have detached its device
			return strings.HasPrefix(string(file), dir+"/")
		}
		if !isOurs() {
			continue
		}
		device, err := os.Open("/dev/" + strings.Split(path, "/")[3])
		if err != nil {
			continue // the kernel is detaching it
		}
		if isOurs() { // while it is open, it cannot pass to another job
			errs = append(errs, unix.IoctlSetInt(int(device.Fd()), unix.LOOP_CLR_FD, 0))
		}
		errs = append(errs, device.Close())
	}
	return errors.Join(errs...)
}

// keepNewTestData moves the job's changes of the source tree to temp, if they include test data. A
// fuzz target or a property test stores there the input on which it has failed.
func keepNewTestData(own, temp string) error {
	changes, found := upperDirectory(own, sourceLayer), false
	_ = filepath.WalkDir(changes, func(path string, _ os.DirEntry, _ error) error { // it may not exist
		found = found || filepath.Base(path) == "testdata"
		return nil
	})
	if !found {
		return nil
	}
	return os.Rename(changes, filepath.Join(temp, "source"))
}
