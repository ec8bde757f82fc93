package metrics

import (
	"strconv"

	"clusd/internal/api/health"
)

var (
	metricWell       = metric{"clusd_well", "1 if the cluster has no problem.", nil}
	metricProblems   = metric{"clusd_problems", "Number of problems and notes, by kind and severity. One cause counts once.", []string{"kind", "severity"}}
	metricProblem    = metric{"clusd_problem", "1 for each kind of problem that a node or a clone has, also as the consequence of another. No series otherwise.", []string{"class", "name", "kind"}}
	metricLossQuorum = metric{"clusd_node_loss_keeps_quorum", "1 if the cluster would keep quorum without a running node.", []string{"node"}}
	metricLossGroups = metric{"clusd_node_loss_groups", "Number of groups that would stay down without a running node, by whether an administrator chose that. No series while it is not known.", []string{"node", "chosen"}}
)

// verdictMetrics sends a health report. The number of series does not depend on that of the groups.
func verdictMetrics(g gauges, r *health.Report) {
	g.setBool(metricWell, r.Well)
	counts, named := map[[2]string]float64{}, map[[3]string]bool{}
	name := func(kind health.Kind, o health.Object) {
		if o.Class == health.ClassNode || o.Class == health.ClassClone {
			named[[3]string{string(o.Class), o.Name, string(kind)}] = true
		}
	}
	for i := range r.Notes {
		counts[[2]string{string(r.Notes[i].Kind), string(health.Note)}]++
	}
	for i := range r.Problems {
		p := &r.Problems[i]
		counts[[2]string{string(p.Kind), string(p.Severity)}]++
		name(p.Kind, p.Object)
		for _, e := range p.Explains {
			name(e.Kind, e.Object)
		}
	}
	for _, kind := range health.Kinds() {
		for _, severity := range []health.Severity{health.Note, health.Warning, health.Critical} {
			labels := [2]string{string(kind), string(severity)}
			g.set(metricProblems, counts[labels], labels[:]...)
		}
	}
	for labels := range named {
		g.set(metricProblem, 1, labels[:]...)
	}
	for _, s := range r.Survives {
		if g.setBool(metricLossQuorum, s.OK, s.Node); !s.Known {
			continue
		}
		lost := map[bool]float64{false: 0, true: 0}
		for _, c := range s.Reasons {
			lost[c.Chosen]++
		}
		for chosen, n := range lost {
			g.set(metricLossGroups, n, s.Node, strconv.FormatBool(chosen))
		}
	}
}
