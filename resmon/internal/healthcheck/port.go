package healthcheck

import (
	"context"
	"net"
)

// Port checks a TCP server. It is not safe for concurrent use.
//
// A server that greets its clients takes each connection for a session, and logs it. Such a server
// on this node gets another connection only if the kernel does not show that it is ready.
type Port struct {
	reacts  bool // the server has sent data or closed a connection before
	greeted bool // it has sent data on the last connection, and server describes it
	server  localServer
}

// Connect opens a connection, ends its own half, and waits until the server sends data or closes
// the other. A connection alone proves little, because the kernel also accepts it for a process
// that hangs. It suffices only for a server that has never reacted.
func (p *Port) Connect(ctx context.Context, address string) error {
	if p.greeted && p.server.awaitReady(ctx) {
		return nil
	}
	p.greeted = false
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return explain(ctx, err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	listeners := listenersOf(conn)
	_ = conn.(*net.TCPConn).CloseWrite() // the server may have closed it already
	n, _ := conn.Read(make([]byte, 1))   // data, the end and a reset are all reactions
	switch {
	case ctx.Err() == nil:
		p.reacts = true
	case p.reacts:
		return ErrTimeout
	}
	if n > 0 && listeners != nil {
		p.greeted = true
		p.server.follow(conn.RemoteAddr().(*net.TCPAddr).AddrPort(), listeners)
	}
	return nil
}
