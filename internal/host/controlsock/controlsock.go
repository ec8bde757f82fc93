// Package controlsock connects to the control socket of a node, and carries ClusAPI over it. The
// socket speaks HTTP. A client asks for an upgrade, and the connection then carries DCE/RPC without
// a logon, because the kernel tells the node who has connected.
package controlsock

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
)

// The socket is the file Name in the node's directory.
const (
	Name       = "control.sock"
	DefaultDir = "/var/lib/clusd"
)

// ServiceName is a second socket beside it. It leads to the interface of package service in the same
// way, also while the node is stopped.
const ServiceName = "service.sock"

// Route is the request that starts ClusAPI, as a pattern of http.ServeMux.
const Route = "GET /clusapi"

const upgradeHeaders = "Connection: Upgrade\r\nUpgrade: dcerpc\r\n"

// ErrNotOffered means that the process behind the socket does not know the request.
var ErrNotOffered = errors.New("the running clusd is a witness, or an earlier version that needs an account")

// ShortPath returns an alias of path that fits the 107-byte limit of bind and connect. The alias is
// valid while dir is open.
func ShortPath(path string) (dir *os.File, short string, err error) {
	dir, err = os.Open(filepath.Dir(path))
	if err != nil || runtime.GOOS != "linux" {
		return dir, path, err
	}
	return dir, fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(path)), nil
}

// Dial connects to the socket at path.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	dir, short, err := ShortPath(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }() // opened only to shorten the path
	var d net.Dialer
	return d.DialContext(ctx, "unix", short)
}

// OpenClusAPI returns a connection on which the node expects a bind. Every error is a *net.OpError
// or ErrNotOffered. It matches fs.ErrPermission if the node does not admit this user.
func OpenClusAPI(ctx context.Context, path string) (net.Conn, error) {
	conn, err := Dial(ctx, path)
	if err == nil {
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		if err = upgrade(conn); stop() && err == nil {
			return conn, nil
		}
		_ = conn.Close() // it has carried no call
	}
	if errors.Is(err, ErrNotOffered) {
		return nil, err
	}
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // without the alias of the path
	}
	return nil, &net.OpError{Op: "dial", Net: "unix", Err: err}
}

func upgrade(conn net.Conn) error {
	if _, err := io.WriteString(conn, Route+" HTTP/1.1\r\nHost: clusd\r\n"+upgradeHeaders+"\r\n"); err != nil {
		return err
	}
	// The node sends nothing more before the bind, so the reader takes no part of a PDU.
	const maxAnswer = 4096
	answer, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxAnswer)), nil)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	switch answer.StatusCode {
	case http.StatusSwitchingProtocols:
		return nil
	case http.StatusNotFound:
		return ErrNotOffered
	case http.StatusForbidden:
		return fs.ErrPermission
	case http.StatusServiceUnavailable:
		return errors.New("the node is starting or stopping")
	}
	return fmt.Errorf("unexpected HTTP status %d", answer.StatusCode)
}
