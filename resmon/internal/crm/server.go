package crm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/crmclient"
	"clusd/resmon/types"
)

// Limits of the server; see docs/limits.md.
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

	mu      sync.Mutex // guards actions
	actions map[int]*action
}

// action is a running action of an agent.
type action struct {
	ctx    context.Context // ends after the action
	caller Caller
	slots  chan struct{} // holds a token for each running command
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
	s := &Server{dir: filepath.Join(parent, filepath.Base(draft)[1:]), cluster: cluster, actions: map[int]*action{}}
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
	Caller      // without Cluster
	Stops  bool // it demotes or stops, so it must succeed without clusd
	// Limit is the time that the action has. One that stops waits for clusd for a tenth of it, because
	// a node that is cut off answers only when its lease has ended.
	Limit time.Duration
	// Abort kills the action. The server calls it if a query cannot be answered.
	Abort context.CancelCauseFunc
}

// Begin calls start, which starts an action and returns its process ID. The server then runs the
// commands of that process and its descendants, until end is called after the process has exited.
func (s *Server) Begin(a Action, start func() (pid int, err error)) (end func(), err error) {
	a.Cluster = retrying{s.cluster, a.Abort}
	if a.Stops {
		a.Cluster = &stopping{Cluster: s.cluster, node: a.Node, timeout: min(stopTimeout, a.Limit/10)}
	}
	s.mu.Lock() // so that the first command finds its action
	defer s.mu.Unlock()
	pid, err := start()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	s.actions[pid] = &action{ctx: ctx, caller: a.Caller, slots: make(chan struct{}, maxCommands)}
	return func() {
		cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.actions, pid)
	}, nil
}

func (s *Server) accept(l *net.UnixListener) {
	for {
		conn, err := l.AcceptUnix()
		if err != nil {
			time.Sleep(acceptPause) // out of descriptors
			continue
		}
		a, err := s.actionOf(conn)
		if err != nil {
			finish(conn, Result{Code: crmclient.NotConnected, Stderr: "clusd refuses the command: " + err.Error() + "\n"})
			continue
		}
		go func() {
			defer func() { <-a.slots }()
			finish(conn, a.serve(conn))
		}()
	}
}

// actionOf returns the action that the peer belongs to, and takes one of its slots.
func (s *Server) actionOf(conn *net.UnixConn) (*action, error) {
	pid, err := peer(conn)
	for i := 0; err == nil && pid > 1 && i < maxAncestors; i++ {
		s.mu.Lock()
		a := s.actions[pid]
		s.mu.Unlock()
		if a == nil {
			pid, err = parentOf(pid)
			continue
		}
		select {
		case a.slots <- struct{}{}:
			return a, nil
		default:
			return nil, fmt.Errorf("the agent runs more than %d commands at once", maxCommands)
		}
	}
	return nil, errors.New("only a running action of a clone's agent may use it")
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

func parentOf(pid int) (parent int, err error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	var state string // "pid (name) state parent ...", and the name may contain any character
	_, err = fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent)
	return parent, err
}

// serve reads a command line and runs it.
func (a *action) serve(conn *net.UnixConn) Result {
	_ = conn.SetReadDeadline(time.Now().Add(ioTimeout)) // on failure, the read fails too
	line, err := io.ReadAll(io.LimitReader(conn, maxLine+1))
	if len(line) > maxLine {
		err = fmt.Errorf("it is longer than %d bytes", maxLine)
	}
	if err != nil {
		text := "clusd: failed to read a command: " + err.Error()
		a.caller.Log(text)
		return Result{Code: exitUsage, Stderr: text + "\n"}
	}
	return Run(a.ctx, a.caller, strings.Split(string(line), "\x00"))
}

// finish sends a result and closes the connection. A short result never blocks.
func finish(conn *net.UnixConn, r Result) {
	defer conn.Close()                                                           //nolint:errcheck // nothing is buffered
	_ = conn.SetWriteDeadline(time.Now().Add(ioTimeout))                         // on failure, the write fails too
	_, _ = conn.Write(append([]byte{byte(r.Code)}, r.Stderr+"\x00"+r.Stdout...)) // on failure, the command was killed
}
