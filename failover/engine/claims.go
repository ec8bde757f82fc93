package engine

import (
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/claims"
	"clusd/internal/api/health"
	"clusd/internal/cluster/claimindex"
	"clusd/resmon"
)

// This file keeps a resource away from an address, a disk or another thing that belongs to a node
// or to another resource. Its type cannot tell: it would take the thing for its own, and stop it.
// So the monitor gets neither a probe nor a start, and then has nothing to stop or clean up.

// Claims returns the index of the claims in this node's replica. Run keeps it current.
func (e *Engine) Claims() *claimindex.Index {
	e.indexing.Do(func() {
		e.claims = claimindex.New(e.db, e.ViewResource)
		e.claims.Fallbacks = e.db.Fallbacks()
	})
	return e.claims
}

// serviceFaults returns the Generic Services whose units the cluster would refuse now.
func (e *Engine) serviceFaults() (list []health.ServiceFault, err error) {
	err = e.Claims().View(func(v *claimindex.View) error {
		list = v.ServiceFaults()
		return nil
	})
	return list, err
}

// mayClaim reports whether a resource is of a type that has claims. Other resources need no index.
func (x *executor) mayClaim(id string) (may bool) {
	_ = x.e.read(func(tx *registry.Tx) error { // resource reports an error
		key, err := tx.OpenKey(registry.Root, schema.KeyResources+`\`+id)
		if err != nil {
			return err
		}
		kind, err := tx.String(key, schema.ValType)
		may = claims.Applies(kind)
		return err
	})
	return may
}

// withClaims calls fn with the current claims, and with what this node knows of its resources.
func (x *executor) withClaims(fn func(v *claimindex.View, at claimindex.Site) error) error {
	at := claimindex.Site{Node: x.e.node, Started: &x.started, Runs: func(id string) bool { return x.runs[id] != nil || x.holdsCopy(id) }}
	return x.e.read(func(*registry.Tx) error { // it waits while a snapshot replaces the database
		return x.e.Claims().View(func(v *claimindex.View) error { return fn(v, at) })
	})
}

// awaitsRival reports whether a start must wait for the probe or the stop of a stray with one of
// the same claims. That probe would find the new run, and stop it.
func (x *executor) awaitsRival(a failover.Action) (waits bool) {
	if a.Kind != failover.ActionOnline || len(x.left) == 0 || !x.mayClaim(a.Resource) {
		return false
	}
	_ = x.withClaims(func(v *claimindex.View, _ claimindex.Site) error { // refuseClaimed reports an error
		waits = v.Beside(a.Resource, func(id string) bool {
			r := x.left[id]
			return r != nil && (r.asked || r.runs) && !r.stuck()
		}) != nil
		return nil
	})
	return waits
}

// refuseClaimed fails the start of a resource whose claim another holder has, and reports whether
// it did. Otherwise it records the claims of the new run.
func (x *executor) refuseClaimed(a failover.Action) bool {
	if a.Kind != failover.ActionOnline || !x.mayClaim(a.Resource) {
		return false
	}
	var own *claims.Holder
	var found, stuck *claimindex.Conflict
	err := x.withClaims(func(v *claimindex.View, at claimindex.Site) (failed error) {
		own = v.Holder(a.Resource)
		stuck = v.Beside(a.Resource, func(id string) bool { return x.left[id] != nil && x.left[id].stuck() })
		found, failed = v.BlocksStart(a.Resource, a.Number, at)
		return failed
	})
	e := failover.Event{
		Kind: failover.EventResult, Node: x.e.node, Incarnation: x.inc, Resource: a.Resource, Number: a.Number,
		Outcome: failover.OutcomeFailed, Code: failover.CodeResourceFailed,
	}
	switch {
	case err != nil:
		e.Text = "not started: " + err.Error()
	case found != nil:
		e.Text, e.Retry = "not started, because "+found.String()+": change the properties, or take the holder offline", failover.RetryNowhere
		if found.Holder.IsNode {
			e.Text = "not started, because " + found.Refusal()
		} else if found.Claim.Reach == claims.Node && !strings.EqualFold(found.Holder.Group, a.Group) {
			e.Retry = failover.RetryElsewhere
		}
	case stuck != nil: // the next attempt to stop it would stop this resource
		e.Text, e.Retry = "not started, because "+stuck.String()+", which is not proved stopped on this node", failover.RetryElsewhere
	default:
		if x.started.Remove(a.Resource); own != nil {
			x.started.Put(own)
		}
		return false
	}
	x.reports.add(e)
	x.reports.poke()
	x.row.End(a, false)
	return true
}

// skipClaimed ends the probe of a resource without asking the monitor, if it would find what
// belongs to another holder. It reports whether it did. The resource does not count as clean, so the
// next incarnation probes it.
func (x *executor) skipClaimed(resource *resmon.Resource) bool {
	id := resource.ID
	r := x.left[id]
	if r.runs || !claims.Applies(resource.Type) {
		return false
	}
	var found *claimindex.Conflict
	err := x.withClaims(func(v *claimindex.View, at claimindex.Site) (failed error) {
		found, failed = v.BlocksProbe(id, at)
		return failed
	})
	if err != nil {
		x.e.log.Error().Err(err).Str("resource", id).Msg("failed to check whether a probe would find another resource")
	}
	if err != nil || found == nil {
		return false
	}
	x.e.log.Warn().Str("resource", id).Str("name", resource.Name).Str("reason", found.String()).Msg("skipping the probe of a resource")
	x.dismiss(id)
	if r.probeAgain {
		r.probe = x.probes[id]
	}
	x.reportAbsent(id, r)
	x.skipped = true
	return true
}

// afterSkips continues what has waited for the probes that skipClaimed has ended.
func (x *executor) afterSkips() {
	for x.skipped {
		x.skipped = false
		x.ask()
		x.cleared()
		x.reportChecked()
		x.beginReady()
	}
}
