package clustersim

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	"clusd/internal/testkit/sequence"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// This file holds the health report to its word. All functions take the lock when they need it.

// awaitNotice gives the nodes time to notice a fault and to react. It begins with a write on the
// leader, because a disk that is not written to shows no stall.
func (w *world) awaitNotice() {
	time.Sleep(2 * w.Lease())
	if p := w.leader(); p != nil {
		ctx, cancel := context.WithTimeout(p.life, w.Lease())
		_ = p.db.Commit(ctx, registry.Who{}, func(tx *registry.Tx) error { return tx.SetString(registry.Root, "Judged", time.Now().String()) }) // it may stall
		cancel()
	}
	time.Sleep(8*time.Second + 2*w.Lease())
}

// report returns the health report of a node.
func (w *world) report(p *process) (health.Report, error) {
	ctx, cancel := context.WithTimeout(p.life, 2*w.Lease())
	defer cancel()
	s, err := p.session(ctx).Health()
	if err != nil {
		return health.Report{}, err
	}
	var mutant Mutant
	w.locked(func() { mutant = w.mutant })
	return misjudge(s, mutant), nil
}

// misjudge is health.Assess with the defect of a mutant.
func misjudge(s health.Snapshot, mutant Mutant) health.Report {
	s.Losses = slices.Clone(s.Losses)
	for i := range s.Losses {
		if mutant == BlindToOwners {
			s.Losses[i].Groups = nil
		}
	}
	for i := range s.Nodes {
		s.Nodes[i].KeepsQuorum = s.Nodes[i].KeepsQuorum || mutant == BlindToVotes
	}
	r := health.Assess(s)
	for _, g := range s.Groups {
		if mutant == HopefulAdvice && g.Lacking {
			group := health.Object{Class: health.ClassGroup, Name: g.Name}
			r.Problems = append(r.Problems, health.Problem{Advice: health.Advice{Operation: health.BringOnline, Object: group}})
		}
	}
	r.Well = (r.Well || mutant == AlwaysWell) && mutant != NeverWell
	return r
}

// judge carries out sequence.Judge. It takes each node away that any report calls dispensable, and
// then follows the advice. A node that gives no report claims nothing.
func (w *world) judge() error {
	lossy := false
	w.locked(func() { lossy, w.judging = w.network.losesAny(), true })
	defer w.locked(func() { w.judging = false })
	if lossy { // a report holds only until the next packet is lost
		return nil
	}
	w.awaitNotice()
	for _, m := range w.nodes() {
		if claim := w.dispensable(m); claim != "" {
			if err := w.tryLoss(m, claim); err != nil {
				return err
			}
			w.awaitNotice()
		}
	}
	w.followAdvice()
	return nil
}

// dispensable returns the words of a node which says that all groups survive the loss of m, or "".
// It also checks each node which says that all is well.
func (w *world) dispensable(m *machine) (claim string) {
	for _, p := range w.informed() {
		r, err := w.report(p)
		if err != nil {
			continue
		}
		if r.Well {
			w.checkWell(p)
		}
		if slices.ContainsFunc(r.Survives, func(s health.Survival) bool {
			return s.Node == m.name && (r.SurvivesAny || s.OK && s.Known && len(s.Reasons) == 0)
		}) {
			claim = fmt.Sprintf("%s said %q with the problems %q", p.m.name, r.NextFailure, health.Lines(r.Problems))
		}
	}
	return claim
}

// informed returns the nodes that serve. If some of them cannot reach each other, it returns only
// those. The others would learn of that from heartbeats, which the simulation lacks.
func (w *world) informed() []*process {
	serving := w.serving()
	var ends []*process
	w.locked(func() {
		ends = slices.DeleteFunc(slices.Clone(serving), func(p *process) bool {
			return !slices.ContainsFunc(serving, func(q *process) bool { return q != p && w.network.cut[link{p.m.number, q.m.number}] })
		})
	})
	if len(ends) > 0 {
		return ends
	}
	return serving
}

// services returns the names of the resources that serve clients now, and of those that do not
// although no administrator has taken them offline.
func (w *world) services() (running, missing []string) {
	groups := map[string]int{roleName(): 0}
	for group := 1; group <= sequence.Groups; group++ {
		for i := range w.resourceTypes(group) {
			groups[resourceName(group, i)] = group
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		stopped := func(s sequence.Step) bool { return s.Verb == sequence.Offline && s.Group == groups[name] }
		w.locked(func() {
			if w.runner(name) != nil {
				running = append(running, name)
			} else if !slices.ContainsFunc(w.Steps, stopped) {
				missing = append(missing, name)
			}
		})
	}
	return running, missing
}

// checkWell checks that everything runs, because p says that all is well.
func (w *world) checkWell(p *process) {
	if _, missing := w.services(); missing != nil {
		w.fail(TrulyWell, "%s says that all is well while %q do not run", p.m.name, missing)
	}
}

// tryLoss cuts the power of a machine until all that ran before runs again.
func (w *world) tryLoss(m *machine, claim string) error {
	before, _ := w.services()
	w.logAction("         the loss of %s is tried", m.name)
	if err := w.Do(sequence.Action{Verb: sequence.PowerOff, Nodes: []int{m.number}}); err != nil {
		return err
	}
	time.Sleep(w.Lease()) // the loss of quorum takes that long to stop the resources
	for limit := time.Now().Add(w.healTime()); ; time.Sleep(w.Lease() / 2) {
		now, _ := w.services()
		down := slices.DeleteFunc(slices.Clone(before), func(name string) bool { return slices.Contains(now, name) })
		if len(down) == 0 {
			break
		}
		if time.Now().After(limit) {
			w.fail(Survives, "%q stay down without %s, but %s", down, m.name, claim)
			break
		}
	}
	w.locked(func() { w.result.Losses++ })
	return w.Do(sequence.Action{Verb: sequence.Start, Nodes: []int{m.number}})
}

// followAdvice lets the nodes advise in turn, and sends each command to the node that advised it.
func (w *world) followAdvice() {
	const maxCommands = 8
	for turn, commands := 0, 0; turn < w.Nodes && commands < maxCommands; {
		list := w.serving()
		if len(list) == 0 {
			return
		}
		p := list[(turn+commands)%len(list)]
		r, _ := w.report(p) // without a report there is no advice
		at := slices.IndexFunc(r.Problems, func(x health.Problem) bool { return x.Advice.Operation != "" })
		if at < 0 {
			turn++
			continue
		}
		advice := r.Problems[at].Advice
		w.logAction("         %s advises: %s", p.m.name, advice)
		ctx, cancel := context.WithTimeout(p.life, 5*time.Second+2*w.Lease())
		err := begun(follow(p.session(ctx), advice))
		if cancel(); err != nil {
			w.fail(SoundAdvice, "%s advises %q, and then answers: %v", p.m.name, advice, err)
			return
		}
		commands++
		w.locked(func() { w.result.Commands++ })
		time.Sleep(2 * w.Lease())
	}
}

// follow sends the request of an advice.
func follow(s *admin.Session, a health.Advice) error {
	class, known := map[health.Class]schema.Class{health.ClassGroup: schema.ClassGroup, health.ClassNode: schema.ClassNode}[a.Object.Class] //nolint:exhaustive // others are an error
	if !known {
		return fmt.Errorf("no step of a sequence calls for advice on a %s", a.Object.Class)
	}
	o, err := s.Open(class, a.Object.Name, admin.LevelAll)
	if err != nil {
		return err
	}
	switch a.Operation {
	case health.BringOnline:
		return s.OnlineGroup(o, admin.Action{})
	case health.Resume:
		return s.ResumeNode(o)
	case health.EndMaintenance:
		return setMaintenance(s, o, 0)
	case health.ClearQuarantine:
		_, err = s.Control(admin.ControlRequest{Target: o, Code: control.ClearQuarantine})
		return err
	}
	return win32.ErrNotSupported
}

// checkJudgedWell checks that each node calls a whole cluster well, and knows what its loss would do.
// Repeated elections, crashes of resources and the lost memory of a guest are a problem for some time
// after the last one. A crash just after a start counts against its node until the next start there.
func (w *world) checkJudgedWell() {
	var err error
	for limit := time.Now().Add(w.healTime()); time.Now().Before(limit); time.Sleep(w.Lease() / 2) {
		err = nil
		for _, p := range w.serving() {
			r, failed := w.report(p)
			past := len(r.Problems) > 0 && !slices.ContainsFunc(r.Problems, func(x health.Problem) bool { return !w.remembersFault(x) })
			if failed == nil && (!r.Well && !past || slices.ContainsFunc(r.Survives, func(s health.Survival) bool { return !s.Known })) {
				failed = fmt.Errorf("%s reports %q, and %q", p.m.name, health.Lines(r.Problems), r.NextFailure)
			}
			err = cmp.Or(err, failed)
		}
		if err == nil {
			return
		}
	}
	w.fail(JudgedWell, "%v", err)
}

// remembersFault reports whether a problem only recalls a fault of the sequence.
func (w *world) remembersFault(p health.Problem) bool {
	switch p.Kind { //nolint:exhaustive // the others end with their cause
	case health.Elections, health.MemoryLost:
		return true
	case health.RepeatedFailures:
		return w.restartPolicy() != nil
	case health.CannotStart:
		return strings.HasSuffix(p.Detail, crashCause)
	}
	return false
}
