package shapes

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Report has the differences between a server and clusd. It has no names or values of the site.
type Report struct {
	version    string
	incomplete bool

	calls, compared, differing int
	withheld, otherTypes       int

	differences []difference
	notRead     []string // the subjects that the server lacks
}

// difference is one way in which the answers to a call differ, for one or more subjects.
type difference struct {
	subjects   []string
	call, text string
}

func (r *Report) add(subject, call, text string) {
	i := slices.IndexFunc(r.differences, func(d difference) bool { return d.call == call && d.text == text })
	if i < 0 {
		i, r.differences = len(r.differences), append(r.differences, difference{call: call, text: text})
	}
	r.differences[i].subjects = append(r.differences[i].subjects, subject)
}

// Differing returns the number of answers whose shapes differ from clusd's.
func (r *Report) Differing() int { return r.differing }

// Write prints the report as text that is also Markdown.
func (r *Report) Write(w io.Writer) error {
	var b strings.Builder
	b.WriteString("# The server's answers, compared with clusd's\n\n")
	if r.incomplete {
		b.WriteString("The run ended early, so this report is incomplete.\n\n")
	}
	fmt.Fprintf(&b, "The server has version %s. Calls: %d. Answers: %d compared, %d different.\n",
		cmp.Or(r.version, "unknown"), r.calls, r.compared, r.differing)
	fmt.Fprintf(&b, "Left out: %d resource types that are not Microsoft's, and %d properties that the site may have named.\n",
		r.otherTypes, r.withheld)
	heading := ""
	for _, d := range r.bySubjects() {
		if d.heading() != heading {
			heading = d.heading()
			fmt.Fprintf(&b, "\n## %s\n\n", heading)
		}
		fmt.Fprintf(&b, "- %s: %s\n", d.call, d.text)
	}
	if len(r.notRead) > 0 {
		fmt.Fprintf(&b, "\n## Not compared\n\nThe server has shown none of these: %s.\n", strings.Join(r.notRead, ", "))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (d difference) heading() string { return strings.Join(d.subjects, ", ") }

// bySubjects returns the differences in their order, but those of the same subjects together.
func (r *Report) bySubjects() []difference {
	first := map[string]int{}
	for i, d := range slices.Backward(r.differences) {
		first[d.heading()] = i
	}
	return slices.SortedStableFunc(slices.Values(r.differences), func(a, b difference) int {
		return first[a.heading()] - first[b.heading()]
	})
}
