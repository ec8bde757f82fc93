package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"clusd/clusdb"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This file connects a request to this node's ClusAPI server. Package manifest is a ClusAPI client,
// because clusctl also uses it with older nodes and with Windows.

// withClient calls fn with a connection that has the caller's identity and address. The server
// checks and audits each call as if the caller had sent it.
func (c *call) withClient(ctx context.Context, fn func(*client.Client) error) error {
	if c.s.cfg.ClusAPI == nil {
		return errors.New("this node does not serve ClusAPI")
	}
	if c.InDryRun() {
		return clusdb.ErrReadOnly
	}
	rpc, err := client.Dial(ctx, client.Config{Nodes: []string{c.NodeName()}, Reasons: true, Local: c.dialClusAPI})
	if err != nil {
		return err
	}
	defer func() { _ = rpc.Close() }() // fn has all its answers
	return fn(rpc)
}

func (c *call) dialClusAPI(context.Context) (net.Conn, error) {
	from, err := netip.ParseAddrPort(c.r.RemoteAddr)
	if err != nil {
		return nil, fmt.Errorf("read the client's address: %w", err)
	}
	ours, theirs, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("create a socket pair: %w", err)
	}
	c.s.cfg.ClusAPI.ServeLocal(forwardedConn{theirs, net.TCPAddrFromAddrPort(from)}, c.logon.identity)
	return ours, nil
}

// forwardedConn is a connection on behalf of a remote client.
type forwardedConn struct {
	net.Conn
	from net.Addr
}

func (f forwardedConn) RemoteAddr() net.Addr { return f.from }

// socketPair returns two connected sockets. Pipelined calls need their buffers, which net.Pipe lacks.
func socketPair() (first, second net.Conn, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	a, b := os.NewFile(uintptr(fds[0]), "clusapi"), os.NewFile(uintptr(fds[1]), "clusapi")
	defer func() { _, _ = a.Close(), b.Close() }() // FileConn duplicates them
	if first, err = net.FileConn(a); err != nil {
		return nil, nil, err
	}
	if second, err = net.FileConn(b); err != nil {
		return nil, nil, errors.Join(err, first.Close())
	}
	return first, second, nil
}

// fromClient converts an error of package client or manifest. It returns nil for nil.
func fromClient(err error) error {
	if err == nil || errors.As(err, new(*apiError)) {
		return err
	}
	code := win32.ErrGenFailure
	switch status, known := errors.AsType[client.Status](err); {
	case exit.Code(err) == exit.Usage:
		return invalid("%v", err)
	case client.Refused(err):
		code = win32.ErrAccessDenied
	case client.Unready(err), errors.Is(err, win32.ErrSharingPaused), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		code = win32.ErrClusterNodeNotReady
	case known:
		code = win32.Status(status)
	case exit.Code(err) == exit.NotFound:
		code = win32.ErrFileNotFound
	}
	e := refusal(code)
	e.Message = err.Error()
	if e.status == http.StatusConflict { // the message is more exact than the meaning of the code
		e.Explanation = e.Message
	}
	return e
}
