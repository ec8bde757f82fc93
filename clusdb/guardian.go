package clusdb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/lease"
	"clusd/clusdb/pb"
	"clusd/clusdb/peer"
)

// GuardianInfo is what a guardian needs to report when clusd is dead: it keeps the newest that it was told.
type GuardianInfo struct {
	Dir    string   `json:"dir"` // of the database: there are the certificate and key of the node
	Epoch  uint64   `json:"epoch"`
	Node   uint32   `json:"node"`
	Others []string `json:"others"` // host:port of the other nodes; none: a cluster of one
	Alone  bool     `json:"alone"`  // no other node can run anything. A new copy does not know the others yet, and is not alone
	Until  int64    `json:"until"`  // end of the certificate, in seconds since 1970: when it differs, there is a new one to read
}

// GuardianInfo gives what holds now, and a channel that is closed when it may have changed: with the members of the cluster, or the node's certificate.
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
		g.Until = db.link.until.Load()
	}
	return g, members.Replaced
}

// Reporter tells the other nodes, from the guardian's process and under the node's certificate, what has become of a node whose
// clusd is dead. Safe for concurrent use.
type Reporter struct {
	cred *peer.Credentials
	info GuardianInfo
}

// NewReporter reads the credentials, so that reporting needs no disk. With nobody to tell it does not: the code that reads them would be locked in memory.
func NewReporter(info GuardianInfo) (*Reporter, error) {
	if len(info.Others) == 0 {
		return &Reporter{info: info}, nil
	}
	cred, err := loadCredentials(info.Dir)
	if err != nil {
		return nil, err
	}
	return &Reporter{cred, info}, nil
}

// ServerDead tells that clusd, whose incarnation it was, has exited and so answers no call; its resources may still run. It is
// repeated until the node has left the serving set or ctx ends. Until then, or the end of the serve lease, writes wait for the node if somebody used it.
func (r *Reporter) ServerDead(ctx context.Context, incarnation uint64) error {
	m := &pb.LeaseMessage{Node: r.info.Node, Incarnation: incarnation}
	return r.report(ctx, &pb.Frame{ServerDead: m}, func(reply *pb.ReportReply) bool { return !reply.Serves })
}

// Stopped tells that clusd has exited and that nothing of the incarnation runs or will start. It is repeated until the node is
// Down or ctx ends.
func (r *Reporter) Stopped(ctx context.Context, incarnation uint64) error {
	m := &pb.LeaseMessage{Node: r.info.Node, Incarnation: incarnation, ServerDead: true}
	return r.report(ctx, &pb.Frame{Stopped: m}, func(reply *pb.ReportReply) bool { return reply.Down && !reply.Serves })
}

// Of reporting: a node answers as soon as the report has had its effect, or after reportWait.
const (
	reportWait  = 500 * time.Millisecond
	reportPause = 50 * time.Millisecond
)

// report calls all nodes at once, for any may lead, until one says that it is done.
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

// repeat calls one address until the node says that it is done; else its last error.
func (r *Reporter) repeat(ctx context.Context, addr string, req []byte, done func(*pb.ReportReply) bool) error {
	pause := time.NewTicker(reportPause)
	defer pause.Stop()
	last := fmt.Errorf("%s does not know of it yet", addr)
	for {
		reply := &pb.ReportReply{}
		try, cancel := context.WithTimeout(ctx, 4*reportWait)
		b, err := peer.Call(try, r.cred, r.info.Epoch, addr, req)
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

// handleReport takes the report of a guardian, which has the certificate of its node. It answers when the report has had its
// effect, as far as this node knows, or after reportWait; only the leader does something about it.
func (db *DB) handleReport(ctx context.Context, from peer.Identity, req []byte) ([]byte, error) {
	f := &pb.Frame{}
	if err := proto.Unmarshal(req, f); err != nil {
		return nil, err
	}
	node := db.members.Load().Node(uint64(from.Copy))
	f = &pb.Frame{Stopped: f.Stopped, ServerDead: f.ServerDead} // nothing else is a guardian's
	in := leaseInputs(f, node)
	m := f.Stopped
	if m == nil {
		m = f.ServerDead
	}
	if node == 0 || len(in) != 1 {
		return nil, fmt.Errorf("not a report of node %d", from.Node)
	}
	db.log.Info().Uint32("node", from.Node).Uint64("incarnation", m.Incarnation).Bool("stopped", f.Stopped != nil).Msg("report of a guardian")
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
