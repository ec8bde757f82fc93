package smb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"clusd/internal/host/samba"
)

// port is the only port that Windows' clients use.
const port = 445

// The first and the longest pause before an address is tried again.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 8 * time.Second
)

// errFileServer means that an address is left to a File Server resource. That is not a problem.
var errFileServer = errors.New("a File Server resource uses the address")

// Listen serves an address of this machine in the background, until ctx ends or the server stops.
// The address's connections end then too. If the address cannot be served, Problems says why, and
// the server keeps trying.
func (s *Server) Listen(ctx context.Context, addr netip.Addr) {
	s.spawn(func() {
		served, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.ctx, cancel)()
		defer s.report(addr, nil)
		yielded := false
		for pause := minBackoff; ; pause = min(2*pause, maxBackoff) {
			err := s.serveAddress(served, netip.AddrPortFrom(addr, port))
			was := yielded
			if yielded = errors.Is(err, errFileServer); yielded {
				if err, pause = nil, minBackoff; !was {
					s.log.Info().Stringer("address", addr).Msg("leaving SMB on this address to a File Server resource")
				}
			}
			if served.Err() != nil {
				return
			}
			if s.report(addr, err); !sleep(served, pause) {
				return
			}
		}
	})
}

// serveAddress accepts connections until ctx ends, a File Server starts there or an error occurs.
func (s *Server) serveAddress(ctx context.Context, at netip.AddrPort) error {
	if samba.FileServerAt(at) {
		return errFileServer
	}
	if err := checkSamba(ctx); err != nil {
		return err
	}
	l, err := listen(at)
	if err != nil {
		return err
	}
	defer l.Close() //nolint:errcheck // nothing is buffered
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	s.report(at.Addr(), nil)
	s.log.Info().Stringer("address", at.Addr()).Bool("smb1", s.cfg.SMB1).Msg("serving SMB")
	for {
		// A File Server writes its configuration well before it listens.
		const fileServerPoll = 250 * time.Millisecond
		_ = l.SetDeadline(time.Now().Add(fileServerPoll)) // Accept reports a closed listener
		client, err := l.AcceptTCP()
		switch {
		case samba.FileServerAt(at):
			if err == nil {
				_ = client.Close()
			}
			return errFileServer
		case err == nil:
			s.accept(ctx, client)
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return fmt.Errorf("accept on %s: %w", at, err)
		}
	}
}

// accept serves a connection on its own goroutine, or closes it if there are too many.
func (s *Server) accept(ctx context.Context, client *net.TCPConn) {
	leave := s.admit(client.RemoteAddr())
	if leave == nil {
		_ = client.Close()
		return
	}
	if !s.spawn(func() { defer leave(); s.serveConn(ctx, client) }) {
		leave()
		_ = client.Close()
	}
}

// listen opens a port that no other server has. It sets SO_REUSEPORT only afterwards. So clusd takes
// no clients from a running Samba, and never keeps a later one, which sets the option, from starting.
func listen(at netip.AddrPort) (*net.TCPListener, error) {
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("port %d of %s is in use: if the node's own Samba has it, run systemctl disable --now smbd, "+
			"or limit that Samba to other addresses", at.Port(), at.Addr())
	}
	if err != nil {
		return nil, err
	}
	raw, err := l.SyscallConn()
	if err == nil {
		var set error
		err = raw.Control(func(fd uintptr) { set = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) })
		err = errors.Join(err, set)
	}
	if err != nil {
		_ = l.Close()
		return nil, fmt.Errorf("listen on %s: %w", at, err)
	}
	return l, nil
}
