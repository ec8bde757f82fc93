package relay

import (
	"fmt"
	"io"
	"net"

	"clusd/clusdb"
	"clusd/clusdb/peer"
	"clusd/clusdb/registry"
	"clusd/internal/cluster/audit"
)

// Accept implements migration.Relay. It fails if the ticket is open already.
func (r *Relay) Accept(ticket string, from uint32, socket string) (io.Closer, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case from == 0: // stands for a witness in a request
		return nil, fmt.Errorf("accept migration %s: it has no source node", ticket)
	case r.accepted[ticket] != nil:
		return nil, fmt.Errorf("accept migration %s: it is open already", ticket)
	}
	ro := r.newRoute(ticket, from, socket)
	r.accepted[ticket] = ro
	return ro, nil
}

// serve joins a stream to the socket of its ticket, or refuses it.
func (r *Relay) serve(req clusdb.StreamRequest, accept func() *peer.Stream) error {
	r.mu.Lock()
	ro := r.accepted[string(req.Header)]
	r.mu.Unlock()
	if ro == nil || ro.node != req.Node {
		return r.record(req, audit.Denied, refuse(peer.ErrBadRequest, "the target expects no such migration from %s", req.Name))
	}
	if err := ro.enter(); err != nil {
		return r.record(req, audit.Refused, err)
	}
	defer ro.leave()
	local, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: ro.socket}) // never waits, even for a full backlog
	if err != nil {
		return r.record(req, audit.Failed, refuse(peer.ErrInternal, "the target cannot reach its hypervisor: %v", err))
	}
	s := accept()
	_ = r.record(req, audit.Done, nil)
	ro.join(local, s)
	return nil
}

// record writes the audit record of a request, and returns err.
func (r *Relay) record(req clusdb.StreamRequest, outcome audit.Outcome, err error) error {
	audit.Write(&r.audit, &audit.Record{
		Who:     registry.Who{User: req.Name, Remote: req.Addr, Call: "migration"},
		Outcome: outcome, What: "connect to the hypervisor", Names: []string{string(req.Header)}, Err: err,
	})
	return err
}
