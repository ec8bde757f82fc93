// Package documents extracts the commands from the pages in docs/, so that tests can run them.
package documents

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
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
//   - "yaml MACHINE" and "xml MACHINE": the step saves the block. Its first line is a comment that
//     ends with "save as FILE".
//
// Markdown does not display the info string. A block can name its machine for the reader in a first
// line that starts with "# on ".
type Step struct {
	Page, Machine, Command string

	Section string // the title of the last heading of level 2

	Endless bool // the page interrupts the command with "^C" after the expected output
	Repeats bool // the block's first line tells the reader to "repeat until" the output appears

	want string
	any  bool
}

// parts matches a code block with steps, or a heading of level 2.
var parts = regexp.MustCompile("(?ms)^```(console|(?:sh|yaml|xml) \\w+)(?: (\\w+))?\n((?:#|<!--) on [^\n]*\n)?(.*?)^```$|^## ([^\n]+)")

var savedAs = regexp.MustCompile(`save as ([\w.]+)`)

// Pages returns the paths of all pages below docs/ in a source tree, and then that of README.md.
func Pages(root string) ([]string, error) {
	var pages []string
	err := filepath.WalkDir(filepath.Join(root, "docs"), func(path string, _ fs.DirEntry, err error) error {
		if filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	return append(pages, filepath.Join(root, "README.md")), err
}

// Read returns the steps of a page in order.
func Read(page string) ([]Step, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return nil, err
	}
	var steps []Step
	section := ""
	for _, m := range parts.FindAllStringSubmatch(string(text), -1) {
		section = cmp.Or(m[5], section)
		caption, body := m[3], m[4]
		if language, machine, whole := strings.Cut(m[1], " "); whole {
			if language != "sh" {
				file := savedAs.FindStringSubmatch(caption)
				if file == nil {
					return nil, fmt.Errorf("%s: a block of %s in %q does not name its file", page, language, section)
				}
				body = fmt.Sprintf("cat >%s <<'END'\n%s%sEND\n", file[1], caption, body)
			}
			steps = append(steps, Step{Page: page, Section: section, Machine: machine, Command: "set -e\n" + body, any: true})
			continue
		}
		for line := range strings.Lines(body) {
			if command, ok := strings.CutPrefix(line, "$ "); ok {
				repeats := strings.Contains(caption, "repeat until")
				steps = append(steps, Step{Page: page, Section: section, Machine: m[2], Command: command, Repeats: repeats})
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
