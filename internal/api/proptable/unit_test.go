package proptable

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/opnums/proplist"
)

func TestEveryTimeHasItsUnit(t *testing.T) {
	// These have no effect, and their unit on Windows is not known.
	unknown := []string{"JobCompletionTimeout", "ReEvaluatePlacementTimeout", "VolsnapActivateTimeout", "WprSessionCoolOffTime"}
	named := regexp.MustCompile(`(Timeout|Delay|Period|Interval|Duration|Time|TTL|Minutes|Milliseconds)$`)
	stated := regexp.MustCompile(`\b(milliseconds|seconds|minutes|hours|days)\b`)
	for _, r := range Rows() {
		if r.Syntax != proplist.SyntaxDWord || slices.Contains(unknown, r.Name) {
			continue
		}
		unit, word := UnitOf(r.Name, r.Type != ""), stated.FindString(r.Meaning)
		switch {
		case unit.Symbol != r.Unit || handlerUnits[strings.ToLower(r.Name)] != "":
			t.Errorf("%s has the unit %q, and another entry has %q", r.Name, r.Unit, unit.Symbol)
		case r.Unit == "" && (named.MatchString(r.Name) || word != ""):
			t.Errorf("%s of %s has no unit", r.Name, r.Class)
		case r.Unit != "" && r.NoEffect == "" && r.Mode != ReadOnly && word != unit.Plural:
			t.Errorf("the meaning of %s does not name its unit, %s", r.Name, unit.Plural)
		}
	}
}

func TestBareTimeWarning(t *testing.T) {
	for setting, means := range map[string]string{
		"PendingTimeout=300": "300 ms:", "pendingtimeout=3600": "3600 ms (3.6s)", "LooksAlivePollInterval=60": "60 ms:",
		"OCF_START_TIMEOUT=120": "120 ms:", "CleanStopTime=30": "30 ms:", "StopTimeout=30000": "30000 s (8h20m)", "FailoverPeriod=360": "360 h (15d)",
		"PendingTimeout=300s": "", "PendingTimeout=300ms": "", "PendingTimeout=60000": "", "PendingTimeout=4294967295": "",
		"RestartDelay=200": "", "SameSubnetDelay=500": "", "LooksAlivePollInterval=3000": "", "CleanStopTime=1": "", "CleanStopTime=0": "",
		"StopTimeout=120": "", "StartupDelay=7": "", "RestartThreshold=300": "", "CrossSiteDelay=500": "", "QuarantineDuration=4294967295": "",
	} {
		name, text, _ := strings.Cut(setting, "=")
		got := BareTimeWarning(name, text)
		if (got == "") != (means == "") || means != "" && !strings.HasPrefix(got, setting+" means "+means) {
			t.Errorf("%s: got %q, want %q", setting, got, means)
		}
	}
}
