package claimindex

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"strings"

	"clusd/failover"
	"clusd/internal/api/claims"
)

// This file handles the duplicates that are in the database: a client wrote them to the registry,
// or an earlier release accepted them.

// Holder returns a resource with the claims of its properties, or nil if it has none.
func (v *View) Holder(id string) *claims.Holder { return v.stored.Get(strings.ToLower(id)) }

// ResourcesWithAddress returns the IDs of the resources that have an IP address, or still run with it.
func (v *View) ResourcesWithAddress(a netip.Addr) (ids []string) {
	for _, t := range []*claims.Table{&v.stored, &v.kept} {
		for has := range t.Stakes(claims.AddressKey(a)) {
			ids = append(ids, has.ID)
		}
	}
	return ids
}

// Site is what a node knows of its own resources.
type Site struct {
	Node    uint32
	Started *claims.Table        // the claims with which resources last started there
	Runs    func(id string) bool // reports whether a resource is not proved stopped there
}

// stakes yields the claims of a resource that its start or its probe would act on.
func (v *View) stakes(id string) iter.Seq[claims.Stake] {
	return func(yield func(claims.Stake) bool) {
		h := v.Holder(id)
		if h == nil {
			return
		}
		for _, c := range h.Claims {
			if c.Tenure != claims.Leased && !yield(claims.Stake{Holder: h, Claim: c}) {
				return
			}
		}
	}
}

// Beside returns a conflict of a resource with one of the resources that match, or nil. It takes
// them to be on one node.
func (v *View) Beside(id string, match func(id string) bool) *Conflict {
	for want := range v.stakes(id) {
		if c := beside(want, &v.stored, func(has claims.Stake) bool { return match(has.ID) }); c != nil {
			return c
		}
	}
	return nil
}

func beside(want claims.Stake, t *claims.Table, match func(has claims.Stake) bool) *Conflict {
	for has := range t.Stakes(want.Key) {
		if claims.Conflict(want, has, claims.Together) && match(has) {
			return &Conflict{Claim: want.Claim, Holder: has.Holder}
		}
	}
	return nil
}

// ofNode returns the conflict of a stake with a node's name or own address, or nil.
func (v *View) ofNode(want claims.Stake) *Conflict {
	for has := range v.nodes.Stakes(want.Key) {
		if has.Tenure != claims.Reported {
			return &Conflict{Claim: want.Claim, Holder: has.Holder}
		}
	}
	return nil
}

// rivals yields the stakes of other resources that have a key, each with the resource's live state.
func (v *View) rivals(want claims.Stake, yield func(claims.Stake, *failover.ResourceLive) bool) error {
	for _, t := range []*claims.Table{&v.stored, &v.kept} {
		for has := range t.Stakes(want.Key) {
			if !claims.Conflict(want, has, claims.Together) {
				continue
			}
			l, err := v.live(v.tx, has.ID)
			if err != nil {
				return err
			}
			if l != nil && (t == &v.stored || v.keeps(has.ID, l)) && !yield(has, l) {
				return nil
			}
		}
	}
	return nil
}

// BlocksProbe returns why a probe of a resource at a site would find what belongs to another
// holder, or nil. A holder in maintenance may have been started by hand on any node.
func (v *View) BlocksProbe(id string, at Site) (*Conflict, error) {
	return v.blocks(id, at, countObserved, func(_, _ claims.Stake, l *failover.ResourceLive) bool { return l.Maintenance != 0 })
}

// BlocksStart returns why a resource must not start at a site, or nil. run is the number of its
// start. Of two resources that start at once on different nodes, the lower number wins. The other
// node sees that start, because numbers rise with each commit.
func (v *View) BlocksStart(id string, run uint64, at Site) (*Conflict, error) {
	return v.blocks(id, at, !countObserved, func(want, has claims.Stake, l *failover.ResourceLive) bool {
		if l.At != nil && (l.At.Node == at.Node || l.Run > run && l.State == failover.ResourceOnlinePending) {
			return false // on this node, the first to begin wins
		}
		return mayRun(l) && claims.Conflict(want, has, claims.Apart)
	})
}

// countObserved makes blocks take the claims of the tenure Observed into account.
const countObserved = true

// blocks returns the conflict of a resource with a node, with a resource that runs at the site, or
// with another resource for which also is true.
func (v *View) blocks(id string, at Site, observed bool, also func(want, has claims.Stake, l *failover.ResourceLive) bool) (*Conflict, error) {
	for want := range v.stakes(id) {
		counts := func(has claims.Stake) bool { return observed || !isObserved(want.Claim, has.Claim) }
		runs := func(has claims.Stake) bool { return counts(has) && at.Runs(has.ID) }
		found := cmp.Or(v.ofNode(want), beside(want, &v.stored, runs), beside(want, at.Started, runs))
		if found != nil {
			return found, nil
		}
		err := v.rivals(want, func(has claims.Stake, l *failover.ResourceLive) bool {
			if runs(has) || counts(has) && also(want, has, l) {
				found = &Conflict{Claim: want.Claim, Holder: has.Holder}
			}
			return found == nil
		})
		if found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

// Duplicate is a resource whose stored properties conflict with another holder.
type Duplicate struct {
	Resource *claims.Holder
	Conflict
}

// Duplicates returns the number of resources with claims, and the first conflict of each with a
// node or with a resource whose name sorts earlier.
func (v *View) Duplicates() (checked int, list []Duplicate) {
	var earlier claims.Table
	all := slices.SortedFunc(v.stored.Holders(), byName)
	for _, h := range all {
		if c := v.duplicate(h, &earlier); c != nil {
			list = append(list, Duplicate{h, *c})
		}
		earlier.Put(h)
	}
	return len(all), list
}

func (v *View) duplicate(h *claims.Holder, earlier *claims.Table) *Conflict {
	for want := range v.stakes(h.ID) {
		if c := v.ofNode(want); c != nil {
			return c
		}
		for has := range earlier.Stakes(want.Key) {
			if has.Tenure != claims.Leased && claims.Conflict(want, has, claims.Anywhere) {
				return &Conflict{Claim: want.Claim, Holder: has.Holder}
			}
		}
	}
	return nil
}
