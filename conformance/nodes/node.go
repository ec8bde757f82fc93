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

	"clusd/conformance/internal/rawrpc"
)

// Node is the clusd of one host. It is not safe for concurrent use.
type Node struct {
	Name  string // NODE1 and so on
	Index int    // 0 for NODE1
	Host  *Host  // nil if the node uses a loopback address
	Disk  *Disk  // nil unless FaultOptions.Disks is set
	Dir   string // holds the configuration file, the log and StateDir

	// DataDisk is mounted at Dir/data. It is nil unless FaultOptions.DataDisks is set.
	DataDisk *Disk

	// Program is the path of the node's clusd binary. The default is Clusd().
	Program string

	stay      bool
	ownMounts bool
	prelude   string // see Options.Furnish
	witness   bool
	machineID string // see MachineIDFile

	session *rawrpc.Session // kept by Try

	cmd  *exec.Cmd     // the last one started
	done chan struct{} // closed when cmd has exited
}

// Config is the node's configuration file.
func (n *Node) Config() string { return filepath.Join(n.Dir, "clusd.yaml") }

// LogFile is the file that receives the output of clusd.
func (n *Node) LogFile() string { return filepath.Join(n.Dir, "clusd.log") }

// StateDir is clusd's data directory. It is on the node's Disk, if there is one.
func (n *Node) StateDir() string {
	if n.Disk != nil {
		return filepath.Join(n.Disk.Dir, "clusd")
	}
	return filepath.Join(n.Dir, "clusd")
}

// Address is the node's IPv4 address on the first interconnect, or its loopback address.
func (n *Node) Address() string {
	if n.Host == nil {
		return LoopbackAddress(n.Index + 1)
	}
	return n.Host.Address(0).Addr().String()
}

func (n *Node) program() string { return cmp.Or(n.Program, Clusd()) }

// Install replaces the node's binary as a package manager does, without touching its processes.
func (n *Node) Install(binary string) error {
	n.Program = filepath.Join(n.Dir, "clusd.bin")
	partial := n.Program + ".new"
	return errors.Join(Command("", "cp", binary, partial), os.Rename(partial, n.Program))
}

func (n *Node) writeConfig(more string) error {
	if !strings.Contains(more, "resources:") {
		more += "resources:\n  ocf_dir: \"\"\n" // skips loading about a hundred OCF agents
	}
	text := fmt.Sprintf("dir: %q\nnode:\n  name: %s\n  address: %s\nlog:\n  format: json\n%s",
		n.StateDir(), n.Name, n.Address(), more)
	return os.WriteFile(n.Config(), []byte(text), 0o600)
}

// onHost calls fn in the node's network namespace.
func (n *Node) onHost(fn func() error) error {
	if n.Host == nil {
		return fn()
	}
	return n.Host.Do(fn)
}

// Clusd runs a clusd command on the node and returns its output.
func (n *Node) Clusd(input string, args ...string) (out string, err error) {
	err = n.onHost(func() error {
		argv := n.commandLine(args)
		out, err = Output(input, argv[0], argv[1:]...)
		return err
	})
	return out, err
}

// ClusdContext is like Clusd without input, but kills the command when ctx is done.
func (n *Node) ClusdContext(ctx context.Context, args ...string) (out string, err error) {
	err = n.onHost(func() error {
		argv := n.commandLine(args)
		out, err = output(ctx, "", argv[0], argv[1:]...)
		return err
	})
	return out, err
}

// token creates a join token. The node must be serving.
func (n *Node) token() (string, error) {
	out, err := n.Clusd("", "token", "create")
	return strings.TrimSpace(out), err
}

// Join adds the node to the cluster of member. It does not start the node.
func (n *Node) Join(member *Node) error {
	token, err := member.token()
	if err == nil {
		_, err = n.Clusd("", "join", member.Address(), "--token", token)
	}
	return err
}

// Start runs clusd in the background. The kernel kills it when the test's process exits.
func (n *Node) Start() error {
	if n.witness {
		return n.StartWith("witness")
	}
	if n.stay {
		return n.StartWith("run", "--stay")
	}
	return n.StartWith("run")
}

// StartWith is like Start, but takes clusd's command and flags.
func (n *Node) StartWith(args ...string) error {
	cmd, err := n.spawn(args...)
	if err != nil {
		return err
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ExitState has the result
		close(done)
	}()
	n.cmd, n.done = cmd, done
	return nil
}

// spawn starts a clusd command in the node's namespaces and cgroup. The output goes to its log.
func (n *Node) spawn(args ...string) (*exec.Cmd, error) {
	log, err := os.OpenFile(n.LogFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close() //nolint:errcheck // the process has its own descriptor
	argv := slices.Concat([]string{n.program()}, args, []string{"--config", n.Config()})
	if n.prelude != "" {
		argv = append([]string{"sh", "-ec", n.prelude + "\nexec \"$@\"", "sh"}, argv...)
	}
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if n.Host != nil {
		group, err := os.Open(n.Host.Group)
		if err != nil {
			return nil, err
		}
		defer group.Close() //nolint:errcheck // nothing is written
		cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(group.Fd())
	}
	if n.ownMounts {
		cmd.SysProcAttr.Unshareflags = syscall.CLONE_NEWNS // Go also makes the mounts private
	}
	if err := n.onHost(cmd.Start); err != nil {
		return nil, fmt.Errorf("start %s: %w", n.Name, err)
	}
	return cmd, nil
}

// Running reports whether clusd is running.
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

// Process returns the process ID of clusd.
func (n *Node) Process() int { return n.cmd.Process.Pid }

// Signal sends a signal to clusd. It does nothing if clusd has exited.
func (n *Node) Signal(s os.Signal) error {
	if err := n.cmd.Process.Signal(s); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// Kill sends SIGKILL to clusd and waits for its exit.
func (n *Node) Kill() error { return errors.Join(n.Signal(syscall.SIGKILL), n.AwaitExit()) }

// Stop sends SIGTERM to clusd, and returns an error unless it exits successfully.
func (n *Node) Stop() error {
	if err := errors.Join(n.Signal(syscall.SIGTERM), n.AwaitExit()); err != nil {
		return err
	}
	if !n.cmd.ProcessState.Success() {
		return fmt.Errorf("%s stopped with %s", n.Name, n.cmd.ProcessState)
	}
	return nil
}

// Pause sends SIGSTOP to clusd. It does not wait for the stop, which would prolong a timed pause.
func (n *Node) Pause() error { return n.Signal(syscall.SIGSTOP) }

// Resume undoes Pause.
func (n *Node) Resume() error { return n.Signal(syscall.SIGCONT) }

// ExitState describes how clusd exited. It is valid once Running returns false.
func (n *Node) ExitState() *os.ProcessState { return n.cmd.ProcessState }

// AwaitExit waits until clusd has exited.
func (n *Node) AwaitExit() error {
	timer := time.NewTimer(Patience)
	defer timer.Stop()
	select {
	case <-n.done:
		return nil
	case <-timer.C:
		return fmt.Errorf("%s (process %d) did not exit within %s", n.Name, n.cmd.Process.Pid, Patience)
	}
}

// Crash simulates a power failure: the host's interfaces go down and lose their addresses, and all
// its processes are killed. Restart undoes it.
func (n *Node) Crash() error {
	return errors.Join(n.Host.unplug(), n.Host.KillAll(), n.AwaitExit())
}

// Restart boots the host and starts clusd.
func (n *Node) Restart() error { return errors.Join(n.Host.Plug(), n.Start()) }

// KillAll kills all processes of the node's host at once. It leaves the network unchanged.
func (n *Node) KillAll() error { return errors.Join(n.Host.KillAll(), n.AwaitExit()) }

// Processes lists the processes in the network namespace of the host.
func (h *Host) Processes() ([]int, error) {
	var want, have unix.Stat_t
	if err := unix.Stat(netns(h.Namespace), &want); err != nil {
		return nil, err
	}
	// Check every thread: the main thread of an exiting process leaves the namespace while other
	// threads still hold files.
	threads, err := filepath.Glob("/proc/[0-9]*/task/[0-9]*")
	if err != nil {
		return nil, err
	}
	var list []int
	for _, d := range threads {
		if unix.Stat(d+"/ns/net", &have) != nil || have.Ino != want.Ino { // exited, or on another host
			continue
		}
		pid, err := strconv.Atoi(strings.Split(d, "/")[2])
		if err == nil && pid != os.Getpid() && !slices.Contains(list, pid) {
			list = append(list, pid)
		}
	}
	return list, nil
}

// KillAll kills all processes of the host at once. It returns when they have released their files.
func (h *Host) KillAll() error {
	killed := map[int]bool{}
	return Poll(context.Background(), Patience, func() error {
		list, err := h.Processes()
		if err != nil {
			return err
		}
		for _, s := range []syscall.Signal{unix.SIGSTOP, unix.SIGKILL} { // stop first, so that none sees another die
			for _, pid := range list {
				killed[pid] = true
				_ = unix.Kill(pid, s) // it may have exited
			}
		}
		if len(list) > 0 { // they may have started others
			return fmt.Errorf("%d processes ran on %s", len(list), h.Namespace)
		}
		for pid := range killed {
			stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
			threads, terr := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
			if err == nil && terr == nil && (!strings.Contains(string(stat), ") Z ") || len(threads) > 1) {
				return fmt.Errorf("process %d of %s has not exited", pid, h.Namespace)
			}
		}
		return nil
	})
}
