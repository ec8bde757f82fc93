package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Node is one host's clusd. It is driven by one goroutine.
type Node struct {
	Name string // NODE1 and so on
	Host *Host
	Dir  string // of its files: configuration and log, and clusd's own below

	// Program is the path of the node's clusd binary. The default is Clusd().
	Program string

	ownMounts bool
	furnish   string

	cmd  *exec.Cmd     // the last one started
	done chan struct{} // closed when it has ended
}

// Config is the node's configuration file.
func (n *Node) Config() string  { return filepath.Join(n.Dir, "clusd.yaml") }
func (n *Node) logFile() string { return filepath.Join(n.Dir, "clusd.log") }

func (n *Node) program() string { return cmp.Or(n.Program, Clusd()) }

func (n *Node) writeConfig(more string) error {
	if !strings.Contains(more, "resources:") {
		more += "resources:\n  ocf_dir: \"\"\n" // a hundred agents are nothing to a test that does not run them
	}
	text := fmt.Sprintf("dir: %q\nnode:\n  name: %s\n  address: %s\nlog:\n  format: json\n%s",
		filepath.Join(n.Dir, "clusd"), n.Name, n.Host.Address(0).Addr(), more)
	return errors.Join(os.MkdirAll(n.Dir, 0o700), os.WriteFile(n.Config(), []byte(text), 0o600))
}

// Clusd runs a command of clusd on the node and gives what it printed.
func (n *Node) Clusd(input string, args ...string) (out string, err error) {
	err = n.Host.Do(func() error {
		out, err = Output(input, n.program(), append(args, "--config", n.Config())...)
		return err
	})
	return out, err
}

// Start runs clusd, which dies with the process of the test.
func (n *Node) Start() error {
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() //nolint:errcheck // the process has its own
	group, err := os.Open(n.Host.Group)
	if err != nil {
		return err
	}
	defer group.Close() //nolint:errcheck // only a place
	cmd := exec.Command("sh", "-ec", n.furnish+"\nexec \"$@\"", "sh", n.program(), "run", "--config", n.Config())
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true, UseCgroupFD: true, CgroupFD: int(group.Fd())}
	if n.ownMounts {
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // without a way back: the runtime makes them private
	}
	if err := n.Host.Do(cmd.Start); err != nil {
		return fmt.Errorf("start %s: %w", n.Name, err)
	}
	done := make(chan struct{})
	go func() {
		// How it ended is in cmd.ProcessState.
		_ = cmd.Wait()
		close(done)
	}()
	n.cmd, n.done = cmd, done
	return nil
}

// Running tells whether clusd runs.
func (n *Node) Running() bool {
	if n.cmd == nil {
		return false
	}
	select {
	case <-n.done:
		return false
	default:
		return true
	}
}

// Process is the process id of clusd.
func (n *Node) Process() int { return n.cmd.Process.Pid }

// Signal does nothing to a process that has ended.
func (n *Node) Signal(s os.Signal) error {
	if err := n.cmd.Process.Signal(s); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Kill ends clusd at once, as kill -9.
func (n *Node) Kill() error { return errors.Join(n.Signal(syscall.SIGKILL), n.ended()) }

// Stop ends clusd as an administrator does; it must end cleanly.
func (n *Node) Stop() error {
	if err := errors.Join(n.Signal(syscall.SIGTERM), n.ended()); err != nil {
		return err
	}
	if !n.cmd.ProcessState.Success() {
		return fmt.Errorf("%s stopped with %s", n.Name, n.cmd.ProcessState)
	}
	return nil
}

func (n *Node) ended() error {
	timer := time.NewTimer(Patience)
	defer timer.Stop()
	select {
	case <-n.done:
		return nil
	case <-timer.C:
		return fmt.Errorf("%s (process %d) has not ended within %s", n.Name, n.cmd.Process.Pid, Patience)
	}
}

// Crash is a power failure: the host is off the network, has no addresses, and all that runs on it is dead. Restart ends it.
func (n *Node) Crash() error {
	off := ""
	for k := range n.Host.links {
		off += fmt.Sprintf("link set eth%d down\naddr flush dev eth%[1]d\n", k)
	}
	return errors.Join(Command(off, "ip", "-n", n.Host.Namespace, "-batch", "-"), n.Host.KillAll(), n.ended())
}

// Restart boots the host and starts clusd.
func (n *Node) Restart() error { return errors.Join(n.Host.Plug(), n.Start()) }

// KillAll kills all processes of the host at once, and leaves its network as it is.
func (n *Node) KillAll() error { return errors.Join(n.Host.KillAll(), n.ended()) }

// Processes lists the processes in the network namespace of the host.
func (h *Host) Processes() ([]int, error) {
	var want, have unix.Stat_t
	if err := unix.Stat(netns(h.Namespace), &want); err != nil {
		return nil, err
	}
	// Each thread by itself: the first one of a process that is ending is in no namespace any more when others still hold files.
	threads, err := filepath.Glob("/proc/[0-9]*/task/[0-9]*")
	if err != nil {
		return nil, err
	}
	var list []int
	for _, d := range threads {
		if unix.Stat(d+"/ns/net", &have) != nil || have.Ino != want.Ino { // it has ended
			continue
		}
		pid, err := strconv.Atoi(strings.Split(d, "/")[2])
		if err == nil && pid != os.Getpid() && !slices.Contains(list, pid) {
			list = append(list, pid)
		}
	}
	return list, nil
}

// KillAll kills all processes of the host at once. It returns when none of them holds on to anything.
func (h *Host) KillAll() error {
	killed := map[int]bool{}
	return Poll(context.Background(), Patience, func() error {
		list, err := h.Processes()
		if err != nil {
			return err
		}
		for _, s := range []syscall.Signal{unix.SIGSTOP, unix.SIGKILL} { // so that none sees another die
			for _, pid := range list {
				killed[pid] = true
				_ = unix.Kill(pid, s) // those that have ended are no more
			}
		}
		if len(list) > 0 { // they may have started others
			return fmt.Errorf("%d processes ran on %s", len(list), h.Namespace)
		}
		for pid := range killed {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			threads, terr := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
			if err == nil && terr == nil && (!strings.Contains(string(stat), ") Z ") || len(threads) > 1) {
				return fmt.Errorf("process %d of %s has not ended", pid, h.Namespace)
			}
		}
		return nil
	})
}
