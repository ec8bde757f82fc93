// Package storetest provides real stores for tests of witnesses: a directory, a loop device, Samba,
// Azurite and SeaweedFS. A test skips if the machine lacks the program. Only tests import it.
package storetest

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"clusd/internal/api/location"
	"clusd/internal/testkit/sigstop"
)

const startTimeout = 2 * time.Minute

// Host is where a server listens. The zero value is the loopback interface.
type Host struct {
	IP netip.Addr
	Do func(func() error) error // calls a function in the host's network namespace
}

func (h Host) ip() string {
	if !h.IP.IsValid() {
		return "127.0.0.1"
	}
	return h.IP.String()
}

func (h Host) at(port string) string { return net.JoinHostPort(h.ip(), port) }

func (h Host) do(fn func() error) error {
	if h.Do == nil {
		return fn()
	}
	return h.Do(fn)
}

func (h Host) dial(ctx context.Context, network, address string) (c net.Conn, err error) {
	err = h.do(func() (failed error) {
		c, failed = new(net.Dialer).DialContext(ctx, network, address)
		return failed
	})
	return c, err
}

// accepts returns an error unless a port accepts connections.
func (h Host) accepts(ctx context.Context, port string) error {
	c, err := h.dial(ctx, "tcp", h.at(port))
	if err != nil {
		return err
	}
	return c.Close()
}

// freePorts returns n different ports that were free a moment ago.
func (h Host) freePorts(tb testing.TB, n int) (ports []string) {
	tb.Helper()
	must(tb, h.do(func() error {
		for range n {
			l, err := net.Listen("tcp", h.at("0"))
			if err != nil {
				return err
			}
			defer l.Close()
			ports = append(ports, strconv.Itoa(l.Addr().(*net.TCPAddr).Port))
		}
		return nil
	}))
	return ports
}

// Server is a running server of a store. It stops when the test ends.
type Server struct {
	Location location.Location // with valid credentials
	Dir      string            // Samba only: the directory that it shares

	tb    testing.TB
	host  Host
	home  string
	args  []string
	env   []string
	ready func(context.Context) error

	cmd    *exec.Cmd
	exited chan struct{}
}

// newServer returns a server with an empty home directory. The path is short, for Unix sockets.
func newServer(tb testing.TB, at Host) *Server {
	tb.Helper()
	home, err := os.MkdirTemp("", "store") //nolint:usetesting // the paths of sockets must be short
	must(tb, err)
	s := &Server{tb: tb, host: at, home: home}
	tb.Cleanup(func() {
		s.Stop()
		if err := os.RemoveAll(home); err != nil {
			tb.Error(err)
		}
	})
	return s
}

// Start starts a stopped server on the same port and data, and waits until it serves. Azurite and
// SeaweedFS save lazily, so they may have lost their last writes.
func (s *Server) Start() {
	s.tb.Helper()
	if s.cmd != nil {
		return
	}
	log, err := os.Create(filepath.Join(s.home, "output"))
	must(s.tb, err)
	defer log.Close() //nolint:errcheck // the child has its own copy
	cmd, exited := exec.Command(s.args[0], s.args[1:]...), make(chan struct{})
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.home, log, log
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.home}, s.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	must(s.tb, s.host.do(cmd.Start))
	s.cmd, s.exited = cmd, exited
	go func() { _ = cmd.Wait(); close(exited) }()

	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for err = s.ready(ctx); err != nil; err = s.ready(ctx) {
		select {
		case <-time.After(50 * time.Millisecond):
			continue
		case <-ctx.Done():
		case <-exited:
		}
		output, _ := os.ReadFile(log.Name())
		s.tb.Fatalf("%s did not start: %v\n%s", s.args[0], err, output)
	}
}

// Stop kills the server.
func (s *Server) Stop() {
	if s.cmd == nil {
		return
	}
	s.signal(syscall.SIGKILL)
	<-s.exited
	for deadline := time.Now().Add(10 * time.Second); s.running() && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	s.cmd = nil
}

// running reports whether a process of the server's group has not exited yet.
func (s *Server) running() bool {
	all, _ := procfs.AllProcs()
	for _, p := range all {
		if stat, err := p.Stat(); err == nil && stat.PGRP == s.cmd.Process.Pid && stat.State != "Z" {
			return true
		}
	}
	return false
}

// Pause makes the server hang, with its connections open.
func (s *Server) Pause() {
	if s.cmd == nil {
		return
	}
	if err := sigstop.Send(-s.cmd.Process.Pid); err != nil {
		s.tb.Errorf("pause %s: %v", s.args[0], err)
	}
}

// Resume ends a Pause.
func (s *Server) Resume() { s.signal(syscall.SIGCONT) }

func (s *Server) signal(signal syscall.Signal) {
	if s.cmd == nil {
		return
	}
	if err := syscall.Kill(-s.cmd.Process.Pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
		s.tb.Errorf("signal %s: %v", s.args[0], err)
	}
}

// tool returns the path of a program that `make witness-tools` installs, or fails the test.
func tool(tb testing.TB, name, installer string) string {
	tb.Helper()
	dir, err := os.Getwd()
	must(tb, err)
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err = os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	path := filepath.Join(dir, ".cache", "witness", name)
	if _, err = os.Stat(path); err != nil {
		tb.Fatalf("needs %s, which `make witness-tools` installs with %s", path, installer)
	}
	return path
}

func must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
