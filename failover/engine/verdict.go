package engine

import (
	"maps"
	"slices"
	"time"

	"clusd/failover"
	"clusd/internal/api/output"
	"clusd/resmon"
	"clusd/resmon/types"
)

// This file tells the planner whether the resources that run on this node serve.

const (
	// troubleGrace is how long a type must say that it cannot serve. Such reports lag behind a move.
	troubleGrace = 5 * time.Second
	// verdictRepeat is the time until a verdict is sent again that the plan lacks. A leader of an
	// earlier version ignores it.
	verdictRepeat = 5 * time.Second
)

// serving is what a run knows about that.
type serving struct {
	awaited bool         // it has started with a health check, of which the host has said nothing yet
	check   *types.Check // the host's last word

	trouble      string // why its type says that it cannot serve, or ""
	troubleSince time.Time

	sent, planned failover.Verdict
	sentAt        time.Time
}

var verdictStates = map[types.CheckState]failover.VerdictState{
	types.CheckUnknown: "", types.CheckPassing: failover.VerdictPassing, types.CheckStarting: failover.VerdictStarting,
	types.CheckFailing: failover.VerdictFailing, types.CheckOverdue: failover.VerdictOverdue,
}

// verdict returns whether a run serves, and for how long it has not.
func (r *run) verdict(now time.Time) (v failover.Verdict, ago time.Duration) {
	s := &r.serving
	if s.awaited && hasHealthCheck(&r.as) {
		v.State = failover.VerdictStarting
	} else if c := s.check; c != nil && verdictStates[c.State] != "" {
		v = failover.Verdict{State: verdictStates[c.State], Why: short(c.Why), Check: c.Sum}
		if !c.Since.IsZero() {
			ago = max(now.Sub(c.Since), 0)
		}
	}
	if lasted := now.Sub(s.troubleSince); v.Serves() && s.trouble != "" && lasted >= troubleGrace {
		return failover.Verdict{State: failover.VerdictOverdue, Why: short(s.trouble)}, lasted
	}
	return v, ago
}

func hasHealthCheck(r *resmon.Resource) bool {
	info, _ := builtIn(r.Type) // no other type has one
	check, _ := info.HealthCheckOf(r.Properties)
	return check != ""
}

// noteServing takes the facts about a running resource from an event.
func (x *executor) noteServing(ev resmon.Event) {
	r := x.runs[ev.Resource]
	if r == nil || ev.Facts == nil && ev.Kind != resmon.StatusText {
		return
	}
	s, trouble := &r.serving, ""
	s.check = nil
	if f := ev.Facts; f != nil {
		if f.Check != nil && f.Check.Run == r.local {
			s.awaited, s.check = false, f.Check
		}
		trouble = cannotServe(f.Troubles)
	}
	if s.trouble == "" {
		s.troubleSince = time.Now()
	}
	s.trouble = trouble
	x.reportVerdict(ev.Resource, r, false)
}

// cannotServe returns why some troubles keep a resource from serving, or "".
func cannotServe(troubles map[string]types.Trouble) string {
	for _, subject := range slices.Sorted(maps.Keys(troubles)) {
		if t := troubles[subject]; t.Kind == types.CannotServe {
			why, _ := output.Split(t.Text)
			return why
		}
	}
	return ""
}

// reportVerdict sends a verdict that has changed. With repeat, it also sends one that the plan lacks.
// The result of an Online has the first verdict.
func (x *executor) reportVerdict(id string, r *run, repeat bool) {
	now, s := time.Now(), &r.serving
	v, ago := r.verdict(now)
	lacking := repeat && v != s.planned && now.Sub(s.sentAt).Abs() >= verdictRepeat
	isNews := v != s.sent || lacking
	if _, starting := x.given[r.local]; starting || r.told || !isNews {
		return
	}
	if x.send(failover.Event{Kind: failover.EventVerdict, Resource: id, Number: r.number, Verdict: v, Ago: ago}) {
		s.sent, s.sentAt = v, now
	}
}

// firstVerdict returns the verdict for the result of an Online. A pass follows as an event of its
// own, because only that makes the planner trust the check.
func (x *executor) firstVerdict(r *run) failover.Verdict {
	v, _ := r.verdict(time.Now())
	if v.Serves() {
		v = failover.Verdict{}
	}
	r.serving.sent, r.serving.sentAt = v, time.Now()
	return v
}

// reportVerdicts runs on each tick.
func (x *executor) reportVerdicts() {
	for id, r := range x.runs {
		x.reportVerdict(id, r, true)
	}
}
