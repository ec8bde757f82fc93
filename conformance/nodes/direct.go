package faults

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"clusd/conformance/nodes"
)

const (
	rpcPort = 4700 // below the ports that connections come from
	epmPort = 4135

	readyTimeout = 90 * time.Second
	stopTimeout  = 60 * time.Second
)

// node is one host's clusd. Its files are config and log in dir, and what clusd
// keeps, on its own disk if it has one. It is driven by one goroutine.
type node struct {
	index int // from 0
	addr  string
	dir   string
	host  *host // nil: on loopback
	disk  *disk // nil: in dir
	dial  dialer
	role  string // what clusd is started as; "": run

	cmd  *exec.Cmd     // the last one started
	done chan struct{} // closed when it has ended
}

func (n *node) name() string    { return fmt.Sprintf("NODE%d", n.index+1) }
func (n *node) config() string  { return filepath.Join(n.dir, "clusd.yaml") }
func (n *node) logFile() string { return filepath.Join(n.dir, "clusd.log") }
func (n *node) rpc() string     { return fmt.Sprintf("%s:%d", n.addr, rpcPort) }

// state is the directory that clusd keeps its files in.
func (n *node) state() string {
	if n.disk != nil {
		return filepath.Join(n.disk.dir, "clusd")
	}
	return filepath.Join(n.dir, "clusd")
}

func (n *node) writeConfig() error {
	text := fmt.Sprintf("dir: %q\nnode:\n  name: %s\n  address: %s\nrpc:\n  port: %d\n  endpoint_mapper_port: %d\nlog:\n  format: json\nresources:\n  ocf_dir: \"\"\n",
		n.state(), n.name(), n.addr, rpcPort, epmPort)
	return errors.Join(os.MkdirAll(n.state(), 0o700), os.WriteFile(n.config(), []byte(text), 0o600))
}

// clusd runs a command of clusd on the node and returns what it printed.
func (n *node) clusd(input string, args ...string) (string, error) {
	var out bytes.Buffer
	cmd := exec.Command(nodes.Clusd(), append(args, "--config", n.config())...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := n.run(cmd.Run); err != nil {
		return "", fmt.Errorf("clusd %s on %s: %w\n%s", strings.Join(args, " "), n.name(), err, &out)
	}
	return out.String(), nil
}

// run calls fn where the node's processes belong.
func (n *node) run(fn func() error) error {
	if n.host == nil {
		return fn()
	}
	return nodes.In(n.host.ns, fn)
}

// start runs clusd, which dies with the process of the test.
func (n *node) start() error { return n.startAs(cmp.Or(n.role, "run")) }

// startAs runs a command of clusd that stays in the foreground.
func (n *node) startAs(args ...string) error {
	log, err := os.OpenFile(n.logFile(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(nodes.Clusd(), append(args, "--config", n.config())...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	if err := n.run(cmd.Start); err != nil {
		return fmt.Errorf("start %s: %w", n.name(), err)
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

func (n *node) running() bool {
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

// signal does nothing to a process that has ended.
func (n *node) signal(s os.Signal) error {
	if err := n.cmd.Process.Signal(s); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}

// kill ends clusd at once, as kill -9.
func (n *node) kill() error {
	if n.cmd == nil {
		return nil
	}
	return errors.Join(n.signal(syscall.SIGKILL), n.ended())
}

// stop ends clusd as an administrator does; it must end cleanly.
func (n *node) stop() error {
	if err := errors.Join(n.signal(syscall.SIGTERM), n.ended()); err != nil {
		return err
	}
	if !n.cmd.ProcessState.Success() {
		return fmt.Errorf("%s stopped with %s", n.name(), n.cmd.ProcessState)
	}
	return nil
}

func (n *node) ended() error {
	timer := time.NewTimer(stopTimeout)
	defer timer.Stop()
	select {
	case <-n.done:
		return nil
	case <-timer.C:
		return fmt.Errorf("%s (process %d) has not ended within %s", n.name(), n.cmd.Process.Pid, stopTimeout)
	}
}

func (n *node) pause() error  { return n.signal(syscall.SIGSTOP) }
func (n *node) resume() error { return n.signal(syscall.SIGCONT) }

// ready waits until the node serves clients.
func (n *node) ready(ctx context.Context) error {
	err := nodes.Poll(ctx, readyTimeout, func() error {
		if !n.running() {
			return nil
		}
		s, err := connect(ctx, n, impatient)
		if err == nil {
			s.close()
		}
		return err
	})
	if err == nil && !n.running() {
		err = fmt.Errorf("it has ended: %s", n.cmd.ProcessState)
	}
	if err != nil {
		return fmt.Errorf("%s is not ready: %w", n.name(), err)
	}
	return nil
}

// begun waits until the node can be asked.
func (n *node) begun(ctx context.Context) error {
	return nodes.Poll(ctx, readyTimeout, func() error {
		_, err := n.clusd("", "status")
		return err
	})
}

// leader gives the number of the node that leads in the term that this node is in, 0 if it knows none.
func (n *node) leader() (id, term int, err error) {
	out, err := n.clusd("", "status")
	if err != nil {
		return 0, 0, err
	}
	if m := regexp.MustCompile(`, term (\d+),`).FindStringSubmatch(out); m != nil {
		term, err = strconv.Atoi(m[1])
	}
	if m := regexp.MustCompile(`(?m)^(\d+) .* leader `).FindStringSubmatch(out); m != nil && err == nil {
		id, err = strconv.Atoi(m[1])
	}
	return id, term, err
}
