package agent

import (
	"context"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/text/redact"
	"clusd/internal/workload/candidacy"
	"clusd/internal/workload/postgres/task"
)

// This file publishes what the supervisor knows: its report, and its score or its objection.

// The promotion scores.
const (
	primaryScore = "1000" // it needs no other node
	standbyScore = "100"
	lesserScore  = "50" // for a standby that would serve later or worse than another
	lastScore    = "1"  // for a member whose promotion may fail
)

const (
	// figureInterval is the least time between two reports that differ only in a figure.
	figureInterval = 5 * time.Second
	// abstainTime is how long an instance leaves the role to others after it has failed at it.
	abstainTime = 10 * time.Second
	maxReport   = 4000 // bytes; an attribute holds little more
)

// statement is a report, and a score or else the reason for its lack.
type statement struct {
	report           postgres.Report
	score, objection string
}

func (s statement) equals(other statement) bool {
	return s.score == other.score && s.objection == other.objection && s.report.Encode() == other.report.Encode()
}

// voice is what the supervisor has said.
type voice struct {
	last         statement
	stored       map[string]string // the attributes, as they were read or written last
	changed      time.Time         // when more than a figure changed last
	figured      time.Time         // when a figure changed last
	abstention   string            // why it has failed at the role
	abstainUntil time.Time
}

func (v *voice) abstains() bool { return time.Now().Before(v.abstainUntil) }

// unsettled reports whether a next step is likely to be due soon.
func (v *voice) unsettled() bool {
	r := v.last.report
	settled := r.State == postgres.Broken || r.InSync()
	return !settled && time.Since(v.changed) < quickTime
}

func (s *supervisor) abstain(why string) {
	s.voice.abstention, s.voice.abstainUntil = why, time.Now().Add(abstainTime)
}

func (s *supervisor) object(r postgres.Report, objection string) statement {
	return statement{report: r, objection: objection}
}

func (s *supervisor) offer(r postgres.Report, score string) statement {
	switch {
	case s.decoded.Replacement != nil: // without a score, the role is demoted
		return s.object(r, s.replacementObjection())
	case s.voice.abstains():
		return s.object(r, s.voice.abstention)
	case s.leader.resigned: // without a score, the role is demoted
		return s.object(r, "it has stopped being the primary")
	}
	return statement{report: r, score: score}
}

// clause makes a text fit for an attribute, which every account may read.
func (s *supervisor) clause(text string) string {
	return candidacy.Clause(s.config.withoutSecrets(text))
}

func (c *config) withoutSecrets(text string) string {
	var filter redact.Filter
	for _, secret := range []string{c.password, c.replicationPassword, c.application.password, c.tls.secret} {
		filter = filter.WithSecret(secret)
	}
	return filter.Apply(text)
}

// publish stores a statement in the attributes of this node, unless they have it.
func (s *supervisor) publish(ctx context.Context, now statement) error {
	v, r := &s.voice, &now.report
	r.Detail, r.Strict, r.Kept = s.clause(r.Detail), s.config.strict, s.dir.NewestKept()
	if r.Kept == "" && (r.State == postgres.Streaming || r.State == postgres.Primary) {
		s.findings.Set(postgres.CommitsMissing, "", "")
	}
	r.Earlier = r.State == postgres.Empty && len(shelf{s.dir, s.config, s.decoded}.directories()) > 0
	r.Position, r.Authority, r.Settings, r.Altered = s.known().own, s.authority, s.judged, s.altered
	r.Obstructed = s.repair.obstructed() && (r.State == postgres.Empty || r.State == postgres.CatchingUp)
	r.PendingRestart = r.PendingRestart || s.runsOtherPrograms()
	r.Findings = s.findings.List()
	for i := range r.Findings {
		r.Findings[i].Detail = s.clause(r.Findings[i].Detail)
	}
	now.objection = s.clause(now.objection)
	if s.server != nil {
		r.Run = s.server.id
	}
	for len(r.Findings) > 0 && len(r.Encode()) > maxReport {
		r.Findings = r.Findings[:len(r.Findings)-1]
	}
	old := now
	old.report.LagBytes = v.last.report.LagBytes
	switch {
	case now.equals(v.last):
	case !old.equals(v.last):
		v.changed, v.figured = time.Now(), time.Now()
	case time.Since(v.figured) < figureInterval:
		now = old
	default:
		v.figured = time.Now()
	}
	if now.report.State != v.last.report.State || now.report.State == postgres.Broken && now.report.Detail != v.last.report.Detail {
		s.log("the instance is now: %s", now.report.Summary())
	}
	if !now.equals(v.last) {
		s.env.Status(now.report.Summary(), 0)
	}
	v.last = now
	s.share()
	return s.setAttributes(ctx, now.report.Encode(), now, s.offerToReaders(&now.report))
}

// offerToReaders returns the value of postgres.ReadersAttribute. A standby keeps it while the
// primary is lost, so that readers go on during a failover.
func (s *supervisor) offerToReaders(r *postgres.Report) string {
	follows := r.State == postgres.Streaming || r.State == postgres.CatchingUp || r.State == postgres.Waiting
	current := follows && r.Synchronous && r.LagBytes <= largeLag
	switch {
	case s.server == nil || !s.server.answered || s.decoded.Replacement != nil:
	case r.State == postgres.Primary:
		return postgres.ReadsOnPrimary
	case current && !task.HasFinding(r.Findings, postgres.CollationChanged):
		return postgres.ReadsOnStandby
	}
	return ""
}

// withdraw deletes the attributes of an instance that stops. They do not count while it is offline.
func (s *supervisor) withdraw(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = s.setAttributes(ctx, "", statement{}, "") // they end with the node's incarnation at the latest
}

func (s *supervisor) setAttributes(ctx context.Context, report string, now statement, readers string) error {
	next := candidacy.Attributes(s.config.clone, now.score, now.objection)
	next[postgres.ReadersAttribute(s.config.clone)] = readers
	next[postgres.ReportAttribute(strings.ToLower(s.config.clone))] = report
	err := candidacy.Publish(ctx, s.env.RecordKeeper(), s.id, s.voice.stored, next)
	if err == nil {
		s.voice.stored = next
	}
	return err
}
