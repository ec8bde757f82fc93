package clusdb

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/witness"
	"clusd/internal/witness/proxy"
)

// Errors of a witness on storage.
var (
	ErrWitnessExists = errors.New("the cluster has a witness already")
	ErrWitnessTest   = errors.New("the witness store failed its test")
)

// WitnessStore describes a witness on a share, a disk or a blob.
type WitnessStore struct {
	Name          string
	Location      []byte        // for Options.OpenWitness; it includes the credentials, and is stored encrypted
	LatencyBudget time.Duration // for one operation; the lease constants allow for it. Default 25 ms
	ProbeInterval time.Duration // between two reads of each node; default 1 s
}

// WitnessProbe is one node's result with a store.
type WitnessProbe struct {
	Node    uint32
	Name    string
	Latency time.Duration // of one operation
	Error   string
}

const (
	defaultLatencyBudget = 25 * time.Millisecond
	defaultProbeInterval = time.Second
	minProbeInterval     = 100 * time.Millisecond
	witnessTestTimeout   = 15 * time.Second // for one node's test, or one format
)

// ReadWitness returns the witness store that the cluster is to use, or nil.
func ReadWitness(tx *registry.Tx) (*WitnessStore, error) {
	c, err := tx.WitnessSetting()
	if err != nil || c == nil {
		return nil, err
	}
	s := &WitnessStore{Name: c.Name, ProbeInterval: durationOf(c.ProbeInterval)}
	if s.Location, err = registry.WitnessLocation(tx.Dir(), c); err != nil {
		return nil, err
	}
	s.LatencyBudget, err = schema.WitnessBudget(tx)
	return s, err
}

// ChangeWitness sets the witness store as part of an update, without testing it. If the location
// differs, the former witness leaves, and the leader then formats the store. The heartbeat
// thresholds are raised as far as the latency budget requires. Errors: ErrOldNodes from the update,
// ErrWitnessExists.
func ChangeWitness(tx *registry.Tx, s WitnessStore) error {
	c, err := witnessSetting(tx, s)
	if err != nil {
		return err
	}
	return writeWitness(tx, c, s.LatencyBudget)
}

// witnessSetting returns the record for s. It keeps the sealed form of an unchanged location,
// because a new one means a new witness.
func witnessSetting(tx *registry.Tx, s WitnessStore) (*pb.WitnessStore, error) {
	c := &pb.WitnessStore{Name: s.Name, ProbeInterval: int64(max(cmp.Or(s.ProbeInterval, defaultProbeInterval), minProbeInterval))}
	old, err := tx.WitnessSetting()
	if err != nil {
		return nil, err
	}
	if location, openErr := registry.WitnessLocation(tx.Dir(), old); openErr == nil && bytes.Equal(location, s.Location) {
		c.Location = old.Location
		return c, nil
	}
	c.Location, err = registry.SealWitnessLocation(tx.Dir(), s.Location)
	return c, err
}

func writeWitness(tx *registry.Tx, c *pb.WitnessStore, budget time.Duration) error {
	tx.Requires(registry.WitnessVersion)
	m, err := tx.Members()
	if err != nil {
		return err
	}
	if m.Version < registry.WitnessVersion {
		return ErrOldNodes
	}
	if p := m.Find(m.ReplicaOf(quorum.WitnessNode)); p != nil {
		return fmt.Errorf("%w, the machine %s: evict it first", ErrWitnessExists, p.Name)
	}
	if err = schema.SetWitnessBudget(tx, cmp.Or(budget, defaultLatencyBudget)); err != nil {
		return err
	}
	return tx.SetWitnessSetting(c)
}

// RemoveWitness removes the witness store, if there is one, as part of an update. The store's
// content is left as it is. Error: ErrQuorum.
func RemoveWitness(tx *registry.Tx) error {
	m, err := tx.Members()
	if err != nil || m.Witness == nil {
		return err
	}
	q, err := readQuorum(tx, m)
	if err != nil {
		return err
	}
	if !q.SurvivesEvict(quorum.WitnessNode) {
		return fmt.Errorf("remove the witness: %w", ErrQuorum)
	}
	return errors.Join(tx.SetWitnessSetting(nil), schema.SetWitnessBudget(tx, 0))
}

// TestWitness has every Up node open and read a store. It changes nothing. Errors: ErrWitnessTest,
// ErrOldNodes.
func (db *DB) TestWitness(ctx context.Context, location []byte) ([]WitnessProbe, error) {
	sealed, err := registry.SealWitnessLocation(db.o.Dir, location)
	if err != nil {
		return nil, err
	}
	results, err := db.testOnAllNodes(ctx, &pb.Member{Store: &pb.WitnessStore{Location: sealed}})
	return results.probes(), err
}

// SetWitness makes a store the cluster's witness, in place of any former store. It formats the
// store, has every Up node write it and read the others' writes, and then commits the change in one
// update with that of the function with, which may be nil. That function also runs once, without
// effect, before the store is touched.
//
// A store that holds the present witness is only read. The leader formats it once that witness has
// left. The vote follows after SetWitness has returned. Errors: ErrWitnessTest, and those of
// ChangeWitness and Update.
func (db *DB) SetWitness(ctx context.Context, who registry.Who, s WitnessStore, with func(*registry.Tx) error) ([]WitnessProbe, error) {
	var setting *pb.WitnessStore
	change := func(tx *registry.Tx) error {
		if err := writeWitness(tx, setting, s.LatencyBudget); err != nil || with == nil {
			return err
		}
		return with(tx)
	}
	errDryRun := errors.New("dry run")
	err := db.Update(ctx, who, func(tx *registry.Tx) (err error) {
		if setting, err = witnessSetting(tx, s); err != nil {
			return err
		}
		return cmp.Or(change(tx), errDryRun)
	})
	if !errors.Is(err, errDryRun) {
		return nil, err
	}
	results, err := db.testOnAllNodes(ctx, &pb.Member{Store: setting})
	probes := results.probes()
	if err != nil {
		return probes, err
	}
	if m := db.members.Load(); m.IsStore(results.holds()) || bytes.Equal(m.Witness.GetLocation(), setting.Location) {
		return probes, db.Update(ctx, who, change)
	}
	p, err := db.witness.format(ctx, setting)
	if err != nil {
		return probes, fmt.Errorf("%w: %w", ErrWitnessTest, err)
	}
	if probes, err = db.testSharing(ctx, p); err != nil {
		return probes, err
	}
	return probes, db.Update(ctx, who, func(tx *registry.Tx) error { return cmp.Or(change(tx), tx.SetMember(p)) })
}

// storeTest is one node's answer to a test of a store.
type storeTest struct {
	node quorum.Vote
	*pb.WitnessReport
}

type storeTests []storeTest

func (ts storeTests) probes() (probes []WitnessProbe) {
	for _, t := range ts {
		probes = append(probes, WitnessProbe{t.node.Node, t.node.Name, durationOf(t.Latency), t.Error})
	}
	return probes
}

// holds returns the raft ID of the witness that a node has found in the store, or 0.
func (ts storeTests) holds() (id uint64) {
	for _, t := range ts {
		id = max(id, t.Id)
	}
	return id
}

// failure returns an error that names the nodes whose test has failed, or nil.
func (ts storeTests) failure() error {
	var failures []string
	for _, t := range ts {
		if t.Error != "" {
			failures = append(failures, t.node.Name+": "+t.Error)
		}
	}
	if len(failures) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %s", ErrWitnessTest, strings.Join(failures, "; "))
}

// testOnAllNodes runs testStore on every Up node. Tests that write run one after the other, in the
// order of the results.
func (db *DB) testOnAllNodes(ctx context.Context, p *pb.Member) (storeTests, error) {
	if !db.AllKnow(registry.WitnessVersion) {
		return nil, ErrOldNodes
	}
	q, err := db.Quorum()
	if err != nil {
		return nil, err
	}
	question, err := proto.Marshal(p)
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(q.Votes, func(v quorum.Vote) bool { return v.Witness || v.Leaving || !v.Up })
	results := make(storeTests, len(nodes))
	var wg sync.WaitGroup
	for i, v := range nodes {
		r := &pb.WitnessReport{}
		results[i] = storeTest{v, r}
		wg.Go(func() {
			answer, askErr := db.askNode(ctx, v.Node, &pb.Exchange{Data: question, Witness: true})
			if askErr = cmp.Or(askErr, proto.Unmarshal(answer, r)); askErr != nil {
				r.Error = proxy.Describe(askErr)
			}
		})
		if p.Copy != 0 {
			wg.Wait()
		}
	}
	wg.Wait()
	results.compareLocal()
	return results, results.failure()
}

// compareLocal fails the tests of nodes that have found different local directories.
func (ts storeTests) compareLocal() {
	for _, t := range ts {
		if t.Local != "" && slices.ContainsFunc(ts, func(other storeTest) bool { return other.Local != "" && other.Local != t.Local }) {
			t.Error = "the directory is on a local disk, so the nodes do not share the store: mount one share there on every node"
		}
	}
}

// testStore answers a question of testOnAllNodes. It writes this replica's slot if the witness has
// a raft ID, and otherwise only reads.
func (k *witnessKeeper) testStore(ctx context.Context, question []byte) ([]byte, error) {
	p := &pb.Member{}
	if err := proto.Unmarshal(question, p); err != nil {
		return nil, err
	}
	t, err := k.target(p)
	if err != nil {
		return nil, err
	}
	s, err := t.Open(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close() //nolint:errcheck // nothing is buffered
	r := &pb.WitnessReport{}
	var latency time.Duration
	if p.Copy != 0 {
		var w proxy.WriteTest
		w, err = proxy.MeasureWrite(ctx, s, t)
		latency, r.Stamp, r.Stamps = w.Latency, w.Stamp, w.Stamps
	} else {
		var found witness.Header
		if latency, found, err = proxy.MeasureRead(ctx, s); found.Cluster == t.Header.Cluster {
			r.Id = found.ID
		}
	}
	if err != nil {
		return nil, err
	}
	if c, ok := s.(witness.Prechecker); ok && p.Copy == 0 {
		smallest := witness.Header{Slots: minWitnessSlots, SectorSize: s.SectorSize()}
		if r.Local, err = c.Precheck(ctx, smallest.Size()); err != nil {
			return nil, err
		}
	}
	r.Latency = int64(latency)
	return proto.Marshal(r)
}
