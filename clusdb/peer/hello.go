package peer

//go:generate protoc --go_out=. --go_opt=module=clusd/clusdb/peer pb/peer.proto

import (
	"errors"
	"time"

	"clusd/clusdb/peer/pb"
)

// Versions of the protocol that this code speaks.
const (
	newestVersion = 1
	oldestVersion = 1
)

// maxAddrs limits the addresses in a hello, so that it stays below maxHello.
const maxAddrs = 8

// local is this side's part of a hello. Reset replaces it.
type local struct {
	epoch       uint64
	incarnation []byte
}

func (t *Transport) hello(l *local, lane pb.Lane, to ID, attempt uint64) *pb.Hello {
	id := t.cred.Load().Identity
	addrs := *t.addrs.Load()
	return &pb.Hello{
		Version: newestVersion, Oldest: oldestVersion, Cluster: id.Cluster, Epoch: l.epoch, From: uint64(id.Copy), To: uint64(to),
		Incarnation: l.incarnation, Lane: lane, Run: t.run, Attempt: attempt, Addresses: addrs[:min(len(addrs), maxAddrs)],
	}
}

// checkHello validates the other side's hello. who is the identity in its certificate.
func (t *Transport) checkHello(l *local, h *pb.Hello, who Identity, addr string) (Hello, error) {
	own := t.cred.Load().Identity
	out := Hello{
		Identity: who, Epoch: h.GetEpoch(), Incarnation: h.GetIncarnation(), Addr: addr, Version: min(newestVersion, h.GetVersion()),
		Call: h.GetLane() == pb.Lane_LANE_CALL,
	}
	switch {
	case h.GetVersion() < oldestVersion || h.GetOldest() > newestVersion:
		return out, refuse(ErrIncompatible, "%s speaks versions %d to %d of the protocol between nodes, %s speaks %d to %d",
			who, h.GetOldest(), h.GetVersion(), own, oldestVersion, newestVersion)
	case h.GetCluster() != own.Cluster:
		return out, refuse(ErrOtherCluster, "%s is a member of cluster %.64q, not of %s", who, h.GetCluster(), own.Cluster)
	case ID(h.GetFrom()) != who.Copy:
		return out, refuse(ErrCertificate, "replica %d uses the certificate of %s", h.GetFrom(), who)
	case ID(h.GetTo()) != own.Copy:
		return out, refuse(ErrOtherCopy, "%s answers where replica %d was expected", own, h.GetTo())
	case len(h.GetIncarnation()) > MaxIncarnation:
		return out, refuse(ErrBadRequest, "incarnation of %s is too long", who)
	}
	if err := t.revoked(who); err != nil {
		return out, err
	}
	if h.GetEpoch() != l.epoch {
		t.newEpoch(l, h)
		later, earlier := who, own
		if h.GetEpoch() < l.epoch {
			later, earlier = own, who
		}
		return out, refuse(ErrOtherEpoch, "quorum was forced: %s is in a later epoch of the cluster, %s in an earlier one", later, earlier)
	}
	return out, nil
}

// newEpoch notifies the owner if an authenticated hello has a later epoch.
func (t *Transport) newEpoch(l *local, h *pb.Hello) {
	if h.GetEpoch() > l.epoch && t.cfg.OnNewEpoch != nil {
		t.cfg.OnNewEpoch(h.GetEpoch())
	}
}

// greet exchanges hellos on an outbound connection, before its deadline.
func (t *Transport) greet(l *local, c *conn, lane pb.Lane, to ID, who Identity, attempt uint64) (Hello, error) {
	if err := writeMessage(c.tls, frameHello, t.hello(l, lane, to, attempt)); err != nil {
		return Hello{}, err
	}
	var reply pb.HelloReply
	if err := c.in.message(frameHelloReply, maxHello, &reply); err != nil {
		return Hello{}, err
	}
	if reply.GetCode() != pb.Code_CODE_OK {
		if h := reply.GetHello(); reply.GetCode() == pb.Code_CODE_OTHER_EPOCH && h.GetCluster() == who.Cluster && t.revoked(who) == nil {
			t.newEpoch(l, h)
		}
		err := refusedBy(reply.GetCode(), reply.GetText(), 0)
		if reply.GetClock() != 0 {
			err.Clock = time.UnixMilli(reply.GetClock())
		}
		// A node of an earlier epoch cannot revoke one of a later epoch, unless a majority still
		// serves in the earlier one. There must not be two clusters.
		if errors.Is(err, ErrRevoked) && reply.GetHello().GetEpoch() < l.epoch && !reply.GetServing() {
			err = refuse(ErrOtherEpoch, "quorum was forced: %s is in an earlier epoch of the cluster, in which this node was evicted; "+
				"so it does not come back by itself: remove its database and join it again in the place of its old copy", who)
		}
		t.onRefused(Refusal{Peer: who.Copy, Addr: c.addr, Err: err})
		return Hello{}, err
	}
	h, err := t.checkHello(l, reply.GetHello(), who, c.addr)
	if err != nil {
		t.onRefused(Refusal{Peer: who.Copy, Addr: c.addr, ByUs: true, Err: err})
	}
	return h, err
}

// answer sends the reply to a hello, which accepts or refuses it.
func (t *Transport) answer(c *conn, own *pb.Hello, err error) error {
	reply := &pb.HelloReply{Hello: own}
	if err != nil {
		reply.Code, reply.Text, _ = codeOf(err)
		reply.Serving = reply.GetCode() == pb.Code_CODE_REVOKED && t.cfg.Serving != nil && t.cfg.Serving()
	}
	if r := (*Refused)(nil); errors.As(err, &r) && !r.Clock.IsZero() {
		reply.Clock = r.Clock.UnixMilli()
	}
	return writeMessage(c.tls, frameHelloReply, reply)
}

func (t *Transport) onRefused(r Refusal) {
	var refused *Refused
	if t.cfg.OnRefused != nil && errors.As(r.Err, &refused) {
		t.cfg.OnRefused(r)
	}
}
