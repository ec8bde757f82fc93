package client

import (
	"strings"
	"testing"

	"clusd/opnums/proplist"
)

func TestTimesTakeUnits(t *testing.T) {
	for setting, want := range map[string]string{
		"PendingTimeout=5m": "300000", "PendingTimeout=300": "300", "PendingTimeout=0x5d": "93", "PendingTimeout=unlimited": "4294967295",
		"RestartDelay=1.5s": "1500", "QuarantineDuration=2h": "7200", "ShutdownTimeoutInMinutes=2h": "120", "FailoverPeriod=7d": "168",
		"CompareDays=48h": "2", "OCF_STOP_TIMEOUT=90s": "90000", "StartupDelay=1m": "60",

		"FailoverPeriod=90m":       `FailoverPeriod takes a whole number of hours, not "90m"`,
		"QuarantineDuration=500ms": "takes a whole number of seconds",
		"PendingTimeout=50d":       "takes at most 4294967295 ms (49d17h2m47.295s)",
		"PendingTimeout=-5s":       "or a number of milliseconds",
		"PendingTimeout=soon":      "takes a time such as 500ms, 90s, 5m, 2h or 7d, or a number of milliseconds",
		"RestartThreshold=5m":      "takes a number of up to 32 bits",
	} {
		name, text, _ := strings.Cut(setting, "=")
		p := Property{Name: name, Syntax: proplist.SyntaxDWord}
		err := p.SetText(text)
		if err == nil && p.Text() != want || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %q and %v, want %q", setting, p.Text(), err, want)
		}
	}
	own := Property{Name: "PendingTimeout", Private: true, Syntax: proplist.SyntaxDWord}
	if err := own.SetText("5m"); err == nil {
		t.Error("a private property has got the unit of a common one")
	}
}
