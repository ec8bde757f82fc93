package clusdb

import (
	"context"
	"fmt"

	"clusd/clusdb/lease"
	"clusd/clusdb/peer"
)

// StreamRequest describes a stream that another member of the cluster wants to open.
type StreamRequest struct {
	// Node is the node whose certificate the member has. It is 0 for a witness, and for a replica
	// that is leaving or not known here.
	Node   uint32
	Name   string // from the certificate
	Addr   string // remote address of the connection
	Header []byte
}

// StreamHandler refuses or serves a stream, by the rules of peer.Config.StreamHandler.
type StreamHandler func(r StreamRequest, accept func() *peer.Stream) error

// HandleStreams sets the handler of the streams that other nodes open. Until then they are refused.
func (db *DB) HandleStreams(h StreamHandler) {
	if db.link != nil {
		db.link.streams.Store(&h)
	}
}

// OpenStream opens a two-way byte stream to a node, whose StreamHandler gets the header. ctx limits
// only the opening. The caller must close the stream.
func (db *DB) OpenStream(ctx context.Context, node uint32, header []byte) (*peer.Stream, error) {
	replica := db.members.Load().ReplicaOf(lease.NodeID(node))
	if db.link == nil || replica == 0 {
		return nil, fmt.Errorf("open a stream to node %d: %w", node, peer.ErrUnknown)
	}
	return db.link.t.OpenStream(ctx, peer.ID(replica), header)
}

func (l *link) receiveStream(from peer.Hello, header []byte, accept func() *peer.Stream) error {
	handler := l.streams.Load()
	if handler == nil {
		return refused(peer.ErrBadRequest, "this member accepts no streams")
	}
	r := StreamRequest{Name: from.Name, Addr: from.Addr, Header: header}
	m := l.db.Load().members.Load().Find(uint64(from.Copy))
	if m != nil && m.Node == from.Node && !m.Witness && !m.Leaving {
		r.Node = from.Node
	}
	return (*handler)(r, accept)
}
