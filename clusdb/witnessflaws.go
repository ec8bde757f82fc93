package clusdb

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/internal/api/location"
	"clusd/internal/witness/proxy"
)

// Each node inspects the witness store for flaws, and adds them to its reports. An inspection has its
// own connection, so it delays no vote. Its result never changes a vote.

// The pauses between two inspections of a store that works.
const (
	inspectInterval       = 10 * time.Minute
	flawedInspectInterval = 30 * time.Second // after a serious flaw or a failure, so that a fix shows soon
)

// witnessFlaws holds what this node has found out about the witness store.
type witnessFlaws struct {
	mu    sync.Mutex // protects the following
	id    uint64     // raft ID of the witness that has the flaws
	found []*pb.WitnessFlaw

	sealed []byte            // the location in the setting
	opened location.Location // its content
}

// of returns the flaws that this node has found in the witness id.
func (f *witnessFlaws) of(id uint64) []*pb.WitnessFlaw {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.id != id {
		return nil
	}
	return f.found
}

// location returns the location of a setting, or the zero value. It decrypts each location once.
func (f *witnessFlaws) location(dir string, setting *pb.WitnessStore) location.Location {
	f.mu.Lock()
	sealed, l := f.sealed, f.opened
	f.mu.Unlock()
	if bytes.Equal(sealed, setting.Location) {
		return l
	}
	encoded, err := registry.WitnessLocation(dir, setting)
	if err != nil {
		return location.Location{} // the link reports this error
	}
	l, _ = location.Decode(encoded) // and this one
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sealed, f.opened = setting.Location, l
	return l
}

// watchFlaws inspects the witness p until ctx ends. It leaves a failing store alone, because failed
// logons can lock the account. It inspects a store that has recovered at once, because that may have
// been mounted again.
func (k *witnessKeeper) watchFlaws(ctx context.Context, p *pb.Member, l *proxy.Link) {
	if k.db.o.InspectWitness == nil {
		return
	}
	var due time.Time
	for tick := time.Tick(witnessInterval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		if l.Health().Condition != proxy.Working {
			due = time.Time{}
			continue
		}
		if time.Now().Before(due) {
			continue
		}
		found, err := k.inspect(ctx, p.Store)
		if due = time.Now().Add(inspectInterval); err != nil || slices.ContainsFunc(found, (*pb.WitnessFlaw).GetSerious) {
			due = time.Now().Add(flawedInspectInterval)
		}
		if err != nil {
			k.db.log.Debug().Err(err).Msg("failed to inspect the witness store")
			continue
		}
		k.flaws.mu.Lock()
		if ctx.Err() == nil { // otherwise another witness may have taken its place
			k.flaws.id, k.flaws.found = p.Copy, found
		}
		k.flaws.mu.Unlock()
	}
}

// inspect returns the flaws of a store, as this node sees it.
func (k *witnessKeeper) inspect(ctx context.Context, s *pb.WitnessStore) (found []*pb.WitnessFlaw, err error) {
	if k.db.o.InspectWitness == nil {
		return nil, nil
	}
	encoded, err := registry.WitnessLocation(k.db.o.Dir, s)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTestTimeout)
	defer cancel()
	flaws, err := k.db.o.InspectWitness(ctx, k.db.ClusterID(), encoded)
	for _, f := range flaws {
		found = append(found, &pb.WitnessFlaw{Cause: f.Cause, Remedy: f.Remedy, Serious: f.Serious})
	}
	return found, err
}

// answerInspection answers a question of InspectWitness.
func (k *witnessKeeper) answerInspection(ctx context.Context, question []byte) ([]byte, error) {
	p := &pb.Member{}
	if err := proto.Unmarshal(question, p); err != nil {
		return nil, err
	}
	found, err := k.inspect(ctx, p.Store)
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&pb.WitnessReport{Flaws: found})
}

// InspectWitness returns the flaws that the Up nodes find in a store. It changes nothing. A node of
// an earlier release only reads the store, and finds none. Error: ErrWitnessTest.
func (db *DB) InspectWitness(ctx context.Context, encoded []byte) (flaws []location.Flaw, err error) {
	sealed, err := registry.SealWitnessLocation(db.o.Dir, encoded)
	if err != nil {
		return nil, err
	}
	question, err := proto.Marshal(&pb.Member{Store: &pb.WitnessStore{Location: sealed}})
	if err != nil {
		return nil, err
	}
	q, err := db.Quorum()
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(q.Votes, func(v quorum.Vote) bool { return v.Witness || v.Leaving || !v.Up })
	reports, failures := make([]pb.WitnessReport, len(nodes)), make([]error, len(nodes))
	var wg sync.WaitGroup
	for i, v := range nodes {
		wg.Go(func() {
			answer, failed := db.askNode(ctx, v.Node, &pb.Exchange{Data: question, Witness: true, Inspect: true})
			failures[i] = cmp.Or(failed, proto.Unmarshal(answer, &reports[i]))
		})
	}
	wg.Wait()
	for i, v := range nodes {
		if failures[i] != nil {
			return nil, fmt.Errorf("%w: %s: %s", ErrWitnessTest, v.Name, proxy.Describe(failures[i]))
		}
		flaws = addFlaws(flaws, v.Name, &reports[i])
	}
	return flaws, nil
}

// addFlaws adds the flaws in a node's report to a list that has each cause once.
func addFlaws(flaws []location.Flaw, node string, r *pb.WitnessReport) []location.Flaw {
	for _, found := range r.GetFlaws() {
		i := slices.IndexFunc(flaws, func(f location.Flaw) bool { return f.Cause == found.Cause })
		if i < 0 {
			i, flaws = len(flaws), append(flaws, location.Flaw{Cause: found.Cause, Remedy: found.Remedy, Serious: found.Serious})
		}
		flaws[i].Nodes = append(flaws[i].Nodes, node)
	}
	return flaws
}
