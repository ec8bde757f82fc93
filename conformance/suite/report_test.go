package suite

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"strings"
	"testing"

	"clusd/opnums/wire"
)

func sampleReport() *Report {
	of := func(about, name string) Case { return Case{Name: name, Kind: Method, About: about, Spec: "3.1.4.2.42"} }
	return &Report{
		Results: []Result{
			{Case: of("Good", "a")},
			{Case: of("Absent", "refusal")},
			{Case: of("Bad", "a < b")},
			{Case: of("Bad", "a < b"), Dialect: Dialect{Version: 2}, Faults: []string{"status 5 & \x1b[2J<b>"}},
			{Case: of("Known", "a"), Faults: []string{"status 1"}, Known: "On purpose."},
		},
		LeftOut: []Result{{Case: of("Absent", "use"), Lacks: "volumes", NotImplemented: true}, {Case: of("Skipped", "a"), Lacks: "3 nodes"}},
	}
}

// A requirement has passed only if all its cases have run and passed in every dialect.
func TestJudge(t *testing.T) {
	r := sampleReport()
	for cases, want := range map[string]verdict{
		"Good: a": verdictPassed, "Absent: *": verdictNotImplemented, "Good: a|Bad: *": verdictFailed, "Known: a": verdictExcused,
		"Good: a|Skipped: a": verdictNotChecked, "Good: a|CloseCluster: twice": verdictNotChecked, "*": verdictFailed,
	} {
		if got := r.judge([]requirement{{Cases: strings.Split(cases, "|")}}); got[0].Verdict != want {
			t.Errorf("%s: %v, want %v", cases, got[0].Verdict, want)
		}
	}
	if got := r.judge([]requirement{{Reason: "too hard"}, {Reason: "not applicable: invisible"}}); len(got) != 1 || got[0].Verdict != verdictNotChecked {
		t.Errorf("without cases: %+v", got)
	}
}

// A requirement of a method or a control code passes only if one of its cases has used that.
func TestJudgeNeedsCall(t *testing.T) {
	var calls callSet
	calls.record(3, &wire.ResourceControlIn{ControlCode: codeNamed(renewLeaseCode).number})
	r := &Report{Results: []Result{{Case: Case{About: "Good", Name: "a"}, calls: calls}, {Case: Case{About: "Good", Name: "b"}}}}
	for _, tt := range []struct{ section, cases, missing string }{
		{"3.1.4.2.74", "Good: *", ""},
		{"3.1.4.2.74", "Good: b", "ResourceControl"},
		{"3.1.4.2.73", "Good: *", "NodeResourceControl"},
		{"3.1.4.1.74", "Good: *", "ResourceControl"},
		{"3.1.4.3.1.40", "Good: *", ""},
		{"3.1.4.3.1.41", "Good: *", releaseLeaseCode},
		{"3.1.4.3.1", "Good: b", ""},
		{"3.1.1.2", "Good: b", ""},
	} {
		var want finding
		if tt.missing != "" {
			want = finding{verdictNotChecked, neverCalled + tt.missing}
		}
		if got := r.judge([]requirement{{Section: tt.section, Cases: []string{tt.cases}}})[0].finding; got != want {
			t.Errorf("%s by %s: %+v, want %+v", tt.section, tt.cases, got, want)
		}
	}
}

// Every format keeps the results apart, and shows a server's text as text.
func TestWriters(t *testing.T) {
	const totals = "Cases: 2 passed, 2 failed (1 known deviations), 0 refused as by Windows, 1 not implemented, 1 not checked"
	for name, w := range map[string]struct {
		write func(*Report, io.Writer) error
		want  []string
	}{
		"text":     {(*Report).WriteText, []string{totals, "FAIL Bad: a < b", "volumes: Absent", "3 nodes (1)", "3.1.4.2  0 passed"}},
		"markdown": {(*Report).WriteMarkdown, []string{totals, `\<b>`, "| 3.1.4.2.56 | CreateNotify | 0 | 0 | 0 | 0 | 1 |"}},
		"html":     {(*Report).WriteHTML, []string{totals, "a &lt; b", "&lt;b&gt;", "not checked: a case did not run"}},
		"junit":    {(*Report).WriteJUnit, []string{totals, `tests="7" failures="1" skipped="3" errors="0"`, "status 5 &amp; ", "not implemented: volumes"}},
	} {
		var b bytes.Buffer
		if err := w.write(sampleReport(), &b); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, s := range append(w.want, "On purpose.") {
			if !strings.Contains(b.String(), s) {
				t.Errorf("%s has no %q:\n%.2000s", name, s, b.String())
			}
		}
		if strings.Contains(b.String(), "incomplete") {
			t.Errorf("%s calls a complete run incomplete", name)
		}
		if name != "html" && strings.Contains(b.String(), "\x1b") {
			t.Errorf("%s has an escape character", name)
		}
		if name == "junit" && xml.Unmarshal(b.Bytes(), new(struct{ XMLName xml.Name })) != nil {
			t.Errorf("no XML:\n%s", b.String())
		}
	}
}

// wantInAllFormats checks that each format of a report has all the texts.
func wantInAllFormats(t *testing.T, r *Report, texts ...string) {
	t.Helper()
	for name, write := range map[string]func(io.Writer) error{
		"text": r.WriteText, "markdown": r.WriteMarkdown, "html": r.WriteHTML, "junit": r.WriteJUnit,
	} {
		var b strings.Builder
		if err := write(&b); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		for _, text := range texts {
			if !strings.Contains(b.String(), text) {
				t.Errorf("%s has no %q:\n%.2000s", name, text, b.String())
			}
		}
	}
}

func TestErrataHaveTheirSources(t *testing.T) {
	r := &Report{}
	for _, c := range Cases() {
		if c.erratum != (erratum{}) {
			r.Results = append(r.Results, Result{Case: c})
		}
	}
	if len(r.Results) != 7 {
		t.Errorf("%d cases have an erratum, want 7", len(r.Results))
	}
	wantInAllFormats(t, r, "start with an empty set", "3.1.4.2.10, which has both statements", "appends a name", "dnn-listener-configure",
		"clusapi.h", "ne-clusapi-cluster_netinterface_state", "only where possible", "MS-CMRP] 3.1.1.1.4", "is such a resource", "cc783784")
}

// The rows of the codes that Windows refuses count neither as passed nor as not implemented.
func TestRefusedAsByWindows(t *testing.T) {
	r := &Report{}
	for _, c := range Cases() {
		if note := windowsRefusals[c.About]; note != "" {
			r.LeftOut = append(r.LeftOut, Result{Case: c, Lacks: "a function", NotImplemented: true, WindowsNote: note})
		}
	}
	wantInAllFormats(t, r, "Requirements: 0 passed, 0 failed (0 known deviations), 18 refused as by Windows, 0 not implemented",
		"note 171", "note 172", "note 173", "note 176", "note 183")
}

// A server may lack these codes only as Windows does, with status 1.
func TestLacksCode(t *testing.T) {
	for _, tt := range []struct {
		code           string
		status         Status
		noted, faulted bool
	}{
		{"RESOURCE_VM_START_MIGRATION", 1, true, false},
		{"RESOURCE_VM_START_MIGRATION", 50, false, true},
		{"RESOURCE_STORAGE_SET_DRIVELETTER", 1, false, false},
		{"RESOURCE_STORAGE_SET_DRIVELETTER", 50, false, false},
	} {
		var c T
		c.run(&Case{Run: func(c *T) { c.lacksCode("a function", codeNamed(tt.code), tt.status) }})
		if (c.windowsNote != "") != tt.noted || (len(c.faults) > 0) != tt.faulted || c.unimplemented == tt.faulted {
			t.Errorf("%+v: note %q, faults %q, not implemented: %v", tt, c.windowsNote, c.faults, c.unimplemented)
		}
	}
}

func TestPrerequisitesNameTheirFlags(t *testing.T) {
	r := &Report{LeftOut: []Result{{Case: Cases()[0], Lacks: "a read-only account"}}}
	wantInAllFormats(t, r, "a read-only account, given with --reader")
}

// A case that a run has not tried in all its dialects has not passed.
func TestCutShort(t *testing.T) {
	done, begun, untried := Case{About: "A"}, Case{About: "B"}, Case{About: "C"}
	v2, v3 := Dialect{Version: 2}, Dialect{Version: 3}
	r := &Report{Results: []Result{{Case: done, Dialect: v3}, {Case: begun, Dialect: v3}}}
	r.addUnreached([]job{{&done, v3}, {&begun, v3}}, errors.New("a signal after the last case"))
	if r.CutShort != "" {
		t.Errorf("a complete run is cut short by %s", r.CutShort)
	}
	r.addUnreached([]job{{&done, v3}, {&begun, v3}, {&begun, v2}, {&untried, v3}}, errors.New("a signal"))
	wantInAllFormats(t, r, "This report is incomplete. The run was cut short (a signal), and did not finish 2 of 3 cases.",
		"Cases: 1 passed, 0 failed (0 known deviations), 0 refused as by Windows, 0 not implemented, 2 not checked")
}
