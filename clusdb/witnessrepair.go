package clusdb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"clusd/clusdb/pb"
	"clusd/clusdb/quorum"
	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/witness"
	"clusd/internal/witness/mirror"
	"clusd/internal/witness/proxy"
)

// The setting states which store the cluster is to use. A member record stands for one formatting
// of a store. The leader moves the members towards the setting: it retires a witness that no longer
// fits, waits until that has left raft, and formats the store under a new raft ID.

// ValWitnessIncident is the private property of the cluster that describes the last failure or
// recovery of the witness store. A change of it raises a cluster event.
const ValWitnessIncident = "WitnessIncident"

const (
	minWitnessSlots = 8
	maxFormatPause  = 8 * time.Second
)

func witnessWho() registry.Who { return registry.Who{Call: "witness"} }

// repairLoop is the goroutine that maintains the witness while this node leads.
func (k *witnessKeeper) repairLoop() error {
	var pause time.Duration
	var nextFormat time.Time
	var tried []byte // the location of the last attempt
	for {
		m, leads := k.db.members.Load(), k.db.node.leader.Load() == k.db.copyID()
		if leads && (m.Witness != nil || len(m.Stores) > 0) {
			if err := k.maintain(); err != nil {
				k.db.log.Debug().Err(err).Msg("failed to update the records of the witness")
			}
		}
		if !leads || m.Witness == nil || len(m.Stores) > 0 {
			pause = 0
			k.setFormatError(nil)
		} else if k.db.holding.isServing() && (!time.Now().Before(nextFormat) || !bytes.Equal(tried, m.Witness.Location)) {
			err := k.renew(m.Witness)
			k.setFormatError(err)
			if pause = min(max(2*pause, witnessInterval), maxFormatPause); errors.Is(err, witness.ErrLogon) {
				pause = proxy.LogonPause
			}
			nextFormat, tried = time.Now().Add(pause), m.Witness.Location
		}
		if !k.await(m, k.mayFormat(m)) {
			return nil
		}
	}
}

// mayFormat returns a channel that wakes the repair loop when the node first serves, if the store
// waits to be formatted. After a forced quorum, the old epoch can use the store until then.
func (k *witnessKeeper) mayFormat(m *registry.Members) <-chan struct{} {
	if m.Witness == nil || len(m.Stores) > 0 {
		return nil
	}
	select {
	case <-k.db.ready:
		return nil
	default:
		return k.db.ready
	}
}

func (k *witnessKeeper) setFormatError(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.formatError = ""; err != nil {
		k.formatError = proxy.Describe(err)
		k.counters.Failures.Add(1)
	}
}

// maintain assigns slots, retires witnesses and records incidents. It writes nothing if nothing is
// due.
func (k *witnessKeeper) maintain() error {
	ctx, cancel := context.WithTimeout(k.db.ctx, witnessTestTimeout)
	defer cancel()
	status, incident := k.db.WitnessStatus(), ""
	err := k.db.Commit(ctx, witnessWho(), func(tx *registry.Tx) error {
		m, err := tx.Members()
		if err != nil {
			return err
		}
		for _, p := range m.Stores {
			if want := k.wanted(m, p); !proto.Equal(p, want) {
				err = errors.Join(err, tx.EditMember(p.Copy, func(e *pb.Member) { e.Leaving, e.Name, e.Store = want.Leaving, want.Name, want.Store }))
			}
		}
		if err == nil {
			incident, err = recordWitnessIncident(tx, status, k.db.Now())
		}
		return err
	})
	if err == nil && incident != "" {
		k.db.log.Warn().Str("incident", incident).Msg("state of the witness store changed")
	}
	return err
}

// wanted returns the record that a witness should have. Slots are only added, so none ever changes
// its owner.
func (k *witnessKeeper) wanted(m *registry.Members, p *pb.Member) *pb.Member {
	if p.Leaving {
		return p
	}
	want := proto.CloneOf(p)
	if owners := withSlots(want.Store.Owners, m); len(owners) <= int(p.Store.Slots) {
		want.Store.Owners = owners
	} else if p.Store.Slots < witness.MaxSlots || len(withSlots(nil, m)) <= witness.MaxSlots {
		want.Leaving = true
	}
	// Only the leader's own view of damage counts: another node may look at the wrong place.
	lost := proxy.Condition(k.report(k.db.copyID(), p.Copy).GetCondition()) == proxy.Damaged
	for _, node := range m.List {
		lost = lost || proxy.Condition(k.report(node.Copy, p.Copy).GetCondition()) == proxy.RolledBack
	}
	if lost || p != m.Store() {
		want.Leaving = true
	} else {
		want.Name = m.Witness.Name
	}
	return want
}

// withSlots appends the replicas that have no slot yet to owners.
func withSlots(owners []uint64, m *registry.Members) []uint64 {
	for _, p := range m.List {
		if !p.Witness && !p.Leaving && !slices.Contains(owners, p.Copy) {
			owners = append(owners, p.Copy)
		}
	}
	return owners
}

// recordWitnessIncident sets ValWitnessIncident when the store has failed or recovered, and returns
// the new text.
func recordWitnessIncident(tx *registry.Tx, s WitnessStatus, now time.Time) (text string, err error) {
	const failed = " failed: "
	key, err := tx.OpenKey(registry.Root, schema.KeyParameters)
	if err == nil {
		text, err = tx.String(key, ValWitnessIncident)
	}
	if err != nil && !errors.Is(err, registry.ErrNotFound) {
		return "", err
	}
	switch known := strings.Contains(text, failed); {
	case s.Problem != "" && !known:
		text = failed + s.Problem
	case s.Problem == "" && s.Healthy && known:
		text = " works again"
	default:
		return "", nil
	}
	text = now.UTC().Format(time.RFC3339) + text
	if key, _, err = tx.CreateKey(registry.Root, schema.KeyParameters, nil); err != nil {
		return "", err
	}
	return text, tx.SetString(key, ValWitnessIncident, text)
}

// renew formats the store of a setting and makes it a member.
func (k *witnessKeeper) renew(setting *pb.WitnessStore) error {
	ctx, cancel := context.WithTimeout(k.db.ctx, 2*witnessTestTimeout)
	defer cancel()
	p, err := k.format(ctx, setting)
	if err != nil {
		return err
	}
	return k.db.Commit(ctx, witnessWho(), func(tx *registry.Tx) error {
		now, readErr := tx.WitnessSetting()
		if readErr != nil || !bytes.Equal(now.GetLocation(), setting.Location) {
			return readErr
		}
		return tx.SetMember(p)
	})
}

// format reserves a raft ID, formats the store with it, and returns the record of that witness. The
// ID is committed first and is known only to this call, so it is formatted at most once.
func (k *witnessKeeper) format(ctx context.Context, setting *pb.WitnessStore) (*pb.Member, error) {
	ctx, cancel := context.WithTimeout(ctx, witnessTestTimeout)
	defer cancel()
	p := &pb.Member{Node: quorum.WitnessNode, Witness: true, Name: setting.Name, Version: registry.WitnessVersion, Store: proto.CloneOf(setting)}
	t, err := k.target(p)
	if err != nil {
		return nil, err
	}
	s, err := t.Open(ctx)
	if err != nil {
		return nil, fmt.Errorf("open the store: %w", err)
	}
	defer s.Close()                              //nolint:errcheck // nothing is buffered
	if _, err = proxy.Peek(ctx, s); err != nil { // before an ID is used up
		return nil, fmt.Errorf("read the store: %w", err)
	}
	err = k.db.Commit(ctx, witnessWho(), func(tx *registry.Tx) (err error) { p.Copy, err = tx.NextReplicaID(); return err })
	if err != nil {
		return nil, fmt.Errorf("reserve a raft ID for the witness: %w", err)
	}
	owners := withSlots(nil, k.db.members.Load())
	slots := min(max(2*len(owners), minWitnessSlots), witness.MaxSlots)
	p.Store.Owners, p.Store.Slots, p.Store.SectorSize = owners[:min(len(owners), slots)], uint32(slots), s.SectorSize()
	t.Header.ID, t.Header.Slots, t.Header.SectorSize = p.Copy, p.Store.Slots, p.Store.SectorSize
	if disk, ok := s.(witness.Disk); ok {
		capacity, sizeErr := disk.Capacity(ctx)
		if sizeErr != nil {
			return nil, fmt.Errorf("get the size of the disk: %w", sizeErr)
		}
		p.Store.AreaBytes = mirror.AreaBytes(t.Header, capacity)
	}
	if err = witness.Format(ctx, s, t.Header, t.Key); err != nil {
		return nil, fmt.Errorf("format the store: %w", err)
	}
	k.db.log.Info().Uint64("raft id", p.Copy).Msg("formatted the witness store")
	return p, nil
}
