package crm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/crmclient"
	"clusd/resmon/types"
)

// Limits of the server; see docs/reference/limits.md.
const (
	maxLine      = 256 << 10 // bytes in a command line
	maxCommands  = 32        // of one action at a time
	maxAncestors = 64        // between a command and its action
	ioTimeout    = 30 * time.Second
	acceptPause  = 100 * time.Millisecond
)

// dirPrefix starts the name of each server's directory.
const dirPrefix = "commands-"

// Server runs the commands of the agents in one resource host. It lives as long as the process.
//
// Any user can connect, because agents change their user. A command acts as the resource whose
// running action it descends from. The kernel says which process has connected, and any other
// process is refused before its request is read.
type Server struct {
	dir     string
	cluster types.Cluster

	mu       sync.Mutex       // guards what follows
	actions  map[int]*action  // by process ID
	starting map[*action]bool // those whose process ID is not known yet
}

// action is a running action of an agent.
type action struct {
	Action
	ctx     context.Context // ends after the action
	started chan struct{}   // closed when it leaves Server.starting
	slots   chan struct{}   // holds a token for each running command
	aborted atomic.Bool
}

// abort kills the action, and waits for its end. So the agent never sees the result of the command.
func (a *action) abort(cause error) {
	a.aborted.Store(true)
	a.Kill(cause)
	<-a.ctx.Done()
}

// Listen starts a server. It creates a directory in parent with the socket and with a link to this
// binary for each command. It removes the directories of dead hosts.
func Listen(parent string, cluster types.Cluster) (*Server, error) {
	removeDead(parent)
	// The directory gets its name when the socket listens, so that no other host takes it for dead.
	draft, err := os.MkdirTemp(parent, "."+dirPrefix)
	if err != nil {
		return nil, err
	}
	s := &Server{dir: filepath.Join(parent, filepath.Base(draft)[1:]), cluster: cluster, actions: map[int]*action{}, starting: map[*action]bool{}}
	socket := filepath.Join(draft, crmclient.Socket)
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(draft))
	}
	if err = errors.Join(link(draft), os.Chmod(socket, 0o666), os.Chmod(draft, 0o755)); err == nil {
		err = os.Rename(draft, s.dir)
	}
	if err != nil {
		return nil, errors.Join(err, l.Close(), os.RemoveAll(draft))
	}
	go s.accept(l)
	return s, nil
}

func link(dir string) error {
	self, err := os.Executable()
	for _, name := range crmclient.Names() {
		if err == nil {
			err = os.Symlink(self, filepath.Join(dir, name))
		}
	}
	return err
}

func removeDead(parent string) {
	entries, _ := os.ReadDir(parent) // Listen reports an unusable directory
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), dirPrefix) {
			continue
		}
		dir := filepath.Join(parent, e.Name())
		if conn, err := net.Dial("unix", filepath.Join(dir, crmclient.Socket)); err == nil {
			conn.Close()
		} else if errors.Is(err, unix.ECONNREFUSED) {
			_ = os.RemoveAll(dir) // the next host tries again
		}
	}
}

// Dir returns the directory of the commands.
func (s *Server) Dir() string { return s.dir }

// Action describes an action of an agent to the server.
type Action struct {
	Caller      // without Cluster and Abort
	Stops  bool // it demotes or stops, so it must succeed without clusd
	// LastResort marks the last attempt to stop a resource whose processes are dead. It survives a
	// command that is not implemented, because its failure would have the node fenced.
	LastResort bool
	// Limit is the time that the action has. One that stops waits for clusd for a tenth of it, because
	// a node that is cut off answers only when its lease has ended.
	Limit time.Duration
	// Kill kills the action's process group. The server calls it if a command cannot be answered.
	Kill context.CancelCauseFunc
}

// Begin calls start, which starts an action and returns its process ID. The server then runs the
// commands of that process and its descendants, until end is called after the process has exited.
func (s *Server) Begin(described Action, start func() (pid int, err error)) (end func(), err error) {
	ctx, cancel := context.WithCancel(context.Background())
	a := &action{Action: described, ctx: ctx, started: make(chan struct{}), slots: make(chan struct{}, maxCommands)}
	a.Cluster = retrying{s.cluster, a.abort}
	if a.Stops {
		a.Cluster = &stopping{Cluster: s.cluster, node: a.Node, timeout: min(stopTimeout, a.Limit/10)}
	}
	if !a.LastResort {
		a.Abort = a.abort
	}
	s.mu.Lock()
	s.starting[a] = true
	s.mu.Unlock()
	pid, err := start()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.starting, a)
	close(a.started)
	if err != nil {
		cancel()
		return nil, err
	}
	s.actions[pid] = a
	return func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.actions[pid] == a {
			delete(s.actions, pid)
		}
	}, nil
}

func (s *Server) accept(l *net.UnixListener) {
	for {
		conn, err := l.AcceptUnix()
		if err != nil {
			time.Sleep(acceptPause) // out of descriptors
			continue
		}
		a, groups := s.actionOf(conn)
		if a == nil {
			finish(conn, Result{Code: crmclient.NotConnected, Stderr: "clusd refuses the command: only a running action of an agent may use it\n"})
			continue
		}
		go func() {
			result := a.serve(conn)
			if a.aborted.Load() { // programs such as timeout and su start a group of their own
				<-a.ctx.Done()
				for _, group := range slices.Backward(groups) {
					_ = unix.Kill(-group, unix.SIGKILL) // it may be gone
				}
			}
			finish(conn, result)
		}()
	}
}

// actionOf returns the action that the peer belongs to, or nil. It also returns the other process
// groups on the way from the peer up to the action.
func (s *Server) actionOf(conn *net.UnixConn) (a *action, groups []int) {
	pid, err := peer(conn)
	if err != nil {
		return nil, nil
	}
	s.mu.Lock()
	starting := slices.Collect(maps.Keys(s.starting))
	s.mu.Unlock()
	for _, next := range starting { // the peer may belong to one of them
		if a, groups = s.ancestor(pid); a != nil {
			return a, groups
		}
		<-next.started
	}
	return s.ancestor(pid)
}

// ancestor is actionOf for the actions whose process ID is known.
func (s *Server) ancestor(pid int) (_ *action, groups []int) {
	for i := 0; pid > 1 && i < maxAncestors; i++ {
		s.mu.Lock()
		a := s.actions[pid]
		s.mu.Unlock()
		if a != nil {
			return a, slices.DeleteFunc(groups, func(group int) bool { return group == pid || group <= 1 || group == unix.Getpgrp() })
		}
		parent, group, err := parentOf(pid)
		if err != nil {
			break
		}
		pid, groups = parent, append(groups, group)
	}
	return nil, nil
}

// peer returns the ID of the process that has connected.
func peer(conn *net.UnixConn) (int, error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	var failed error
	err = raw.Control(func(fd uintptr) { cred, failed = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err = errors.Join(err, failed); err != nil {
		return 0, err
	}
	return int(cred.Pid), nil
}

// parentOf returns the parent and the process group of a process.
func parentOf(pid int) (parent, group int, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, 0, err
	}
	var state string // "pid (name) state parent group ...", and the name may contain any character
	_, err = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &group)
	return parent, group, err
}

// serve reads a command line and runs it.
func (a *action) serve(conn *net.UnixConn) Result {
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
	default:
		return a.reject(fmt.Errorf("more than %d run at once", maxCommands))
	}
	_ = conn.SetReadDeadline(time.Now().Add(ioTimeout)) // on failure, the read fails too
	line, err := io.ReadAll(io.LimitReader(conn, maxLine+1))
	switch {
	case err != nil:
		return a.reject(err)
	case len(line) > maxLine:
		return a.reject(fmt.Errorf("it is longer than %d bytes", maxLine))
	case len(line) == 0: // the command was killed before it wrote
		return Result{Code: exitError}
	}
	return Run(a.ctx, a.Caller, strings.Split(string(line), "\x00"))
}

// reject ends the action because of a command that was not read.
func (a *action) reject(why error) Result {
	err := fmt.Errorf("failed to read a command of the agent, so %w: %w", ErrUnsupported, why)
	if a.Log("clusd: " + err.Error()); a.Abort != nil {
		a.Abort(err)
	}
	return Result{Code: exitUsage, Stderr: err.Error() + "\n"}
}

// finish sends a result and closes the connection. A short result never blocks.
func finish(conn *net.UnixConn, r Result) {
	defer conn.Close()                                                           //nolint:errcheck // nothing is buffered
	_ = conn.SetWriteDeadline(time.Now().Add(ioTimeout))                         // on failure, the write fails too
	_, _ = conn.Write(append([]byte{byte(r.Code)}, r.Stderr+"\x00"+r.Stdout...)) // on failure, the command was killed
}
