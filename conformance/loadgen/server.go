package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"clusd/internal/testkit/testnode"
)

const (
	user     = "root" // Samba requires an existing system account
	password = "Load-generator-1"
)

// server is a process under measurement and its RPC address.
type server struct {
	stop func()
	rpc  string
	pid  int // root of the process tree to measure
}

// spawn starts a server. ready reads the server's output until it is ready, and returns its
// address.
func spawn(cmd *exec.Cmd, ready func(*bufio.Reader) (rpc string, err error)) (*server, error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err = cmd.Start(); err != nil {
		return nil, fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	s := &server{pid: cmd.Process.Pid}
	s.stop = func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait()
	}
	if s.rpc, err = ready(bufio.NewReader(stdout)); err != nil {
		s.stop()
		return nil, fmt.Errorf("%s did not become ready: %w", cmd.Path, err)
	}
	return s, nil
}

// after returns a function that finds the first line with a prefix and returns the rest of it.
func after(prefix string) func(*bufio.Reader) (string, error) {
	return func(r *bufio.Reader) (string, error) {
		for {
			line, err := r.ReadString('\n')
			if rest, ok := strings.CutPrefix(line, prefix); ok || err != nil {
				return strings.TrimSpace(rest), err
			}
		}
	}
}

// startCluster starts clusd dev. Only the CPU time of the first node is measured.
func startCluster(bin, addr, dir string, nodes int) (*server, error) {
	args := []string{"dev", "--addr", addr, "--user", user, "--password", password, "--nodes", strconv.Itoa(nodes)}
	if dir != "" {
		args = append(args, "--dir", dir)
	}
	c, err := testnode.Launch(exec.Command(bin, args...))
	if err != nil {
		return nil, err
	}
	s := &server{stop: func() { _ = c.Stop() }, rpc: net.JoinHostPort(addr, c.Nodes[0].RPC)}
	if s.pid, err = c.Nodes[0].PID(); err != nil {
		s.stop()
		return nil, err
	}
	return s, nil
}

// cpu returns the CPU time used so far by all threads of the server and its descendants, with
// nanosecond resolution. Threads that have exited are not counted.
func (s *server) cpu() (time.Duration, error) {
	sum, threads, err := cpuOf(strconv.Itoa(s.pid))
	if err == nil && threads == 0 {
		err = fmt.Errorf("no threads of process %d", s.pid)
	}
	return sum, err
}

func cpuOf(pid string) (sum time.Duration, threads int, err error) {
	tasks, err := filepath.Glob("/proc/" + pid + "/task/*")
	if err != nil {
		return 0, 0, err
	}
	for _, task := range tasks {
		b, err := os.ReadFile(task + "/schedstat")
		if err != nil {
			continue // the thread has exited
		}
		run, _, _ := strings.Cut(string(b), " ")
		ns, err := strconv.ParseInt(run, 10, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("%s: %w", task, err)
		}
		sum += time.Duration(ns)
		threads++
		children, _ := os.ReadFile(task + "/children") // empty if the thread has exited or has no children
		for child := range strings.FieldsSeq(string(children)) {
			below, n, err := cpuOf(child)
			if err != nil {
				return 0, 0, err
			}
			sum, threads = sum+below, threads+n
		}
	}
	return sum, threads, nil
}

// dial connects to the node with a bounded wait.
func (s *server) dial(ctx context.Context) (net.Conn, error) {
	d := net.Dialer{Timeout: 10 * time.Second}
	return d.DialContext(ctx, "tcp", s.rpc)
}
