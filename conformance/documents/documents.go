// Package documents extracts the commands from the pages in docs/, so that tests can run them.
package documents

import (
	"os"
	"regexp"
	"strings"
)

// Step is a command that a page shows for one machine, with its expected output. The info string of
// a code block determines its steps:
//
//   - "console MACHINE": each line that starts with "$ " is a step.
//   - "console": the same, for the cluster that clusd dev starts.
//   - "sh MACHINE": the whole block is one step, and its output is not checked.
//   - "sh # REASON": the block is not run, for the given reason.
type Step struct {
	Page, Machine, Command string

	Endless bool // the page interrupts the command with "^C" after the expected output

	want string
	any  bool
}

var blocks = regexp.MustCompile("(?ms)^```(console|sh \\w+)(?: (\\w+))?\n(.*?)^```$")

// Read returns the steps of a page in order.
func Read(page string) ([]Step, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	var steps []Step
	for _, m := range blocks.FindAllStringSubmatch(string(text), -1) {
		if machine, ok := strings.CutPrefix(m[1], "sh "); ok {
			steps = append(steps, Step{Page: page, Machine: machine, Command: "set -e\n" + m[3], any: true})
			continue
		}
		for line := range strings.Lines(m[3]) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				steps = append(steps, Step{Page: page, Machine: m[2], Command: command})
			} else if len(steps) > 0 {
				steps[len(steps)-1].want += line
			}
		}
	}
	for i := range steps {
		steps[i].want, steps[i].Endless = strings.CutSuffix(steps[i].want, "^C\n")
	}
	return steps, nil
}

var looks = regexp.MustCompile(`^(sudo |bin/)?(clusctl (login|status|quorum|why|\w+ list)|clusd status|curl)`)

// Looks reports whether the step is read-only, so that a test may repeat it until its output
// matches the page.
func (s *Step) Looks() bool { return looks.MatchString(s.Command) }

// Wrong describes how a step's output or exit status differs from the page, or returns "" if they
// match. A failure is accepted if the page shows an error from clusctl.
func (s *Step) Wrong(got string, err error) string {
	switch {
	case err != nil && !strings.Contains(s.want, "clusctl: "):
		return s.Page + ": " + s.Command + "fails: " + err.Error() + "\n" + got
	case !s.any && !Shown(s.want, got):
		return s.Page + ": " + s.Command + "prints\n" + got + "\nbut the document says\n" + s.want
	}
	return ""
}

// Shown reports whether got matches want, in which "…" matches any text.
func Shown(want, got string) bool {
	pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(want)), "…", "(?s:.*)")
	return regexp.MustCompile("^" + pattern + "$").MatchString(strings.TrimSpace(got))
}
