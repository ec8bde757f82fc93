package nodes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Settings of cmd/clusd/clusd.service.
const (
	restartDelay = time.Second     // RestartSec
	stopTimeout  = 5 * time.Minute // TimeoutStopSec
)

// restarts reports whether the unit starts clusd again after an exit: see Restart and
// RestartPreventExitStatus there.
func restarts(state *os.ProcessState) bool {
	return !slices.Contains([]int{0, 3, 5, 6}, state.ExitCode())
}

// prepareService gives a node the arguments of the unit, a machine ID, and what a machine loses
// when it boots.
func (n *Node) prepareService(furnish string) error {
	n.stay, n.ownMounts = true, true
	n.prelude = fmt.Sprintf("mount --bind '%s/id' /proc/sys/kernel/random/boot_id; mount --bind '%[1]s/run' /run\n", n.bootDir())
	n.machineID = filepath.Join(n.Dir, "machine-id")
	n.prelude += fmt.Sprintf("mount --bind '%s' /etc/machine-id\n", n.machineID) + furnish
	id := fmt.Appendf(nil, "%016x%016x\n", rand.Uint64(), rand.Uint64())
	return errors.Join(os.WriteFile(n.machineID, id, 0o644), n.boot())
}

// MachineIDFile returns the file that the node sees as /etc/machine-id.
func (n *Node) MachineIDFile() string { return cmp.Or(n.machineID, "/etc/machine-id") }

// commandLine returns the command line of a clusd command that sees the node's machine ID and boot ID.
func (n *Node) commandLine(args []string) []string {
	argv := slices.Concat([]string{n.program()}, args, []string{"--config", n.Config()})
	if n.machineID == "" {
		return argv
	}
	const script = `mount --bind "$0" /etc/machine-id; mount --bind "$1" /proc/sys/kernel/random/boot_id; shift; exec "$@"`
	return append([]string{"unshare", "--mount", "sh", "-ec", script, n.machineID, n.bootDir() + "/id"}, argv...)
}

func (n *Node) bootDir() string { return filepath.Join(n.Dir, "boot") }

// RunDir returns the directory that a node with FaultOptions.Services sees as /run.
func (n *Node) RunDir() string { return filepath.Join(n.bootDir(), "run") }

// boot gives the node a new boot ID and an empty /run.
func (n *Node) boot() error {
	id, err := os.ReadFile("/proc/sys/kernel/random/uuid")
	return errors.Join(err, os.RemoveAll(n.bootDir()), os.MkdirAll(n.RunDir(), 0o755), os.WriteFile(n.bootDir()+"/id", id, 0o444))
}

// Service runs the clusd of a node as systemd runs cmd/clusd/clusd.service. It runs `clusd sweep`
// after each exit, and restarts clusd after a failure. Stop and Kill do not wait for clusd, which
// may be blocked on its disk. A Service is safe for concurrent use.
type Service struct {
	node  *Node
	wg    sync.WaitGroup
	ended <-chan struct{} // closed when the test ends

	mu     sync.Mutex     // guards what follows, and the node's process
	wanted bool           // clusd should run
	sent   syscall.Signal // by which the current process was told to end; 0 if it was not
	off    bool           // the machine has no power
	idle   chan struct{}  // closed when neither clusd nor its sweep runs, and no restart is due
	exits  []Exit
	err    error // of a start or sweep in the background
}

// Exit describes an exit of clusd that was not the expected result of Stop, Kill or PowerOff.
type Exit struct {
	At    time.Time
	State *os.ProcessState
}

// Supervise takes over a running node of FaultOptions.Services until the test ends. Meanwhile, do
// not use the methods of the node that start, signal or wait for its process.
func Supervise(tb testing.TB, n *Node) *Service {
	tb.Helper()
	s := &Service{node: n, wanted: true, idle: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	s.ended = ctx.Done()
	s.wg.Go(s.watch)
	tb.Cleanup(func() {
		cancel()
		if err := errors.Join(n.Disk.Thaw(), n.thawData(), n.Disk.Unthrottle()); err != nil {
			tb.Error(err)
		}
		s.wg.Wait()
	})
	return s
}

func (n *Node) thawData() error {
	if n.DataDisk == nil {
		return nil
	}
	return n.DataDisk.Thaw()
}

// watch follows the node's process and its successors until the service is idle.
func (s *Service) watch() {
	for again := true; again; {
		s.mu.Lock()
		done := s.node.done
		s.mu.Unlock()
		select {
		case <-done:
			again = s.afterExit()
		case <-s.ended:
			return
		}
	}
}

// afterExit sweeps, and starts clusd again if that is due. It reports whether it has.
func (s *Service) afterExit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	state, delay := s.node.ExitState(), time.Duration(0)
	if !s.expected(state) {
		s.exits = append(s.exits, Exit{time.Now(), state})
	}
	if s.sent == 0 {
		s.wanted, delay = restarts(state), restartDelay
	}
	if !s.off {
		s.sweep()
	}
	if s.wanted {
		s.await(delay, nil)
	}
	select {
	case <-s.ended:
	default:
		if s.wanted {
			err := s.launch()
			if s.err = errors.Join(s.err, err); err == nil {
				return true
			}
		}
	}
	close(s.idle)
	return false
}

// expected reports whether the signal that was sent explains an exit. SIGTERM kills a process that
// has only just started.
func (s *Service) expected(state *os.ProcessState) bool {
	status, _ := state.Sys().(syscall.WaitStatus)
	return s.sent != 0 && (state.Success() || status.Signaled() && status.Signal() == s.sent)
}

// sweep runs `clusd sweep`, and ignores its result as the unit does. s.mu is held.
func (s *Service) sweep() {
	cmd, err := s.node.spawn("sweep")
	if err != nil {
		s.err = errors.Join(s.err, err)
		return
	}
	done := make(chan struct{})
	s.wg.Go(func() {
		_ = cmd.Wait() // its output is in the log
		close(done)
	})
	s.await(stopTimeout, done)
	_ = cmd.Process.Kill() // it has usually exited
}

// await releases s.mu until the timeout expires, done is closed or the test ends.
func (s *Service) await(timeout time.Duration, done <-chan struct{}) {
	s.mu.Unlock()
	defer s.mu.Lock()
	select {
	case <-time.After(timeout):
	case <-done:
	case <-s.ended:
	}
}

// launch starts clusd. s.mu is held.
func (s *Service) launch() error {
	s.sent = 0
	if err := s.node.Start(); err != nil {
		return err
	}
	return s.node.Disk.admit(s.node.Process())
}

// isIdle reports whether s.idle is closed. s.mu is held.
func (s *Service) isIdle() bool {
	select {
	case <-s.idle:
		return true
	default:
		return false
	}
}

// PowerOn boots the machine if it is off, but does not start clusd.
func (s *Service) PowerOn() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.off {
		return nil
	}
	s.off = false
	return s.node.Host.Plug()
}

// Start boots the machine if it is off, and starts clusd unless it runs. If clusd is still stopping
// or being swept, the start follows that.
func (s *Service) Start() error {
	if err := s.PowerOn(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = true
	if !s.isIdle() {
		return nil
	}
	if err := s.launch(); err != nil {
		return err
	}
	s.idle = make(chan struct{})
	s.wg.Go(s.watch)
	return nil
}

// Stop sends SIGTERM and then SIGCONT to clusd, as systemd does.
func (s *Service) Stop() error {
	return errors.Join(s.end(syscall.SIGTERM), s.Signal(syscall.SIGCONT))
}

// Kill sends SIGKILL to clusd alone. Unlike systemd, the service then waits for Start.
func (s *Service) Kill() error { return s.end(syscall.SIGKILL) }

func (s *Service) end(signal syscall.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = false
	if s.sent != syscall.SIGKILL { // a process that waits for its disk dies of that later
		s.sent = signal
	}
	return s.node.Signal(signal)
}

// Signal sends a signal to clusd, if it runs.
func (s *Service) Signal(signal syscall.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.node.Signal(signal)
}

// Throttle limits the writes per second of clusd, also after a restart. Disk.Unthrottle undoes it.
func (s *Service) Throttle(writes int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.node.Running() {
		return s.node.Disk.limit(writes)
	}
	return s.node.Disk.Throttle(s.node.Process(), writes)
}

// PowerOff ends all processes of the machine, so that no packet reports it, and drops all that they
// have not synced. The next start sees a new boot ID, but the same clock. A DataDisk is thawed.
func (s *Service) PowerOff() error {
	h := s.node.Host
	s.mu.Lock()
	if s.off {
		s.mu.Unlock()
		return nil
	}
	s.off, s.wanted, s.sent = true, false, syscall.SIGKILL
	err := errors.Join(h.unplug(), os.WriteFile(filepath.Join(h.Group, "cgroup.kill"), []byte("1"), 0), s.node.thawData())
	s.mu.Unlock()
	if err == nil {
		err = s.node.Disk.LosePower()
	}
	if err == nil && s.node.DataDisk != nil {
		err = s.node.DataDisk.LosePower()
	}
	if err == nil && !s.AwaitIdle(Patience) {
		err = fmt.Errorf("%s has not exited after a loss of power", s.node.Name)
	}
	if err != nil {
		return err
	}
	return errors.Join(removeGroup(h.Group), os.Mkdir(h.Group, 0o755), s.node.boot())
}

// AwaitIdle reports whether clusd and its sweep end within the timeout, with no start to follow.
func (s *Service) AwaitIdle(timeout time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.await(timeout, s.idle)
	return s.isIdle()
}

// Running reports whether clusd runs and was not told to end.
func (s *Service) Running() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sent == 0 && s.node.Running()
}

// Exits returns the unexpected exits since the last call, and any failure to start a process.
func (s *Service) Exits() ([]Exit, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	exits, err := s.exits, s.err
	s.exits, s.err = nil, nil
	return exits, err
}
