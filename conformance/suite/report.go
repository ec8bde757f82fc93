package suite

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Report holds the results of a run.
type Report struct {
	Info    Info
	Began   time.Time
	Took    time.Duration
	Results []Result // sorted by kind, opnum and name
	LeftOut []Result // cases skipped because the target lacks a prerequisite
}

// Result is the outcome of one case in one dialect.
type Result struct {
	Case    Case
	Dialect Dialect
	Faults  []string // failure messages; empty if the case passed
	Known   string   // the reason, if the failure is a known deviation
	Lacks   string   // the missing prerequisite, if the case was skipped
	Took    time.Duration
}

// Failed returns the results of the cases that failed, except known deviations.
func (r *Report) Failed() []Result {
	return slices.DeleteFunc(slices.Clone(r.Results), func(x Result) bool { return len(x.Faults) == 0 || x.Known != "" })
}

// sort orders the results by case.
func (r *Report) sort() {
	slices.SortStableFunc(r.Results, func(a, b Result) int {
		return cmp.Or(compareCases(&a.Case, &b.Case), cmp.Compare(a.Case.ID(), b.Case.ID()), cmp.Compare(a.Dialect.String(), b.Dialect.String()))
	})
}

// deviation is a known failure of a case, and the reason for it.
type deviation struct{ fault, why string }

// deviations returns clusd's known deviations by Case.ID. Any other failure of these cases still
// counts as a failure.
func deviations() map[string]deviation {
	return map[string]deviation{
		"CLUSTER_GET_CLUSTER_UTILIZATION: answer":  {"status 1, want success", "clusd does not report the spare capacity of its nodes"},
		"CLUSTER_NODE_REPLACEMENT: done":           {"status 1, want status 87", "clusd cannot replace a node in one step; evict it and join another node"},
		"NODE_SCALEOUTNODE_PLACEMENT_UPDATE: done": {"status 1, want status 13", "clusd has no cluster sets"},
	}
}

// row summarizes the results for one method, control code, property, event or sequence.
type row struct {
	Kind          Kind
	Opnum         string // of a method
	About         string
	Versions      string // protocol versions that were tested
	Cases, Passed int    // in all dialects
	LeftOut       int
	opnum         int
	three, two    bool
}

// rows returns the summary rows in report order.
func (r *Report) rows() []row {
	var list []row
	at := func(c *Case) *row {
		i := slices.IndexFunc(list, func(x row) bool { return x.Kind == c.Kind && x.About == c.About })
		if i < 0 {
			i, list = len(list), append(list, row{Kind: c.Kind, About: c.About, opnum: c.opnum})
			if c.Kind == Method {
				list[i].Opnum = fmt.Sprint(c.opnum)
			}
		}
		return &list[i]
	}
	for i := range r.Results {
		x := at(&r.Results[i].Case)
		x.Cases++
		if len(r.Results[i].Faults) == 0 {
			x.Passed++
		}
		x.three = x.three || r.Results[i].Dialect.Version == 3
		x.two = x.two || r.Results[i].Dialect.Version == 2
	}
	for i := range r.LeftOut {
		at(&r.LeftOut[i].Case).LeftOut++
	}
	for i := range list {
		var v []string
		if list[i].two {
			v = append(v, "2")
		}
		if list[i].three {
			v = append(v, "3")
		}
		list[i].Versions = strings.Join(v, ", ")
	}
	slices.SortStableFunc(list, func(a, b row) int {
		return cmp.Or(cmp.Compare(order(a.Kind), order(b.Kind)), cmp.Compare(a.opnum, b.opnum), cmp.Compare(a.About, b.About))
	})
	return list
}

// lacks lists each missing prerequisite with the number of cases that it caused to be skipped.
func (r *Report) lacks() []string {
	count := map[string]int{}
	for _, x := range r.LeftOut {
		count[x.Lacks]++
	}
	var list []string
	for what, n := range count {
		list = append(list, fmt.Sprintf("%s (%d)", what, n))
	}
	slices.Sort(list)
	return list
}

// known lists the known deviations that occurred, with their reasons.
func (r *Report) known() []string {
	var list []string
	for _, x := range r.Results {
		if x.Known != "" {
			list = append(list, fmt.Sprintf("%s ([MS-CMRP] %s, %s): %s", x.Case.ID(), x.Case.Spec, x.Dialect, x.Known))
		}
	}
	return list
}

// summary returns a one-line summary.
func (r *Report) summary() string {
	known := len(r.known())
	return fmt.Sprintf("%d of %d passed, %d known to differ, %d left out", len(r.Results)-len(r.Failed())-known, len(r.Results), known, len(r.LeftOut))
}
