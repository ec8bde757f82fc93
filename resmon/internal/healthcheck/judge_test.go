package healthcheck

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// Each step is a word and a second. The words wait, report and fail are failed attempts with that
// verdict, and restart is a start from outside the cluster. A start may take 60 s.
func TestJudge(t *testing.T) {
	const failed = "start 0, pass 1, wait 10, wait 20, fail 30, "
	verdicts := map[string]Verdict{"wait": Wait, "report": Report, "fail": Fail}
	for name, steps := range map[string]string{
		"a failure lasts 20 s":          "start 0, pass 1, wait 10, wait 11, wait 29, fail 30",
		"a failure takes 3 attempts":    "start 0, pass 1, wait 10, wait 100, fail 101",
		"a pass ends the row":           "start 0, pass 1, wait 10, wait 20, pass 25, wait 30, wait 40, fail 50",
		"a pause ends the row":          "start 0, pass 1, wait 10, wait 20, interrupt 25, wait 30, wait 40, fail 50",
		"a check that has never passed": "start 0, wait 10, wait 20, wait 59, report 60",
		"another check":                 "start 0, pass 1, forget 2, wait 10, wait 20, wait 59, report 60",
		"a slow start":                  "pass 1, start 2, wait 10, wait 20, wait 61, fail 62",
		"a restart from outside":        "start 0, pass 1, restart 50, wait 60, wait 70, wait 109, fail 110",
		"a restart ends the row":        "start 0, pass 1, wait 10, wait 20, restart 25, wait 90, wait 100, fail 110",
		"a pass counts for one start":   failed + "start 40, wait 41, wait 51, report 99, fail 100, start 110, wait 170, wait 180, report 190",
		"a pass ends the repair":        failed + "start 40, pass 41, start 50, wait 51, wait 61, wait 109, fail 110",
	} {
		var j Judge
		var restarted time.Time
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
			case "pass":
				j.Pass(now)
			case "interrupt":
				j.Interrupt()
			case "forget":
				j.Forget()
			default:
				if want, known := verdicts[word]; j.Miss(now, now, restarted, time.Minute) != want || !known {
					t.Errorf("%s: another verdict at %q", name, step)
				}
			}
		}
	}
}
