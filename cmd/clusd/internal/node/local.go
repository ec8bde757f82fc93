package node

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/cmd/clusd/internal/servicerpc"
	"clusd/internal/host/controlsock"
	"clusd/msrpc"
)

// startGrace is how long after its start a node that is not active yet keeps local clients waiting.
// They have no other node to turn to during a reload. A node without quorum answers after that.
const startGrace = 3 * time.Second

// localClients serves ClusAPI on the control socket. The zero value turns all clients away.
type localClients struct{ target atomic.Pointer[localTarget] }

type localTarget struct {
	server *msrpc.Server
	db     *clusdb.DB
	from   localAddr
	audit  zerolog.Logger
	began  time.Time
}

// attach passes local clients to server until detach is called.
func (l *localClients) attach(server *msrpc.Server, db *clusdb.DB, node string, audit zerolog.Logger) (detach func()) {
	l.target.Store(&localTarget{server, db, localAddr("local:" + node), audit, time.Now()})
	return func() { l.target.Store(nil) }
}

func (l *localClients) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t := l.target.Load()
	if t == nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	starting, cancel := context.WithDeadline(r.Context(), t.began.Add(startGrace))
	defer cancel()
	_ = t.db.WaitReady(starting) // each call checks the node's state
	admitRoot(w, t.server, t.from, t.audit)
}

// admitRoot passes the connection of a request to server, if it comes from root.
func admitRoot(w http.ResponseWriter, server *msrpc.Server, from localAddr, audit zerolog.Logger) {
	conn, caller, err := controlsock.Accept(w)
	if err != nil {
		audit.Warn().Err(err).Str("user", caller).Stringer("remote", from).Msg("authentication refused")
		return
	}
	server.ServeLocal(localConn{conn, from}, servicerpc.Root(caller))
}

// localAddr is the address of local clients in the audit log, which all nodes share.
type localAddr string

func (localAddr) Network() string  { return "unix" }
func (a localAddr) String() string { return string(a) }

type localConn struct {
	net.Conn
	from localAddr
}

func (c localConn) RemoteAddr() net.Addr { return c.from }
