package sequence

import (
	_ "embed"
	"fmt"
	"strings"
)

//go:embed regressions.txt
var regressions string

// Regressions returns the sequences of regressions.txt that a runner can carry out.
func Regressions(r Runner) (list []Sequence, _ error) {
	for line := range strings.Lines(regressions) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		s, err := Parse(line)
		if err != nil {
			return nil, fmt.Errorf("regressions.txt: %s: %w", line, err)
		}
		if r.CanRun(s) {
			list = append(list, s)
		}
	}
	return list, nil
}
