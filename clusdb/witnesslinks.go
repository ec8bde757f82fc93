package clusdb

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/internal/api/location"
	"clusd/internal/witness"
	"clusd/internal/witness/mirror"
	"clusd/internal/witness/proxy"
)

// witnessKeeper connects this replica to the witnesses on storage, and collects what all replicas
// know about their health. On the leader it also formats them (witnessrepair.go).
type witnessKeeper struct {
	db       *DB
	counters proxy.Counters
	flaws    witnessFlaws
	changed  chan struct{} // holds a token when a link's condition has changed

	mu          sync.Mutex // protects the following
	links       map[uint64]witnessLink
	reports     map[uint64]*pb.WitnessReport // the last one of each other replica
	formatError string                       // why this node, as leader, could not format the store
}

type witnessLink struct {
	*proxy.Link
	mirror *mirror.Mirror // nil unless the store is a disk with room for the database
	stop   context.CancelFunc
}

const (
	witnessInterval = time.Second // between reports to the leader, and between its checks
	reportAllEvery  = 10          // every tenth report goes to all replicas
)

func (k *witnessKeeper) init(db *DB) {
	k.db, k.changed = db, make(chan struct{}, 1)
	k.links, k.reports = map[uint64]witnessLink{}, map[uint64]*pb.WitnessReport{}
}

// await waits for a change of the members m or a token on wake, and for at most witnessInterval if
// there is a witness. It returns false when the database stops.
func (k *witnessKeeper) await(m *registry.Members, wake <-chan struct{}) bool {
	var due <-chan time.Time
	if m.Witness != nil || len(m.Stores) > 0 {
		due = time.After(witnessInterval)
	}
	select {
	case <-k.db.done:
		return false
	case <-m.Replaced:
	case <-wake:
	case <-due:
	}
	return true
}

// linkLoop is the goroutine that keeps one link for each witness, and reports its health.
func (k *witnessKeeper) linkLoop() error {
	var sent *pb.WitnessReport
	for n := 0; ; n++ {
		m := k.db.members.Load()
		k.updateLinks(m)
		if p := m.Store(); p != nil {
			r := k.report(k.db.copyID(), p.Copy)
			news := r.GetId() != sent.GetId() || r.GetCondition() != sent.GetCondition()
			if news && proxy.Condition(r.GetCondition()).Bad() {
				k.db.log.Warn().Str("cause", r.Error).Msg("this node cannot use the witness store")
			}
			news = news || r.GetStamp() != sent.GetStamp() || !slices.Equal(r.GetSees(), sent.GetSees())
			for _, to := range m.List {
				if r != nil && (news || n%reportAllEvery == 0 || to.Copy == k.db.node.leader.Load()) {
					k.db.sendFrame(to.Copy, false, &pb.Frame{Witness: r})
				}
			}
			sent = r
		}
		if !k.await(m, k.changed) {
			return nil
		}
	}
}

// updateLinks stops the links of former witnesses, and starts one for each witness in which this
// replica has a slot.
func (k *witnessKeeper) updateLinks(m *registry.Members) {
	k.mu.Lock()
	for id, l := range k.links {
		if !m.IsStore(id) {
			l.stop()
			delete(k.links, id)
		}
	}
	maps.DeleteFunc(k.reports, func(id uint64, _ *pb.WitnessReport) bool { return m.Find(id) == nil })
	k.mu.Unlock()
	for _, p := range m.Stores {
		if k.link(p.Copy) != nil || !slices.Contains(p.Store.Owners, k.db.copyID()) {
			continue
		}
		if err := k.startLink(p); err != nil {
			k.receiveReport(k.db.copyID(), &pb.WitnessReport{Id: p.Copy, Condition: uint32(proxy.Failing), Error: proxy.Describe(err)})
		}
	}
}

func (k *witnessKeeper) startLink(p *pb.Member) error {
	t, err := k.target(p)
	if err != nil {
		return err
	}
	l, err := proxy.NewLink(proxy.LinkOptions{
		Target: t, Interval: max(durationOf(p.Store.ProbeInterval), minProbeInterval), Counters: &k.counters,
		Lease: func() time.Duration { return k.db.Constants().Length },
		Peer:  func(slot int) (string, bool) { return k.slotOwner(p.Copy, slot) },
		Changed: func() {
			select {
			case k.changed <- struct{}{}:
			default:
			}
		},
	})
	if err != nil {
		return err
	}
	var m *mirror.Mirror
	if p.Store.AreaBytes > 0 {
		m, err = mirror.New(mirror.Options{
			Replica: mirrorReplica{k.db, l}, Device: l, Header: t.Header, Key: t.Key, Slot: t.Slot, AreaBytes: p.Store.AreaBytes,
		})
		if err != nil {
			return err
		}
	}
	ctx, stop := context.WithCancel(k.db.ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.links[p.Copy] = witnessLink{l, m, stop}
	for from := range k.reports {
		k.passOn(from)
	}
	k.db.wg.Go(func() { l.Run(ctx) })
	k.db.wg.Go(func() { k.watchFlaws(ctx, p, l) })
	if m != nil {
		k.db.wg.Go(func() { m.Run(ctx) })
	}
	return nil
}

// target returns this replica's way to a witness. It needs neither quorum nor the local store. The
// header has this replica's epoch, so a witness of another epoch gives no answer.
func (k *witnessKeeper) target(p *pb.Member) (t proxy.Target, err error) {
	db, s := k.db, p.GetStore()
	if db.o.OpenWitness == nil {
		return t, errors.New("this program supports no witness stores")
	}
	encoded, secret, err := registry.OpenWitnessLocation(db.o.Dir, s)
	if err != nil {
		return t, err
	}
	guid, err := hex.DecodeString(strings.ReplaceAll(db.ClusterID(), "-", ""))
	if err != nil {
		return t, fmt.Errorf("decode the cluster's GUID: %w", err)
	}
	t.Open = func(ctx context.Context) (witness.Store, error) {
		return db.o.OpenWitness(ctx, db.ClusterID(), encoded)
	}
	t.Header = witness.Header{Epoch: db.Epoch(), ID: p.Copy, Slots: s.Slots, SectorSize: s.SectorSize}
	copy(t.Header.Cluster[:], guid)
	t.Slot = slices.Index(s.Owners, db.copyID())
	t.Key, err = hkdf.Key(sha256.New, secret, nil, "clusd witness records", sha256.Size)
	return t, err
}

func (k *witnessKeeper) link(id uint64) *proxy.Link {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.links[id].Link
}

func (k *witnessKeeper) mirror(id uint64) *mirror.Mirror {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.links[id].mirror
}

func (k *witnessKeeper) receiveReport(from uint64, r *pb.WitnessReport) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.reports[from] = r
	k.passOn(from)
}

// report returns what a replica has last said about the witness id, or nil.
func (k *witnessKeeper) report(replica, id uint64) *pb.WitnessReport {
	k.mu.Lock()
	defer k.mu.Unlock()
	if l, ok := k.links[id]; ok && replica == k.db.copyID() {
		h := l.Health()
		s := l.Sharing() // after Health, so that a store which works has a stamp
		return &pb.WitnessReport{
			Id: id, Condition: uint32(h.Condition), Error: h.Error, Latency: int64(h.Latency), Flaws: k.flaws.of(id), Stamp: s.Stamp, Sees: s.Sees,
		}
	}
	if r := k.reports[replica]; r.GetId() == id {
		return r
	}
	return nil
}

// dependsOnStore reports whether a node's view of a store counts for the store's vote.
func (k *witnessKeeper) dependsOnStore(v quorum.Vote) bool {
	return !v.Witness && (v.Copy == k.db.copyID() || v.Up && v.Live && v.Weight && !v.Leaving)
}

// judgeStores sets the state of the stores in q from the nodes' reports. A store gets a vote when
// all nodes have used it and seen each other's writes. It loses the vote when one cannot use it, or
// misses a write. While it is needed it keeps the vote, because a slow store is better than no
// majority.
func (k *witnessKeeper) judgeStores(q quorum.Quorum, needed bool) {
	for i := range q.Votes {
		s := &q.Votes[i]
		if !s.Store {
			continue
		}
		working, bad := true, false
		for _, v := range q.Votes {
			if k.dependsOnStore(v) {
				c := proxy.Condition(k.report(v.Copy, s.Copy).GetCondition())
				working, bad = working && c == proxy.Working, bad || c.Bad()
			}
		}
		if m := k.mirror(s.Copy); m != nil {
			s.Mirror = m.Fits()
		}
		s.Ready = s.Votes && !bad || working && k.provenShared(q, s.Copy)
		s.Live, s.Up = s.Ready, s.Ready || s.Votes && needed
	}
}

// WitnessStatus describes the witness on storage, as this node knows it.
type WitnessStatus struct {
	Configured bool
	Name       string
	ID         uint64 // raft ID; 0 while the store is not formatted
	Votes      bool
	Healthy    bool           // all nodes that are up can use it, and share it
	Problem    string         // why they cannot; empty if that is not known yet
	WaitsFor   string         // the node without which this one cannot form the cluster
	Nodes      []WitnessProbe // the last results of the nodes that are up

	HoldsDatabase   bool   // a disk that gets the database whenever a node goes on without the other
	DatabaseProblem string // why this node's last attempt to write or take that copy failed

	Expires time.Time       `json:",omitzero"`  // the end of the credentials; zero if they state none
	Flaws   []location.Flaw `json:",omitempty"` // of the credentials, and those that the nodes have reported

	Reads, Writes, Failures uint64 // of this node, since Open
}

// WitnessStatus returns the state of the witness on storage. It needs no quorum.
func (db *DB) WitnessStatus() WitnessStatus {
	k, m := &db.witness, db.members.Load()
	s := WitnessStatus{
		Configured: m.Witness != nil, Name: m.Witness.GetName(),
		Reads: k.counters.Reads.Load(), Writes: k.counters.Writes.Load(), Failures: k.counters.Failures.Load(),
	}
	if !s.Configured {
		return s
	}
	l := k.flaws.location(db.o.Dir, m.Witness)
	s.Expires, s.Flaws = l.Expires(), l.CredentialFlaws(db.Now())
	q, _ := db.Quorum() // empty while the local store is rebuilt
	s.WaitsFor = k.awaitedNode(m, q)
	if s.ID = m.Store().GetCopy(); s.ID == 0 {
		k.mu.Lock()
		defer k.mu.Unlock()
		s.Problem = k.formatError
		return s
	}
	if disk := k.mirror(s.ID); disk != nil {
		if err := disk.Problem(); err != nil {
			s.DatabaseProblem = proxy.Describe(err)
		}
	}
	for _, v := range q.Votes {
		if v.Copy == s.ID {
			s.Votes, s.Healthy, s.HoldsDatabase = v.Votes, v.Live, v.Mirror && v.Votes
		}
		if r := k.report(v.Copy, s.ID); r != nil && k.dependsOnStore(v) {
			s.Nodes = append(s.Nodes, WitnessProbe{v.Node, v.Name, durationOf(r.Latency), r.Error})
			s.Flaws = addFlaws(s.Flaws, v.Name, r)
			if r.Error != "" && s.Problem == "" {
				s.Problem = v.Name + ": " + r.Error + k.disagreement(q, r)
			}
		}
	}
	return s
}

// awaitedNode names the node that has changes which this one lacks, while there is no leader. That
// is the author of the tag by which the witness refuses this node, or else the only voter.
func (k *witnessKeeper) awaitedNode(m *registry.Members, q quorum.Quorum) string {
	if k.db.node.leader.Load() != 0 {
		return ""
	}
	name := func(id uint64) string {
		if i := slices.IndexFunc(q.Votes, func(v quorum.Vote) bool { return v.Copy == id }); i >= 0 {
			return q.Votes[i].Name
		}
		return "a node that joined later"
	}
	for _, p := range m.Stores {
		if l := k.link(p.Copy); l != nil {
			switch a, stale := l.Refusal(); {
			case stale && a.TagSlot < len(p.Store.Owners):
				return name(p.Store.Owners[a.TagSlot])
			case stale:
				return name(0)
			}
		}
	}
	voters := slices.DeleteFunc(slices.Clone(decidingVoters(k.db.conf.Load())), m.IsStore)
	if len(voters) == 1 && voters[0] != k.db.copyID() {
		return name(voters[0])
	}
	return ""
}
