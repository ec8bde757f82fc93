package clusdb

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/archive"
	"clusd/clusdb/internal/keyring"
	"clusd/clusdb/pb"
	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/host/condition"
)

const (
	rotationPause        = time.Second      // between attempts at a step
	rotationOrderTimeout = 10 * time.Second // for one member
	rotationTimeout      = 30 * time.Second // for one attempt
)

func rotationWho() registry.Who { return registry.Who{Call: "rotate keys"} }

// rotationLoop is the goroutine that advances a key rotation while this node leads.
func (db *DB) rotationLoop() error {
	task := db.Conditions().Register(condition.Spec{
		Kind: health.RotationUnfinished, Text: "the key rotation is waiting",
		Advice: "it goes on by itself once the cause has ended",
	})
	defer task.Close()
	for db.ctx.Err() == nil {
		m := db.members.Load()
		r, err := parseRotation(m.Rotation)
		_, leads := db.Leads()
		if leads && r.Step != stepNone {
			err = db.attemptRotationStep()
		}
		task.Report(err)
		changed, retry := m.Replaced, (<-chan time.Time)(nil)
		if r.Step != stepNone {
			retry = time.After(rotationPause)
			if err != nil { // recording the obstacle is a change too
				changed = nil
			}
		}
		select {
		case <-db.done:
		case <-changed:
		case <-retry:
		}
	}
	return nil
}

// rotationAttempt is one attempt of the leader to finish a step.
type rotationAttempt struct {
	db     *DB
	record rotationRecord
	roster roster
	index  uint64 // at which both were read
}

// attemptRotationStep finishes the present step, or records and returns the obstacle.
func (db *DB) attemptRotationStep() error {
	ctx, cancel := context.WithTimeout(db.ctx, rotationTimeout)
	defer cancel()
	a := rotationAttempt{db: db}
	err := db.View(ctx, func(tx *registry.Tx) (err error) {
		a.index = tx.Index()
		if a.record, err = readRotation(tx); err == nil {
			a.roster, err = readRoster(tx)
		}
		return err
	})
	if err != nil || a.record.Step == stepNone {
		return err
	}
	obstacle := a.run(ctx)
	if obstacle == nil || obstacle.Error() == a.record.Obstacle {
		return obstacle
	}
	return cmp.Or(a.commit(ctx, func(_ *registry.Tx, r *rotationRecord) error { r.Obstacle = obstacle.Error(); return nil }), obstacle)
}

func (a *rotationAttempt) run(ctx context.Context) error {
	if !a.db.AllKnow(registry.MachineVersion) { // after the restore of an earlier release's backup
		return ErrOldNodes
	}
	ring, err := readKeyRing(a.db.o.Dir)
	if err != nil {
		return err
	}
	key := findKey(ring, a.record.Fingerprint)
	if a.record.Step == stepDistribute && (key == nil || a.record.lostHolder(a.roster.members)) {
		return a.chooseKey(ctx) // no member uses the earlier choice yet
	}
	if err = a.orderAll(ctx, key); err != nil {
		return err
	}
	switch a.record.Step {
	case stepSecrets:
		err = a.db.resealSecrets(ctx)
	case stepWitness:
		err = a.db.resealWitness(ctx)
	case stepNone, stepDistribute, stepSwitch, stepReconnect, stepRetire:
	}
	if err != nil {
		return err
	}
	a.db.hook("before rotation step ends")
	if err = a.commit(ctx, func(tx *registry.Tx, r *rotationRecord) error { return a.endStep(tx, r, key) }); err == nil {
		a.db.log.Info().Stringer("step", a.record.Step).Msg("finished a step of the key rotation")
	}
	return err
}

// commit edits the record, unless another leader or a join has changed it since the attempt began.
func (a *rotationAttempt) commit(ctx context.Context, edit func(*registry.Tx, *rotationRecord) error) error {
	return a.db.Commit(ctx, rotationWho(), func(tx *registry.Tx) error {
		r, err := readRotation(tx)
		if err != nil {
			return err
		}
		if r.Step != a.record.Step || r.Fingerprint != a.record.Fingerprint || !slices.Equal(r.Holders, a.record.Holders) {
			return registry.ErrConflict
		}
		r.Obstacle = ""
		if err = edit(tx, &r); err != nil {
			return err
		}
		return r.write(tx)
	})
}

// chooseKey creates the new key, stores it on this node, and commits its fingerprint.
func (a *rotationAttempt) chooseKey(ctx context.Context) error {
	if a.db.keyFiles.candidate == nil {
		a.db.keyFiles.candidate = keyring.NewKey()
	}
	key := a.db.keyFiles.candidate
	o := rotationOrder{a.index, stepDistribute, archive.Fingerprint(key), key}
	if err := a.db.updateKeyFiles(o); err != nil {
		return fmt.Errorf("%s: %w", a.roster.nodeOf(&pb.Member{Node: a.db.NodeID()}).Name, err)
	}
	a.db.keyFiles.candidate = nil
	return a.commit(ctx, func(_ *registry.Tx, r *rotationRecord) error {
		r.Fingerprint, r.Holders = o.Fingerprint, nil
		for _, p := range a.roster.active() {
			r.Holders = append(r.Holders, p.Copy)
		}
		return nil
	})
}

// orderAll has every member carry out the step, and names those that have not.
func (a *rotationAttempt) orderAll(ctx context.Context, key []byte) error {
	members := a.roster.active()
	if len(members) < len(a.roster.members.List) { // it gets no key, but the others may still need its vote
		return errors.New("an evicted or replaced node has not left yet")
	}
	o := rotationOrder{Index: a.index, Step: a.record.Step, Fingerprint: a.record.Fingerprint}
	if o.Step == stepDistribute {
		o.Key = key
	}
	question, err := json.Marshal(o)
	if err != nil {
		return err
	}
	failures := make([]string, len(members))
	var wg sync.WaitGroup
	for i, p := range members {
		wg.Go(func() {
			_, failed := a.db.askNode(ctx, p.Node, &pb.Exchange{Data: question, Rotation: true})
			if name := a.roster.nodeOf(p).Name; errors.Is(failed, ErrNoAnswer) {
				failures[i] = name + " does not answer: start it, or evict it if it is lost"
			} else if failed != nil {
				failures[i] = fmt.Sprintf("%s: %.300s", name, failed)
			}
		})
	}
	wg.Wait()
	if failures = slices.DeleteFunc(failures, func(s string) bool { return s == "" }); len(failures) > 0 {
		return errors.New(strings.Join(failures, "; "))
	}
	return nil
}

// endStep makes the changes that follow a step, and moves r to the next one.
func (a *rotationAttempt) endStep(tx *registry.Tx, r *rotationRecord, key []byte) (err error) {
	switch r.Step {
	case stepSwitch: // not earlier, or the old key would encrypt the new CA
		err = storeAuthority(tx, key)
	case stepRetire:
		err = tx.EachHidden(registry.HiddenToken, func(name string, _ []byte) error { return tx.SetHidden(name, nil) })
		for _, k := range a.db.o.ClusterKeys {
			err = errors.Join(err, k.Replace(tx))
		}
	case stepSecrets:
		for _, k := range a.db.o.ClusterKeys {
			if k.Check != nil {
				err = errors.Join(err, k.Check(tx))
			}
		}
	case stepWitness:
		return endRotation(tx, r)
	case stepNone, stepDistribute, stepReconnect:
	}
	r.Step++
	return err
}

// endRotation ends the rotation, or begins it again if a machine has left with the new key.
func endRotation(tx *registry.Tx, r *rotationRecord) error {
	m, err := tx.Members()
	for _, id := range r.Holders { // conflicts with an eviction
		_, readErr := tx.Hidden(registry.MemberName(id))
		err = errors.Join(err, readErr)
	}
	switch {
	case err != nil:
	case r.lostHolder(m):
		*r = rotationRecord{Completed: r.Completed, Step: stepDistribute}
	default:
		*r = rotationRecord{Completed: r.Completed + 1}
	}
	return err
}
