package incidents

import (
	"time"

	"clusd/internal/api/application"
)

// Term is what a leader knows about the start of its term.
type Term struct {
	Epoch   uint64
	Elected time.Time
	// LastGrant is when this node last got a lease before that. It is zero if this process got none.
	LastGrant time.Time
	Lease     time.Duration
	// ClusterTimeLoss is the most cluster time that a change of leader can lose.
	ClusterTimeLoss time.Duration
}

// Clock is one reading of the wall clock and the cluster time.
type Clock struct {
	Wall        time.Time
	ClusterTime time.Duration
}

// vacancy is the time without a leader before a term.
type vacancy struct {
	earliest, latest time.Time // the bounds of its start
	lapsed           bool      // it may have outlasted all leases
	why              string    // of the incidents that it has caused
}

// findVacancy uses the fact that cluster time stands still without a leader.
func findVacancy(stored head, term Term, now Clock) vacancy {
	if stored.Wall.IsZero() { // no earlier term has kept records
		return vacancy{earliest: term.Elected, latest: term.Elected}
	}
	lost := now.Wall.Sub(stored.Wall) - (now.ClusterTime - stored.ClusterTime)
	v := vacancy{why: "all nodes were down, or too many for quorum"}
	v.earliest = earlier(later(term.Elected.Add(-lost), stored.Wall), term.Elected)
	v.latest = earlier(v.earliest.Add(term.ClusterTimeLoss), term.Elected)
	switch {
	case stored.Epoch != term.Epoch:
		v.latest, v.why = term.Elected, "the cluster was down until it was restored, or its quorum was forced"
	case !term.LastGrant.IsZero() && !term.LastGrant.Before(v.earliest.Add(-term.Lease)):
		v.earliest, v.latest = term.LastGrant, term.LastGrant // this node has seen it
		v.why = "the cluster had lost quorum"
	}
	v.lapsed = term.Elected.Sub(v.earliest) > term.Lease
	return v
}

// exactness is the widest span of bounds that still counts as one time.
const exactness = 2 * time.Second

// reason is the start of an interruption.
type reason struct {
	cause            application.Cause
	why              string
	earliest, latest time.Time
}

// reasonOf finds when and why an interruption has begun. The planner sees the effects of a vacancy
// only afterwards: when it first looks, or when the leases of the lost nodes have expired.
func (t *Tracker) reasonOf(o Observation) reason {
	r := reason{cause: o.Cause, why: o.Why, earliest: o.At, latest: o.At}
	recent := o.At.Before(t.firstSeen.Add(3 * t.term.Lease))
	v := t.vacancy
	mayFollowVacancy := o.FirstSight || recent && o.AfterLease
	switch {
	case v.lapsed && mayFollowVacancy && !t.started[o.ID]:
		// A node that had power ran its applications until its lease ended.
		return reason{application.ClusterDown, v.why, v.earliest, earlier(v.latest.Add(t.term.Lease), t.term.Elected)}
	case o.Unheard && recent:
		r.earliest, r.latest = v.earliest, v.latest
	case o.Unheard:
		r.earliest = o.At.Add(-t.term.Lease)
	}
	return r
}
