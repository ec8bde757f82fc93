package relay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"syscall"
	"time"
)

// acceptPause follows a failure to accept a connection, such as too many open files.
const acceptPause = 100 * time.Millisecond

// Forward implements migration.Relay. Only this process's user and root can use the socket. Its
// directory must exist.
func (r *Relay) Forward(ticket string, to uint32, socket string) (io.Closer, error) {
	ln, err := listen(socket)
	if err != nil {
		return nil, fmt.Errorf("forward migration %s: %w", ticket, err)
	}
	ro := r.newRoute(ticket, to, socket)
	ro.wg.Go(func() {
		<-ro.ctx.Done()
		_ = ln.Close() // also removes the socket
	})
	ro.wg.Go(func() { ro.forwardAll(ln) })
	return ro, nil
}

// listen creates a socket with mode 0600, in place of one that an earlier process has left.
func listen(socket string) (*net.UnixListener, error) {
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() == fs.ModeSocket {
		if err := os.Remove(socket); err != nil {
			return nil, err
		}
	}
	// Linux gives the file the mode of the unbound socket, so it is never open to other users.
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var modeErr error
		err := c.Control(func(fd uintptr) { modeErr = syscall.Fchmod(int(fd), 0o600) })
		return errors.Join(err, modeErr)
	}}
	ln, err := config.Listen(context.Background(), "unix", socket)
	if err != nil {
		return nil, err
	}
	return ln.(*net.UnixListener), nil
}

// forwardAll forwards the connections of a listener until the route is closed.
func (ro *route) forwardAll(ln *net.UnixListener) {
	for ro.ctx.Err() == nil {
		local, err := ln.AcceptUnix()
		if err != nil {
			ro.warn(err)
			select {
			case <-ro.ctx.Done():
			case <-time.After(acceptPause):
			}
			continue
		}
		if err := ro.enter(); err != nil {
			ro.warn(err)
			_ = local.Close()
			continue
		}
		go ro.forward(local) // Close waits for leave
	}
}

// forward carries one connection to the target.
func (ro *route) forward(local *net.UnixConn) {
	defer ro.leave()
	s, err := ro.relay.db.OpenStream(ro.ctx, ro.node, []byte(ro.ticket))
	if err != nil {
		ro.warn(err)
		_ = local.Close()
		return
	}
	ro.join(local, s)
}

// warn logs why a connection was not forwarded, unless the route is closed.
func (ro *route) warn(err error) {
	if ro.ctx.Err() == nil {
		ro.relay.log.Warn().Err(err).Str("ticket", ro.ticket).Uint32("peer", ro.node).Msg("failed to forward a migration connection")
	}
}
