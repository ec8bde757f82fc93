package engine

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"clusd/clusdb/registry"
)

// A step must be committed as a whole, but a cold start or the loss of a node can change more
// records than a command holds. The command then carries the records that start and stop nothing in
// compressed parts: the overflow. Further commands unpack it. No planner steps before that is done,
// so every decision is based on whole plans. Other readers see those records a moment later.

const (
	// A batch above either of these limits gets an overflow.
	overflowAtBytes = registry.MaxCommandBytes * 3 / 4
	overflowAtOps   = registry.MaxCommandOps * 3 / 4

	opOverheadBytes = 100 // allows for the name, the encoding and the precondition of an operation

	overflowPartBytes = registry.MaxVolatileSize / 2 // before compression
	partsPerCommand   = 4
)

// overflowPart holds records by name.
type overflowPart map[string]json.RawMessage

// overflowRecord names a part. Parts are numbered from 1, and the highest is unpacked first.
func overflowRecord(number int) string { return fmt.Sprint(overflowAt, number) }

// mayLag reports whether a record of the batch may go into the overflow. The record of a resource
// that may run must appear together with its action, because executors compare the two.
func (b *batch) mayLag(name string) bool {
	if data := b.writes[name]; data == nil || len(data) > overflowPartBytes {
		return false
	}
	if id, ok := strings.CutPrefix(name, resourcesAt); ok {
		return b.p.state.Live.Resources[id].At == nil
	}
	return true
}

// overflowParts selects the records for the overflow, in the order of unpacking. Replies come last,
// so that a client finds the effect of its request.
func (b *batch) overflowParts() (parts []overflowPart) {
	room := 0
	for _, at := range []string{groupsAt, resourcesAt, repliesAt} {
		for _, name := range b.names {
			if !strings.HasPrefix(name, at) || !b.mayLag(name) {
				continue
			}
			size := len(b.writes[name]) + opOverheadBytes
			if size > room {
				parts, room = append(parts, overflowPart{}), overflowPartBytes
			}
			parts[len(parts)-1][name] = b.writes[name]
			room -= size
		}
	}
	return parts
}

// packOverflow moves records into an overflow, if the batch needs one and every node can unpack it.
func (b *batch) packOverflow() error {
	ops := len(b.names) + len(b.persists)
	if ops <= overflowAtOps && b.size+ops*opOverheadBytes <= overflowAtBytes || !b.p.e.db.AllKnow(registry.LargeClusterVersion) {
		return nil
	}
	for _, part := range slices.Backward(b.overflowParts()) {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		if err := errors.Join(json.NewEncoder(w).Encode(part), w.Close()); err != nil {
			return fmt.Errorf("pack the overflow: %w", err)
		}
		for name, data := range part {
			b.size -= len(data)
			delete(b.writes, name)
		}
		b.next.Overflow++
		b.large = true
		b.set(overflowRecord(b.next.Overflow), packed.Bytes())
	}
	b.names = slices.DeleteFunc(b.names, func(name string) bool { _, kept := b.writes[name]; return !kept })
	return nil
}

// unpackOverflow commits the records of the overflow. Each command raises the version of the plan, so
// a planner that has loaded the records before it cannot commit.
func (p *planner) unpackOverflow(ctx context.Context) error {
	for p.plan.Overflow > 0 {
		next := p.plan
		next.Version++
		next.Overflow = max(0, next.Overflow-partsPerCommand)
		if err := p.e.at(beforeCommit); err != nil {
			return err
		}
		err := p.e.db.Commit(ctx, registry.Who{Call: planCall}, func(tx *registry.Tx) error { return p.unpackUntil(tx, next) })
		if err != nil {
			return fmt.Errorf("unpack the overflow: %w", err)
		}
		p.plan, p.echo = next, next.Version
	}
	return nil
}

// unpackUntil unpacks the parts that the next version of the plan no longer has.
func (p *planner) unpackUntil(tx *registry.Tx, next plan) error {
	if err := p.requireLatest(tx); err != nil {
		return err
	}
	for number := p.plan.Overflow; number > next.Overflow; number-- {
		if err := unpackPart(tx, overflowRecord(number)); err != nil {
			return fmt.Errorf("part %d: %w", number, err)
		}
	}
	return put(tx, planRecord, next)
}

// unpackPart replaces a part with its records.
func unpackPart(tx *registry.Tx, record string) error {
	packed, err := tx.Volatile(record)
	if err != nil {
		return err
	}
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	var part overflowPart
	if err := json.NewDecoder(r).Decode(&part); err != nil {
		return err
	}
	for name, data := range part {
		if err := tx.SetVolatile(name, data); err != nil {
			return err
		}
	}
	return tx.SetVolatile(record, nil)
}
