// Package relay carries the connections of a live migration from a Unix socket on the source to a
// Unix socket on the target. Each connection travels as a peer.Stream, whose header is the ticket.
//
// The target's socket belongs to its hypervisor, so a connection to it has the power of root there.
// The target therefore accepts a stream only while the ticket is open, and only from its source.
package relay

import (
	"context"
	"fmt"
	"net"
	"sync"

	"github.com/rs/zerolog"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/internal/api/migration"
)

// Limits on the connections of a node, as a source and as a target together. A migration needs one.
const (
	maxPerTicket = 4
	maxInAll     = 64
)

// Relay is a node's end of all live migrations.
type Relay struct {
	db    *clusdb.DB
	log   zerolog.Logger
	audit zerolog.Logger

	mu          sync.Mutex        // protects what follows, and route.connections
	accepted    map[string]*route // by ticket
	connections int
}

var _ migration.Relay = (*Relay)(nil)

// New returns the relay of a node, and makes it the handler of the node's streams. The audit log
// gets a line for each stream that another node asks for.
func New(db *clusdb.DB, log, audit zerolog.Logger) *Relay {
	r := &Relay{db: db, log: log, audit: audit, accepted: make(map[string]*route)}
	db.HandleStreams(r.serve)
	return r
}

// route is one end of one ticket.
type route struct {
	relay  *Relay
	ticket string
	node   uint32 // the other end
	socket string

	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	wg          sync.WaitGroup // the listener and the connections
	connections int
}

func (r *Relay) newRoute(ticket string, node uint32, socket string) *route {
	ctx, cancel := context.WithCancel(context.Background())
	return &route{relay: r, ticket: ticket, node: node, socket: socket, ctx: ctx, cancel: cancel}
}

// Close ends the connections of the route, and returns when no more data can pass.
func (ro *route) Close() error {
	r := ro.relay
	r.mu.Lock()
	ro.cancel() // under the lock, so that no connection enters after the wait has begun
	if r.accepted[ro.ticket] == ro {
		delete(r.accepted, ro.ticket)
	}
	r.mu.Unlock()
	ro.wg.Wait()
	return nil
}

// enter counts a new connection, or refuses it. leave must follow a success.
func (ro *route) enter() error {
	r := ro.relay
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case ro.ctx.Err() != nil:
		return refuse(peer.ErrBadRequest, "the migration has ended")
	case ro.connections >= maxPerTicket:
		return refuse(peer.ErrBusy, "the migration has %d connections already", maxPerTicket)
	case r.connections >= maxInAll:
		return refuse(peer.ErrBusy, "the node relays %d connections already: lower MaximumParallelMigrations", maxInAll)
	}
	ro.connections++
	r.connections++
	ro.wg.Add(1)
	return nil
}

func (ro *route) leave() {
	ro.relay.mu.Lock()
	defer ro.relay.mu.Unlock()
	ro.connections--
	ro.relay.connections--
	ro.wg.Done()
}

// join copies data both ways until both directions have ended, the stream fails, or the route is
// closed. It closes both connections.
func (ro *route) join(local *net.UnixConn, s *peer.Stream) {
	var sent int64
	var sendErr error
	var sending, closing sync.WaitGroup
	closing.Go(func() {
		select {
		case <-s.Done():
		case <-ro.ctx.Done():
		}
		s.Close()
		_ = local.Close()
	})
	sending.Go(func() {
		if sent, sendErr = s.Send(local); sendErr != nil {
			s.Close()
		}
	})
	received, err := s.Receive(local)
	if err == nil {
		_ = local.CloseWrite() // fails only if the connection has ended
	}
	sending.Wait() // also after an error: a program that has stopped reading may have left a reply
	s.Close()
	closing.Wait()
	ro.relay.log.Info().Str("ticket", ro.ticket).Uint32("peer", ro.node).Int64("sent", sent).Int64("received", received).
		AnErr("send_error", sendErr).AnErr("receive_error", err).Msg("migration connection ended")
}

// refuse returns an error whose text the other node may see.
func refuse(reason error, format string, args ...any) error {
	return &peer.Refused{Reason: reason, Text: fmt.Sprintf(format, args...)}
}
