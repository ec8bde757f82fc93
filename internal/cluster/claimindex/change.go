package claimindex

import (
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/claims"
)

// This file checks new properties before they are stored.

// Change is a new resource, or new settings of an existing one.
type Change struct {
	ID         string // "" for a new resource
	Name, Type string // of a new resource
	Clone      string // of a new instance
	Group      string // the ID of its group, if that is new to it
	// Owners replaces the IDs of the possible owners, unless it is nil. Empty means all nodes.
	Owners []string
	// Set and Reset hold the private properties that change, as in claims.Resource.
	Set   map[string]string
	Reset []string
}

// Conflict is a claim that another holder has.
type Conflict struct {
	Claim  claims.Claim
	Holder *claims.Holder
	// Running means that the holder has the thing only until it stops.
	Running bool
}

// String says what is in use, and by which holder.
func (c *Conflict) String() string {
	return c.Claim.Text + " is already used by " + c.Holder.String()
}

// Refusal returns the conflict with the next step, for a client that wants to store properties.
func (c *Conflict) Refusal() string {
	switch {
	case c.Holder.IsNode:
		return c.String() + ": choose another"
	case c.Running:
		return c.String() + " until that stops: take it offline first, or choose another"
	case c.Claim.Reach == claims.Node:
		return c.String() + ", and both could run on one node: choose another, or first give them different possible owners"
	}
	return c.String() + ": choose another, or change or delete the holder first"
}

// Verdict is the result of Check for one Change.
type Verdict struct {
	Conflict *Conflict // nil if the change is allowed
	// Yields means that another of the changes needs a claim that this one gives up.
	Yields bool

	before, after *claims.Holder
	gained        []claims.Claim
}

// Check judges changes as if all were stored at once. It looks only at the claims that a resource
// gains, so a duplicate that is already stored prevents no other edit.
func (v *View) Check(changes []Change) ([]Verdict, error) {
	r := &reader{tx: v.tx}
	verdicts := make([]Verdict, len(changes))
	p := plan{View: v, changed: map[string]*Verdict{}}
	for i := range changes {
		verdicts[i] = v.prepare(r, &changes[i], i)
		p.changed[verdicts[i].after.ID] = &verdicts[i]
	}
	if r.err != nil {
		return nil, r.err
	}
	for i := range verdicts {
		w := &verdicts[i]
		for _, c := range w.gained {
			if w.Conflict != nil || !lasts(c) {
				continue
			}
			var err error
			if w.Conflict, err = p.rival(claims.Stake{Holder: w.after, Claim: c}); err != nil {
				return nil, err
			}
		}
		p.earlier.Put(w.after)
	}
	return verdicts, nil
}

// lasts reports whether a claim counts against new properties even while its resource is stopped.
func lasts(c claims.Claim) bool { return c.Tenure == claims.Configured || c.Tenure == claims.Observed }

// prepare returns a resource before and after a change. position tells new resources apart.
func (v *View) prepare(r *reader, c *Change, position int) Verdict {
	after := claims.Holder{ID: "new " + strconv.Itoa(position), Name: c.Name, Clone: c.Clone}
	kind, own, key := c.Type, map[string]string{}, registry.KeyID(0)
	if id := strings.ToLower(c.ID); id != "" {
		key = r.key(schema.KeyResources, id)
		after, kind = v.holder(r, key, id), r.text(key, schema.ValType)
		own = r.parameters(schema.KeyResources, id, kind)
	}
	if c.Group != "" {
		after.Group = c.Group
	}
	if c.Owners != nil {
		after.Owners = c.Owners
	}
	for _, name := range c.Reset {
		delete(own, strings.ToLower(name))
	}
	for name, text := range c.Set {
		own[strings.ToLower(name)] = text
	}
	after.Claims = r.claimsOf(key, kind, own)
	w := Verdict{before: v.stored.Get(after.ID), after: &after}
	w.gained = lacking(w.before, after.Claims)
	return w
}

// lacking returns those of list that a holder, which may be nil, does not have.
func lacking(h *claims.Holder, list []claims.Claim) []claims.Claim {
	return slices.DeleteFunc(slices.Clone(list), func(c claims.Claim) bool { return h != nil && slices.ContainsFunc(h.Claims, c.Same) })
}

// plan is the state of one Check.
type plan struct {
	*View
	changed map[string]*Verdict // by resource
	earlier claims.Table        // the results of the changes that are already judged
}

// rival returns the conflict that a new stake would cause, or nil.
func (p *plan) rival(want claims.Stake) (*Conflict, error) {
	for has := range p.nodes.Stakes(want.Key) {
		return &Conflict{Claim: want.Claim, Holder: has.Holder}, nil
	}
	for has := range p.earlier.Stakes(want.Key) {
		if lasts(has.Claim) && claims.Conflict(want, has, claims.Anywhere) {
			return &Conflict{Claim: want.Claim, Holder: has.Holder}, nil
		}
	}
	for has := range p.stored.Stakes(want.Key) {
		w := p.changed[has.ID]
		stays := w == nil || slices.ContainsFunc(w.after.Claims, has.Same)
		if w != nil && stays {
			has.Holder = w.after
		}
		if !claims.Conflict(want, has, claims.Anywhere) {
			continue
		}
		if stays && lasts(has.Claim) {
			return &Conflict{Claim: want.Claim, Holder: has.Holder}, nil
		}
		if live, err := p.live(p.tx, has.ID); err != nil || mayRun(live) {
			return &Conflict{Claim: want.Claim, Holder: has.Holder, Running: true}, err
		}
		if !stays {
			w.Yields = true
		}
	}
	for has := range p.kept.Stakes(want.Key) {
		live, err := p.live(p.tx, has.ID)
		if err != nil || p.keeps(has.ID, live) && claims.Conflict(want, has, claims.Anywhere) {
			return &Conflict{Claim: want.Claim, Holder: has.Holder, Running: true}, err
		}
	}
	return nil, nil
}

// mayRun reports whether a resource runs, or may still run on a node that was lost.
func mayRun(l *failover.ResourceLive) bool {
	return l != nil && (l.At != nil || l.Writer != 0 || slices.ContainsFunc(l.Strays, func(s failover.Stray) bool { return s.Until != 0 }))
}

// keeps reports whether the valueRunsWith of a resource is that of its current run.
func (v *View) keeps(id string, l *failover.ResourceLive) bool {
	return l != nil && l.At != nil && l.Run == v.keptRun[id]
}

// guards is the number of volatile records that order the updates which gain claims. Updates of
// different claims rarely conflict with this many.
const guards = 64

// Guard makes an update conflict with every concurrent one that gains one of the same claims. The
// transaction must have begun before the View that judged the change.
func (w *Verdict) Guard(tx *registry.Tx) error {
	for _, c := range w.gained {
		name := `claims\` + strconv.FormatUint(uint64(crc32.ChecksumIEEE([]byte(c.Key))%guards), 10)
		if err := errors.Join(tx.GuardVolatile(name), tx.SetVolatile(name, []byte{1})); err != nil {
			return err
		}
	}
	return nil
}

// Keep records in an update that a running resource holds its present claims until it stops, if the
// change takes one away. key is the key of the resource, and live reads its state.
func (w *Verdict) Keep(tx *registry.Tx, key registry.KeyID, live LiveFunc) error {
	if w.before == nil {
		return nil
	}
	lasting := slices.DeleteFunc(slices.Clone(w.before.Claims), func(c claims.Claim) bool { return c.Fluid })
	if len(lacking(w.after, lasting)) == 0 {
		return nil
	}
	l, err := live(tx, w.before.ID)
	if err != nil || l == nil || l.At == nil {
		return err
	}
	r := &reader{tx: tx}
	if run, _ := parseRunsWith(r.text(key, valueRunsWith)); r.err != nil || run == l.Run {
		return r.err // an earlier change has recorded what it started with
	}
	data, err := json.Marshal(lasting)
	if err != nil {
		return err
	}
	return tx.SetString(key, valueRunsWith, fmt.Sprintf("%d %s", l.Run, data))
}
