package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Measured sizes of the request and response PDUs of a sealed ApiGetClusterName call.
const (
	requestBytes  = 64
	responseBytes = 128
)

// startEchoServer starts the ping-pong server. It runs in a separate process, like the other
// servers.
func startEchoServer(addr string) (*server, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return spawn(exec.Command(self, "-answer", net.JoinHostPort(addr, "0")), after(listeningAt))
}

const listeningAt = "listening at "

// runEchoServer runs the ping-pong server in that process.
func runEchoServer(addr string, out io.Writer) error {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, listeningAt+l.Addr().String())
	answer(l)
	return nil
}

// pingPong measures n TCP connections to a server that only echoes. This shows the cost of system
// calls and scheduling without any protocol.
func pingPong(s *server, n int, d time.Duration) (*result, error) {
	conns := make([]net.Conn, n)
	for i := range conns {
		var err error
		if conns[i], err = net.Dial("tcp", s.rpc); err != nil {
			return nil, err
		}
		defer conns[i].Close()
	}
	return measure(s, n, func(i int, stop *atomic.Bool) ([]time.Duration, error) {
		var took []time.Duration
		request, response := make([]byte, requestBytes), make([]byte, responseBytes)
		for !stop.Load() {
			began := time.Now()
			if _, err := conns[i].Write(request); err != nil {
				return nil, err
			}
			if _, err := io.ReadFull(conns[i], response); err != nil {
				return nil, err
			}
			took = append(took, time.Since(began))
		}
		return took, nil
	}, d)
}

// answer serves ping-pong until the listener closes; its connections end with their clients.
func answer(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer c.Close()
			request, response := make([]byte, requestBytes), make([]byte, responseBytes)
			for {
				if _, err := io.ReadFull(c, request); err != nil {
					return
				}
				if _, err := c.Write(response); err != nil {
					return
				}
			}
		}()
	}
}

// fdatasync measures appending 256 bytes to a file in dir and syncing it.
func fdatasync(dir string, d time.Duration) (*result, error) {
	if dir == "" {
		dir = os.TempDir()
	}
	f, err := os.Create(filepath.Join(dir, "clusd-loadgen-sync"))
	if err != nil {
		return nil, err
	}
	defer os.Remove(f.Name()) //nolint:errcheck // a leftover file is harmless
	defer f.Close()           //nolint:errcheck // the contents are discarded
	record := make([]byte, 256)
	return measure(nil, 1, func(_ int, stop *atomic.Bool) ([]time.Duration, error) {
		var took []time.Duration
		for !stop.Load() {
			began := time.Now()
			if _, err = f.Write(record); err != nil {
				return nil, err
			}
			if err = unix.Fdatasync(int(f.Fd())); err != nil {
				return nil, err
			}
			took = append(took, time.Since(began))
		}
		return took, nil
	}, d)
}
