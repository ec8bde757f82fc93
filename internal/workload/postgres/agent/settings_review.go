package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/postgres"
	"clusd/internal/workload/postgres/pgconf"
	"clusd/internal/workload/postgres/pgdata"
	"clusd/internal/workload/postgres/task"
)

// This file decides which of the wanted settings the server gets.

const (
	// retrialTime is the pause before refused settings are tried again. A missing file may have come.
	retrialTime = 15 * time.Second
)

// proposal is what the properties and the files ask for.
type proposal struct {
	config    *config
	wanted    pgconf.Choices
	instances int
	access    string // the text of pg_hba.conf
	tlsFiles  string // changes with the administrator's certificate, key and the like
	fileFault string // why postgresql.conf cannot be read
	garbled   bool   // postgresql.auto.conf has a line that is no setting
	disabled  string // why clusd has disabled lines of that file
}

func (p proposal) equals(q proposal) bool {
	return p.config == q.config && maps.Equal(p.wanted, q.wanted) && p.instances == q.instances &&
		p.access == q.access && p.tlsFiles == q.tlsFiles && p.fileFault == q.fileFault && p.garbled == q.garbled && p.disabled == q.disabled
}

// review is the outcome for a proposal. Nothing changes it once it is shared.
type review struct {
	proposal
	accepted  pgconf.Choices
	refused   []pgconf.Refusal
	rollback  *rollback
	ruleFault string    // why PostgreSQL cannot load pg_hba.conf
	failure   error     // why the trials had no outcome
	failures  int       // in a row
	tried     time.Time // when it was tried beside the running server
}

// propose reads what is wanted. If postgresql.conf is broken, earlier stands in for it.
func propose(d pgdata.Directory, c *config, instances int, earlier pgconf.Choices) proposal {
	p := proposal{config: c, wanted: pgconf.Choices{}, instances: instances}
	settings, err := pgconf.Read(d, filepath.Join(d.Path(), pgconf.MainFile), 0)
	if err != nil {
		if p.fileFault = err.Error(); earlier != nil {
			settings = earlier.From(pgconf.FromFiles)
		}
	}
	p.wanted.Add(pgconf.FromFiles, settings...)
	p.wanted.Add(pgconf.FromParameters, c.parameters...)
	if c.rules != nil {
		p.wanted[pgconf.RulesKey] = strings.Join(c.rules, "\n")
	}
	altered, _ := d.Read(pgconf.AlteredFile) // it is optional
	for line := range strings.Lines(altered) {
		s, ok := pgconf.ParseLine(line)
		if p.garbled = p.garbled || !ok; s.Name != "" && !notAlterable(s.Name) {
			p.wanted.Add(pgconf.FromAlter, s)
		}
		if why, found := strings.CutPrefix(line, disabledMark); found {
			p.disabled = strings.TrimSpace(why)
		}
	}
	p.access, _ = d.Read(pgconf.AccessFile) // the trial reports the fault
	p.tlsFiles = c.tls.stampOwnFiles(d, p.wanted)
	return p
}

// newReview begins the review that follows last. It accepts all that is not rolled back.
func newReview(p proposal, last *review) *review {
	r := &review{proposal: p, accepted: p.wanted}
	if b := last.rollback; b != nil && maps.Equal(p.wanted, p.wanted.Taking(b.failed, b.Keys...)) {
		r.rollback, r.accepted, r.refused = b, p.wanted.Taking(b.working, b.Keys...), []pgconf.Refusal{b.Refusal}
	}
	return r
}

func (s *supervisor) newTrial(p proposal, with pgdata.Programs) *trial {
	t := &trial{dir: s.dir, run: s.run, programs: with, tls: p.config.tls, instances: p.instances}
	t.environ = slices.DeleteFunc(s.env.Environ(), func(v string) bool { return strings.HasPrefix(v, "PG") })
	t.control, t.err = s.dir.Read("global/pg_control")
	return t
}

// conduct takes back the accepted changes that fail a trial. After an error, it has changed nothing.
func (r *review) conduct(ctx context.Context, t *trial, working pgconf.Choices) error {
	try := func(c pgconf.Choices) string { return t.try(ctx, c) }
	accepted := r.accepted
	var refused []pgconf.Refusal
	sound := working
	if try(accepted) != "" {
		if try(working) != "" { // the node has lost something that they need
			if reason := try(nil); reason != "" {
				return errors.New(reason)
			}
			sound, _ = pgconf.Approach(pgconf.Choices{}, working, try)
		}
		accepted, refused = pgconf.Approach(sound, accepted, try)
	}
	fault := t.start(ctx, accepted, filepath.Join(t.dir.Path(), pgconf.AccessFile))
	if t.err != nil {
		return t.err
	}
	// A server that has loaded a certificate goes on without its file, so a trial alone takes away
	// nothing that has worked.
	for i, f := range refused {
		if !t.afterFailure && f.Reason != tlsIsRequired && !slices.Contains(sessionLibraries, pgconf.NameInKey(f.Keys[0])) {
			accepted = accepted.Taking(working, f.Keys...)
			refused[i].Kept = maps.Equal(accepted, accepted.Taking(r.accepted, f.Keys...))
		}
	}
	r.accepted, r.refused, r.ruleFault = accepted, append(r.refused, refused...), fault
	return nil
}

// reviewForStart chooses the settings of the next start. Only a change or a failure makes it wait
// for a trial.
func (s *supervisor) reviewForStart() {
	last := s.review.Load()
	if last == nil {
		s.proven = readProven(s.dir)
		last = &review{accepted: s.proven.Tried}
	}
	r := newReview(propose(s.dir, s.config, len(s.view.Peers), last.accepted), last)
	if s.failedStarts == 0 && last.failure == nil && r.equals(last.proposal) {
		return
	}
	defer s.review.Store(r)
	t := s.newTrial(r.proposal, s.programs)
	if last.accepted == nil { // there is nothing to return to, so the start itself is the trial
		r.accepted, r.refused = pgconf.Approach(pgconf.Choices{}, r.wanted, t.checkValues)
		return
	}
	for _, name := range sessionLibraries { // a change waits for a server on which it can be tried
		r.accepted = r.accepted.Taking(last.accepted, pgconf.FromFiles+name, pgconf.FromParameters+name)
	}
	if t.afterFailure = s.failedStarts > 0; !t.afterFailure && maps.Equal(r.accepted, last.accepted) {
		return
	}
	if r.failure = r.conduct(s.lifetime, t, last.accepted); t.err != nil {
		r.accepted = last.accepted
	} else if r.failure != nil {
		s.log("the server starts with untried settings, because even the defaults fail a trial: %v", r.failure)
	}
}

// runTrials reviews each change of the properties or the files while a server runs.
func (s *supervisor) runTrials(ctx context.Context) {
	changes := s.changes.Subscribe()
	for ; ctx.Err() == nil; changes.Wait(ctx, s.trialPause()) {
		now, last := s.situation.Load(), s.review.Load()
		if !s.canTry(now, last) {
			continue
		}
		p := propose(s.dir, s.latest.Load(), len(now.View.Peers), last.accepted)
		if p.equals(last.proposal) && !last.due() {
			continue
		}
		r := s.reviewBesideServer(ctx, p, now, last)
		if r.tried = time.Now(); s.review.CompareAndSwap(last, r) { // a start has precedence
			s.wake()
			s.changes.Notify() // an edit may have turned archiving on
		}
	}
}

// canTry reports whether a server runs, beside which settings can be tried.
func (s *supervisor) canTry(now *situation, last *review) bool {
	return now != nil && last != nil && now.Report.Run != "" && !s.suspended.Load() && s.dir.RunningServer() != 0
}

// reviewBesideServer tries a proposal while the server runs with the outcome of the last review.
func (s *supervisor) reviewBesideServer(ctx context.Context, p proposal, now *situation, last *review) *review {
	r, t := newReview(p, last), s.newTrial(p, now.Programs)
	t.session, t.current = s.localSession(), last.accepted
	if r.failure = r.conduct(ctx, t, last.accepted); r.failure != nil {
		r.accepted, r.failures = last.accepted, last.failures+1
	}
	return r
}

// trialPause returns the time until the next review, unless the situation changes. It is short
// while the last review has no outcome.
func (s *supervisor) trialPause() time.Duration {
	if last := s.review.Load(); last != nil && (last.failure != nil || last.tried.IsZero()) {
		return task.SlowTick
	}
	return task.FileInterval
}

// due reports whether the same proposal should be tried again.
func (r *review) due() bool {
	if r.failure != nil {
		return time.Since(r.tried) > min(time.Duration(r.failures)*task.SlowTick, retrialTime)
	}
	return r.tried.IsZero() || (r.refused != nil || r.ruleFault != "") && time.Since(r.tried) > retrialTime
}

// needsEdit reports whether an administrator's change of the files must be corrected at once.
// access is the block that pg_hba.conf must begin with.
func (r *review) needsEdit(access string) bool {
	return r.garbled || slices.ContainsFunc(r.refused, blocksServer) || !pgconf.BeginsWithBlock(r.access, access)
}

// fileSettings returns the line that includes postgresql.conf, or else what is accepted of it.
func (r *review) fileSettings(d pgdata.Directory) []postgres.Setting {
	if accepted := r.accepted.From(pgconf.FromFiles); r.fileFault != "" || !slices.Equal(accepted, r.wanted.From(pgconf.FromFiles)) {
		return accepted
	}
	return []postgres.Setting{{Name: "include", Value: filepath.Join(d.Path(), pgconf.MainFile)}}
}

// complaints says what the server has not been given.
func (r *review) complaints() (list []string) {
	for _, refused := range r.refused {
		list = append(list, refused.String())
	}
	if r.fileFault != "" {
		list = append(list, fmt.Sprintf("changes of %s are not applied (%s)", pgconf.MainFile, r.fileFault))
	}
	if r.ruleFault != "" {
		list = append(list, fmt.Sprintf("%s is broken, so no access rule can change and the server cannot start again (%s)", pgconf.AccessFile, r.ruleFault))
	}
	if r.disabled != "" {
		list = append(list, r.disabled)
	}
	if r.failures > 2 && !maps.Equal(r.accepted, r.wanted) {
		list = append(list, fmt.Sprintf("changed settings are not applied, because they cannot be tried (%v)", r.failure))
	}
	return list
}

// ignored says which parameters have no effect, although they are valid.
func (r *review) ignored() (list []string) {
	for _, p := range r.config.parameters {
		if why := postgres.Overridden(p.Name); why != "" && p.Value != "" {
			list = append(list, "the parameter "+p.Name+" is ignored, because "+why)
		}
		if value, ok := r.accepted[pgconf.FromAlter+p.Name]; ok && value != p.Value {
			list = append(list, "the parameter "+p.Name+" is ignored, because ALTER SYSTEM overrides it")
		}
	}
	return list
}

// reportSettings publishes a review that the server has been given.
func (s *supervisor) reportSettings(r *review) {
	advice := "correct or remove it"
	if r.disabled != "" {
		advice += "; any ALTER SYSTEM RESET on that node clears a line that clusd has disabled"
	}
	s.findings.Set(postgres.SettingRefused, strings.Join(r.complaints(), "; "), advice)
	s.findings.Set(postgres.SettingIgnored, strings.Join(r.ignored(), "; "), "remove the parameter, or what overrides it")
	if !r.tried.IsZero() && r.failure == nil && !s.awaitsApplication() {
		s.judged = r.config.digest
	}
	var names, values []string
	for _, setting := range r.accepted.From(pgconf.FromAlter) {
		names, values = append(names, setting.Name), append(values, setting.Value)
	}
	if s.altered = ""; names != nil {
		s.altered = postgres.Digest(names, values)
	}
	differs := ""
	for _, p := range s.view.Peers {
		if names == nil || p.Node == s.config.node {
			continue
		}
		theirs := postgres.DecodeReport(p.Attributes[postgres.ReportAttribute(s.config.clone)])
		if theirs != nil && theirs.Settings != "" && theirs.Altered != s.altered {
			differs = "ALTER SYSTEM has set " + strings.Join(names, ", ") + ", and another node differs, so a failover would change settings"
		}
	}
	s.findings.Set(postgres.SettingsDiffer, differs, "use clusctl postgres set, and run ALTER SYSTEM RESET on that node")
}
