package agent

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"clusd/internal/api/drbd"
	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/drbd/rule"
)

const (
	// score is the same for both copies, so the group's preferred owners decide between them.
	score = "100"
	// abstainTime is how long a copy leaves the role to the other after it has failed at it.
	abstainTime = 10 * time.Second
	// connectTime is how long a connection may take before the report names its address.
	connectTime = 10 * time.Second
)

// voice is what the supervisor has said.
type voice struct {
	last         drbd.Report
	resyncKiB    uint64 // at the start of the present resync
	abstention   string
	abstainUntil time.Time
}

func (v *voice) abstain(why string) { v.abstention, v.abstainUntil = why, time.Now().Add(abstainTime) }

// report describes the copy as the present step has seen it.
func (s *supervisor) report() drbd.Report {
	f, v, peer := s.facts, &s.voice, s.node(s.config.peer)
	r := drbd.Report{
		Device: s.devicePath(), Connected: f.Linked(), Connecting: rule.AwaitsConnection(s.record, f), Size: s.size,
		Incomplete: !rule.Promotable(s.record, f) && !rule.Forcible(f),
		Unfilled:   f.Disk == rule.DiskInconsistent && s.counters.OutOfSyncKiB<<10 > s.size/2,
		Apart:      s.separation(), ReadError: s.reading.failure(),
	}
	s.describeGrowth(&r)
	s.describeComparison(&r)
	s.describeDifference(&r)
	r.State, r.Detail = rule.Describe(s.record, f, peer.Name)
	switch failure := cmp.Or(s.trouble, s.disk.refused); {
	case s.disk.hung || s.handover.givenUp:
		r.State, r.Detail = s.describeHung(r.State)
	case s.disk.unreadable != nil:
		r.Detail = s.disk.unreadable.Error()
	case failure != nil && f.Disk == rule.DiskDetached:
		r.State, r.Detail = drbd.Broken, failure.Error()
	case s.trouble != nil && !f.InSync():
		r.Detail += "; " + s.trouble.Error()
	case s.peer.Apart != "": // nobody listens there
	case f.Refused: // it has reached the peer, and a pause between two refusals must not change the report
	case f.Link == rule.Connecting && f.Peer != "" && time.Since(s.link.dialed) > connectTime:
		r.Detail += fmt.Sprintf("; it cannot reach %s at %s", peer.Name, s.claim.Endpoints.Remote)
	}
	s.describeIdentity(&r)
	r.Detail = candidacy.Clause(strings.TrimPrefix(r.Detail, "; "))
	if left := s.counters.OutOfSyncKiB; r.State == drbd.Resyncing {
		v.resyncKiB = max(v.resyncKiB, left)
		r.Percent, r.RemainingBytes = int((v.resyncKiB-left)*100/(v.resyncKiB+1)), left<<10
	} else {
		v.resyncKiB = 0
	}
	return r
}

// publish stores the report, and the score or else the objection, which it returns.
func (s *supervisor) publish(ctx context.Context) (objection string, err error) {
	r, v, offered := s.report(), &s.voice, ""
	switch {
	case r.State == drbd.Resyncing:
		objection = "its resync has not ended"
	case !r.Usable():
		objection = r.Detail
	case time.Now().Before(v.abstainUntil):
		objection = candidacy.Clause(v.abstention)
	default:
		offered = score
	}
	if r.State != v.last.State || r.Detail != v.last.Detail || r.Connected != v.last.Connected {
		s.log("the copy is now: " + r.Summary())
	}
	if r.Summary() != v.last.Summary() {
		s.env.Status(r.Summary(), 0)
	}
	v.last = r
	return objection, s.setAttributes(ctx, s.node(s.config.node).Attributes, r.Encode(), offered, objection)
}

// withdraw deletes the attributes of an instance that stops.
func (s *supervisor) withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	stored := map[string]string{drbd.ReportAttribute(s.config.clone): s.voice.last.Encode()}
	_ = s.setAttributes(ctx, stored, "", "", "") // they end with the node's incarnation at the latest
}

func (s *supervisor) setAttributes(ctx context.Context, stored map[string]string, report, offered, objection string) error {
	next := candidacy.Attributes(s.config.clone, offered, objection)
	next[drbd.ReportAttribute(s.config.clone)] = report
	return candidacy.Publish(ctx, s.env.RecordKeeper(), s.id, stored, next)
}
