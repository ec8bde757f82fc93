package healthcheck

import (
	"cmp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Each step is a word and a second. The words of verdicts are failed attempts with that verdict, and
// "hangs" makes the next one begin at its second. restart is a start from outside the cluster. A start
// may take 60 s, and "limit" sets FailTime.
func TestJudge(t *testing.T) {
	verdicts := map[string]Verdict{"wait": Wait, "starting": Starting, "failing": Failing, "overdue": Overdue, "fail": Fail}
	for name, steps := range map[string]string{
		"a failure lasts 20 s":          "start 0, pass 1, wait 10, failing 11, failing 29, fail 30",
		"a failure takes 3 attempts":    "start 0, pass 1, wait 10, failing 100, fail 101",
		"a pass ends the row":           "start 0, pass 1, wait 10, failing 20, pass 25, wait 30, failing 40, fail 50",
		"a pause ends the row":          "start 0, pass 1, wait 10, failing 20, interrupt 25, wait 30, failing 40, fail 50",
		"a check that has never passed": "start 0, starting 10, starting 20, starting 59, overdue 60, overdue 600",
		"another check":                 "start 0, pass 1, forget 2, wait 10, wait 20, wait 59, overdue 60",
		"a pass counts for one run":     "start 0, pass 1, start 2, starting 10, starting 20, starting 61, overdue 62",
		"a restart from outside":        "start 0, pass 1, restart 50, wait 60, failing 70, failing 109, fail 110",
		"a restart ends the row":        "start 0, pass 1, wait 10, failing 20, restart 25, failing 90, failing 100, fail 110",
		"a fail time":                   "limit 2, start 0, pass 1, wait 10, failing 11, fail 12",
		"it includes a hanging attempt": "limit 2, start 0, pass 1, hangs 10, fail 12",
		"a stall of the machine":        "limit 2, start 0, pass 1, hangs 10, wait 20, failing 21, fail 22",
		"a long fail time":              "limit 90, start 0, pass 1, wait 10, failing 20, failing 99, fail 100",
		"it does not shorten a start":   "limit 2, start 0, starting 1, starting 59, overdue 60",
	} {
		j := Judge{Timing: Timing{StartTime: time.Minute}}
		var restarted, began time.Time
		for step := range strings.SplitSeq(steps, ", ") {
			word, number, _ := strings.Cut(step, " ")
			second, err := strconv.ParseInt(number, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			switch now := time.Unix(second, 0); word {
			case "start":
				j.Start(now)
			case "restart":
				restarted = now
			case "limit":
				j.FailTime = time.Duration(second) * time.Second
			case "hangs":
				began = now
			case "pass":
				j.Pass(now)
			case "interrupt":
				j.Interrupt()
			case "forget":
				j.Forget()
			default:
				if want, known := verdicts[word]; j.Miss(cmp.Or(began, now), now, restarted) != want || !known {
					t.Errorf("%s: another verdict at %q", name, step)
				}
				began = time.Time{}
			}
		}
	}
}
