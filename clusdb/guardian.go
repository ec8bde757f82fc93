package clusdb

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
)

// GuardianInfo is what a guardian needs in order to report to other nodes after clusd has died. The
// guardian keeps the latest value.
type GuardianInfo struct {
	Dir    string   `json:"dir"` // database directory, with the node's credentials
	Epoch  uint64   `json:"epoch"`
	Node   uint32   `json:"node"`
	Others []string `json:"others"` // host:port of the other nodes; none: a cluster of one
	Alone  bool     `json:"alone"`  // the only member; false on an empty replica
	Until  int64    `json:"until"`  // certificate expiry in Unix seconds; changes on renewal

	Revision uint64 `json:"revision,omitempty"` // changes with the credentials
}

// GuardianInfo returns the current value, and a channel that is closed when the members or the
// node's certificate change.
func (db *DB) GuardianInfo() (GuardianInfo, <-chan struct{}) {
	g := GuardianInfo{Dir: db.o.Dir, Epoch: logEpoch(db.id), Node: db.NodeID()}
	members := db.members.Load()
	for _, m := range members.List {
		if m.Copy != db.copyID() {
			g.Others = append(g.Others, m.Addresses...)
		}
		g.Alone = m.Copy == db.copyID() && len(members.List) == 1
	}
	if db.link != nil {
		g.Until, g.Revision = db.link.until.Load(), db.link.revision.Load()
	}
	return g, members.Replaced
}

// Reporter reports the state of a node whose clusd has died to the other nodes. It runs in the
// guardian's process and uses the node's certificate. It is safe for concurrent use.
type Reporter struct {
	Dial func(ctx context.Context, addr string) (net.Conn, error) // default TCP; set it before any report

	cred *peer.Credentials
	info GuardianInfo
}

// NewReporter reads the credentials now, so that reporting needs no disk. Without other nodes it
// skips that, which keeps the parsing code out of the guardian's locked memory.
func NewReporter(info GuardianInfo) (*Reporter, error) {
	if len(info.Others) == 0 {
		return &Reporter{info: info}, nil
	}
	cred, err := loadCredentials(info.Dir)
	if err != nil {
		return nil, err
	}
	return &Reporter{cred: cred, info: info}, nil
}

// ServerDead reports that the clusd of an incarnation has exited. Its resources may still run. The
// report is repeated until the node has left the serving set or ctx ends. Until then, writes wait
// for the node unless it is dormant or its serve lease expires.
func (r *Reporter) ServerDead(ctx context.Context, incarnation uint64) error {
	m := &pb.LeaseMessage{Node: r.info.Node, Incarnation: incarnation}
	return r.report(ctx, &pb.Frame{ServerDead: m}, func(reply *pb.ReportReply) bool { return !reply.Serves })
}

// Stopped reports that clusd has exited and that no resource of the incarnation runs or will start.
// The report is repeated until the node is Down or ctx ends.
func (r *Reporter) Stopped(ctx context.Context, incarnation uint64) error {
	m := &pb.LeaseMessage{Node: r.info.Node, Incarnation: incarnation, ServerDead: true}
	return r.report(ctx, &pb.Frame{Stopped: m}, func(reply *pb.ReportReply) bool { return reply.Down && !reply.Serves })
}

// A node replies as soon as a report has taken effect, or after reportWait.
const (
	reportWait  = 500 * time.Millisecond
	reportPause = 50 * time.Millisecond
)

// report calls all nodes at once, because any of them may lead, until one reply satisfies done.
func (r *Reporter) report(ctx context.Context, f *pb.Frame, done func(*pb.ReportReply) bool) error {
	if len(r.info.Others) == 0 {
		return nil
	}
	req, err := proto.Marshal(f)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(r.info.Others))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	for _, addr := range r.info.Others {
		wg.Go(func() { results <- r.repeat(ctx, addr, req, done) })
	}
	var all error
	for range r.info.Others {
		err := <-results
		if err == nil {
			return nil
		}
		all = errors.Join(all, err)
	}
	return all
}

// repeat calls one address until a reply satisfies done. If ctx ends first, it returns the last
// error.
func (r *Reporter) repeat(ctx context.Context, addr string, req []byte, done func(*pb.ReportReply) bool) error {
	pause := time.NewTicker(reportPause)
	defer pause.Stop()
	last := fmt.Errorf("%s has not confirmed the report yet", addr)
	for {
		reply := &pb.ReportReply{}
		try, cancel := context.WithTimeout(ctx, 4*reportWait)
		b, err := peer.CallOver(try, r.Dial, r.cred, r.info.Epoch, addr, req)
		cancel()
		if err == nil {
			err = proto.Unmarshal(b, reply)
		}
		if err == nil && done(reply) {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			last = err
		}
		select {
		case <-ctx.Done():
			return last
		case <-pause.C:
		}
	}
}

// handleReport handles the report of a guardian. Only the leader acts on it. It replies when this
// node sees the effect, or after reportWait.
func (db *DB) handleReport(ctx context.Context, from peer.Identity, req []byte) ([]byte, error) {
	f := &pb.Frame{}
	if err := proto.Unmarshal(req, f); err != nil {
		return nil, err
	}
	node := db.members.Load().Node(uint64(from.Copy))
	f = &pb.Frame{Stopped: f.Stopped, ServerDead: f.ServerDead} // a guardian may send nothing else
	in := leaseInputs(f, node)
	m := f.Stopped
	if m == nil {
		m = f.ServerDead
	}
	if node == 0 || len(in) != 1 {
		return nil, fmt.Errorf("not a report of node %d", from.Node)
	}
	db.log.Info().Uint32("node", from.Node).Uint64("incarnation", m.Incarnation).Bool("stopped", f.Stopped != nil).Msg("received a guardian's report")
	limit := time.NewTimer(reportWait)
	defer limit.Stop()
	step := time.NewTicker(db.tick())
	defer step.Stop()
	for {
		db.leading.stepLeader(in...)
		n := db.pos.Load().State.Nodes[node]
		former := n.Incarnation > lease.Incarnation(m.Incarnation)
		reply := &pb.ReportReply{Down: former || n.Incarnation == lease.Incarnation(m.Incarnation) && !n.Up, Serves: !former && n.Since != 0}
		_, reply.Leader = db.Leads()
		if reply.Down && !reply.Serves || f.Stopped == nil && !reply.Serves {
			return proto.Marshal(reply)
		}
		select {
		case <-limit.C:
			return proto.Marshal(reply)
		case <-step.C:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-db.done:
			return nil, ErrClosed
		}
	}
}
