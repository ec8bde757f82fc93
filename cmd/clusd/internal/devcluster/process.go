package devcluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"clusd/cmd/clusd/internal/exit"
	"clusd/cmd/clusd/internal/node"
)

// process is one node of the cluster: a child process that runs clusd run.
type process struct {
	dir    string
	cmd    *exec.Cmd
	notify *net.UnixConn
	done   chan struct{} // closed when the process has ended
}

// startProcess starts a node, whose output goes to clusd.log beside its
// configuration. The process gets SIGTERM if this one dies.
func startProcess(configPath string, flags ...string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find this program: %w", err)
	}
	n := &process{dir: filepath.Dir(configPath), done: make(chan struct{})}
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, exit.Errorf(exit.Access, "open the node's log: %w", err)
	}
	defer func() { _ = log.Close() }() // the child has its own descriptor
	socket := "@clusd-dev-" + rand.Text()
	n.notify, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("listen to the node: %w", err)
	}
	n.cmd = exec.Command(self, append([]string{"run", "--config", configPath}, flags...)...)
	n.cmd.Env = append(os.Environ(), node.NotifySocket+"="+socket, nodeVariable+"="+n.name())
	n.cmd.Stdout, n.cmd.Stderr = log, log
	n.cmd.SysProcAttr = &syscall.SysProcAttr{
		Setpgid:   true, // Ctrl-C is for this process, which passes it on
		Pdeathsig: syscall.SIGTERM,
	}
	if err := n.cmd.Start(); err != nil {
		_ = n.notify.Close()
		return nil, fmt.Errorf("start a node: %w", err)
	}
	go func() {
		// The exit status is in cmd.ProcessState.
		_ = n.cmd.Wait()
		_ = n.notify.Close()
		close(n.done)
	}()
	return n, nil
}

func (n *process) name() string { return strings.ToUpper(filepath.Base(n.dir)) }

func (n *process) ended() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

// killed reports whether SIGKILL has ended the process.
func (n *process) killed() bool {
	return n.ended() && n.cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL
}

func (n *process) logFile() string { return filepath.Join(n.dir, "clusd.log") }

// waitReady returns the variables of the node's readiness notification, or nil if ctx is done
// first.
func (n *process) waitReady(ctx context.Context) (map[string]string, error) {
	defer context.AfterFunc(ctx, func() { _ = n.notify.Close() })()
	buf := make([]byte, 4096)
	for {
		size, err := n.notify.Read(buf)
		if ctx.Err() != nil {
			return nil, nil
		}
		if errors.Is(err, net.ErrClosed) {
			<-n.done
			return nil, n.exitError()
		}
		if err != nil {
			return nil, fmt.Errorf("listen to the node: %w", err)
		}
		if vars := node.ParseNotify(buf[:size]); vars != nil {
			// Discard later notifications, or the node would block on sending them.
			go func() { _, _ = io.Copy(io.Discard, n.notify) }()
			return vars, nil
		}
	}
}

// exitError describes an unexpected or unsuccessful exit, with the end of the node's log.
func (n *process) exitError() error {
	code := n.cmd.ProcessState.ExitCode()
	if code <= 0 { // killed by a signal, or an unexpected exit with code 0
		code = exit.Failure
	}
	return exit.Errorf(code, "the node in %s has ended (%s); the end of its log:\n%s", n.dir, n.cmd.ProcessState, lastLines(n.logFile(), 10))
}

// stop sends SIGTERM, and SIGKILL after the grace period. It waits for the process and returns an
// error unless it exited with code 0.
func (n *process) stop(grace time.Duration) error {
	// These fail only when the process has ended.
	_ = n.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-n.done:
	case <-time.After(grace):
		_ = n.cmd.Process.Kill()
		<-n.done
	}
	if !n.cmd.ProcessState.Success() {
		return n.exitError()
	}
	return nil
}

// lastLines returns the last lines of a file, or the error text if it cannot be read.
func lastLines(path string, count int) string {
	const most = 16 << 10
	text, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	text = bytes.TrimSpace(text[max(0, len(text)-most):])
	lines := bytes.Split(text, []byte("\n"))
	return string(bytes.Join(lines[max(0, len(lines)-count):], []byte("\n")))
}
