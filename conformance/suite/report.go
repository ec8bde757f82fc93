package suite

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Report holds the results of a run.
type Report struct {
	Info    Info
	Began   time.Time
	Took    time.Duration
	Results []Result // the cases that passed or failed, sorted by kind, opnum and name
	LeftOut []Result // the cases that were not checked, or whose function is not implemented

	// CutShort is the reason why the run did not reach all its cases, which are then in LeftOut. It
	// is empty for a complete run.
	CutShort string
}

// Result is the outcome of one case in one dialect.
type Result struct {
	Case    Case
	Dialect Dialect
	Faults  []string // failure messages; empty if the case passed
	Known   string   // the reason, if Options.Deviations excuses the failure
	Lacks   string   // the missing prerequisite or function, if the case was left out
	Took    time.Duration

	NotImplemented bool   // Lacks is a function of the server
	WindowsNote    string // with NotImplemented: the source which says that Windows lacks it too

	calls callSet
}

// Failed returns the results of the cases that failed, except known deviations.
func (r *Report) Failed() []Result {
	return slices.DeleteFunc(slices.Clone(r.Results), func(x Result) bool { return x.verdict() != verdictFailed })
}

// Failures returns the number of failed cases as the report's totals have it, and how many of them
// are known deviations. A case counts once, in however many dialects it has failed.
func (r *Report) Failures() (all, known int) {
	counts := r.caseCounts()
	return counts[verdictFailed] + counts[verdictExcused], counts[verdictExcused]
}

// addUnreached records the planned jobs that have no result as not checked. Without them, a case
// would pass although it has run in only some dialects.
func (r *Report) addUnreached(planned []job, cause error) {
	if cause == nil {
		return
	}
	type key struct {
		id      string
		dialect Dialect
	}
	reached := map[key]bool{}
	for _, x := range slices.Concat(r.Results, r.LeftOut) {
		reached[key{x.Case.ID(), x.Dialect}] = true
	}
	for _, j := range planned {
		if !reached[key{j.c.ID(), j.d}] {
			r.LeftOut = append(r.LeftOut, Result{Case: *j.c, Dialect: j.d, Lacks: lacksTime})
			r.CutShort = strings.ReplaceAll(cause.Error(), "\n", "; ")
		}
	}
}

// sort orders the results by case.
func (r *Report) sort() {
	for _, list := range [][]Result{r.Results, r.LeftOut} {
		slices.SortStableFunc(list, func(a, b Result) int {
			return cmp.Or(compareCases(&a.Case, &b.Case), cmp.Compare(a.Case.ID(), b.Case.ID()), cmp.Compare(a.Dialect.String(), b.Dialect.String()))
		})
	}
}

// verdict is the outcome of a case or a requirement. Of several verdicts, the highest counts.
type verdict int

const (
	verdictPassed verdict = iota
	verdictNotChecked
	verdictAsWindows // not implemented, and refused as current Windows refuses it
	verdictNotImplemented
	verdictExcused
	verdictFailed
)

const verdicts = int(verdictFailed) + 1

func (v verdict) String() string {
	return [verdicts]string{"passed", "not checked", "refused as by Windows", "not implemented", "failed (known deviation)", "failed"}[v]
}

func (x *Result) verdict() verdict {
	switch {
	case x.Known != "":
		return verdictExcused
	case len(x.Faults) > 0:
		return verdictFailed
	case x.NotImplemented && x.WindowsNote != "":
		return verdictAsWindows
	case x.NotImplemented:
		return verdictNotImplemented
	case x.Lacks != "":
		return verdictNotChecked
	}
	return verdictPassed
}

// cause returns what explains the verdict, or "" if the case has passed.
func (x *Result) cause() string {
	if x.verdict() == verdictNotChecked {
		return withFlags(x.Lacks)
	}
	return cmp.Or(x.Known, x.WindowsNote, x.Lacks, strings.Join(x.Faults, "; "))
}

// finding is a verdict with its cause.
type finding struct {
	Verdict verdict
	Cause   string
}

func (f finding) worse(other finding) finding {
	if other.Verdict > f.Verdict {
		return other
	}
	return f
}

// findings returns the worst finding of each case in all its dialects, by Case.ID.
func (r *Report) findings() map[string]finding {
	byID := map[string]finding{}
	for _, x := range slices.Concat(r.Results, r.LeftOut) {
		f := finding{x.verdict(), x.cause()}
		if f.Verdict == verdictNotChecked {
			f.Cause = "requires " + f.Cause
		}
		byID[x.Case.ID()] = byID[x.Case.ID()].worse(f)
	}
	return byID
}

// neverCalled starts the cause for a requirement whose cases do not use its method or control code.
const neverCalled = "none of its cases calls "

// judged is a requirement with what a run has found.
type judged struct {
	requirement
	finding
}

// judge returns the applicable requirements. One has passed only if all its cases have, and if
// one of them has used the method or the control code of its section.
func (r *Report) judge(all []requirement) (list []judged) {
	byID := r.findings()
	for _, c := range Cases() {
		if _, ran := byID[c.ID()]; !ran {
			byID[c.ID()] = finding{verdictNotChecked, "a case did not run"}
		}
	}
	calls := map[string]callSet{}
	for _, x := range r.Results {
		set := calls[x.Case.ID()]
		set.add(x.calls)
		calls[x.Case.ID()] = set
	}
	ids := slices.Sorted(maps.Keys(byID))
	for _, q := range all {
		j := judged{requirement: q}
		if len(q.Cases) == 0 {
			j.finding = finding{verdictNotChecked, q.Reason}
		}
		var used callSet
		for _, id := range ids {
			if slices.ContainsFunc(q.Cases, func(p string) bool { return matchesPattern(p, id) }) {
				j.finding = j.worse(byID[id])
				used.add(calls[id])
			}
		}
		if subject := used.missing(q.Section); j.Verdict == verdictPassed && subject != "" {
			j.finding = finding{verdictNotChecked, neverCalled + subject}
		}
		if q.applicable() {
			list = append(list, j)
		}
	}
	return list
}

// verdictCounts counts cases or requirements by their verdicts.
type verdictCounts [verdicts]int

// Columns returns the numbers of passed, failed, refused as by Windows, not implemented and not
// checked.
func (c verdictCounts) Columns() []any {
	return []any{c[verdictPassed], c[verdictFailed] + c[verdictExcused], c[verdictAsWindows], c[verdictNotImplemented], c[verdictNotChecked]}
}

func (c verdictCounts) String() string {
	return fmt.Sprintf("%[1]d passed, %[2]d failed (%[6]d known deviations), %[3]d refused as by Windows, %[4]d not implemented, %[5]d not checked",
		append(c.Columns(), c[verdictExcused])...)
}

func (r *Report) caseCounts() (counts verdictCounts) {
	for _, f := range r.findings() {
		counts[f.Verdict]++
	}
	return counts
}

// sectionCounts counts the requirements of one section.
type sectionCounts struct {
	Number, Subject string
	Counts          verdictCounts
}

// bySection counts sorted requirements by the section that group returns for theirs.
func bySection(list []judged, group func(section string) string) (rows []sectionCounts) {
	for _, j := range list {
		if number := group(j.Section); len(rows) == 0 || rows[len(rows)-1].Number != number {
			rows = append(rows, sectionCounts{Number: number, Subject: sectionSubjects()[number]})
		}
		rows[len(rows)-1].Counts[j.Verdict]++
	}
	return rows
}

// chapterOf returns the large section that contains a section, such as 3.1.1 or 3.1.4.2.
func chapterOf(section string) string {
	parts, depth := strings.Split(section, "."), 3
	if strings.HasPrefix(section, "3.1.4.") {
		depth = 4
	}
	return strings.Join(parts[:min(depth, len(parts))], ".")
}

// reportDigest is what the formats of a report show.
type reportDigest struct {
	Requirements, Cases verdictCounts
	Chapters, Sections  []sectionCounts
	Judged              []judged
	Incomplete          string // a warning, if the run was cut short

	Deviations, Errata, AsWindows, NotImplemented, Prerequisites, Codec []string
}

func (r *Report) digest() *reportDigest {
	d := &reportDigest{Judged: r.judge(requirements()), Cases: r.caseCounts(), Incomplete: r.incomplete(), Errata: r.errata()}
	d.Codec = r.codecFindings()
	d.Chapters, d.Sections = bySection(d.Judged, chapterOf), bySection(d.Judged, func(section string) string { return section })
	for _, j := range d.Judged {
		d.Requirements[j.Verdict]++
	}
	d.Deviations = r.byCause(verdictExcused, func(cause string, cases []Case) string {
		return fmt.Sprintf("%s (%s)", cause, distinctOf(cases, func(c *Case) string { return c.About + " " + c.Spec }))
	})
	d.AsWindows = r.byCause(verdictAsWindows, func(cause string, cases []Case) string { return subjectsOf(cases) + ": " + cause })
	d.NotImplemented = r.byCause(verdictNotImplemented, func(cause string, cases []Case) string { return cause + ": " + subjectsOf(cases) })
	d.Prerequisites = r.byCause(verdictNotChecked, func(cause string, cases []Case) string { return fmt.Sprintf("%s (%d)", cause, len(cases)) })
	return d
}

// incomplete returns the warning for a run that was cut short, or "".
func (r *Report) incomplete() string {
	if r.CutShort == "" {
		return ""
	}
	unreached := map[string]bool{}
	for _, x := range r.LeftOut {
		if x.Lacks == lacksTime {
			unreached[x.Case.ID()] = true
		}
	}
	return fmt.Sprintf("This report is incomplete. The run was cut short (%s), and did not finish %d of %d cases.",
		r.CutShort, len(unreached), len(r.findings()))
}

// errata returns one line for each erratum on which a case that ran relies.
func (r *Report) errata() (lines []string) {
	cases := map[erratum][]Case{}
	for _, x := range r.Results {
		if x.Case.erratum != (erratum{}) {
			cases[x.Case.erratum] = append(cases[x.Case.erratum], x.Case)
		}
	}
	for e, list := range cases {
		lines = append(lines, fmt.Sprintf("%s: %s", distinctOf(list, func(c *Case) string { return c.About + " " + c.Spec }), e))
	}
	slices.Sort(lines)
	return lines
}

// codecFindings returns one line for each case of the kind Codec, or none if the second client made
// no call. No requirement names these cases.
func (r *Report) codecFindings() (lines []string) {
	if !slices.ContainsFunc(r.Results, func(x Result) bool { return x.Case.Kind == Codec }) {
		return nil
	}
	byID := r.findings()
	for _, c := range codecCases() {
		if f, selected := byID[c.ID()]; selected {
			lines = append(lines, fmt.Sprintf("%s: %s", c.Name, f.Verdict))
		}
	}
	return lines
}

// byCause returns one line for each cause of a verdict.
func (r *Report) byCause(v verdict, line func(cause string, cases []Case) string) (lines []string) {
	cases := map[string][]Case{}
	for _, x := range slices.Concat(r.Results, r.LeftOut) {
		if cause := x.cause(); x.verdict() == v {
			cases[cause] = append(cases[cause], x.Case)
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(cases)) {
		lines = append(lines, line(cause, slices.CompactFunc(cases[cause], func(a, b Case) bool { return a.ID() == b.ID() })))
	}
	return lines
}

func subjectsOf(cases []Case) string {
	return distinctOf(cases, func(c *Case) string { return c.About })
}

// distinctOf joins the labels of sorted cases, each label once.
func distinctOf(cases []Case, label func(*Case) string) string {
	var labels []string
	for i := range cases {
		labels = append(labels, label(&cases[i]))
	}
	return strings.Join(slices.Compact(labels), ", ")
}
