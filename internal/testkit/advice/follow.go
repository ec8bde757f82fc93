package advice

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/health"
	"clusd/internal/testkit/testnode"
)

// patience limits the wait for a finding to begin or end.
const patience = time.Minute

// Clusctl runs clusctl, and returns its standard output also if it fails.
type Clusctl func(args ...string) (string, error)

// Follow waits for a finding, runs the command that its line in `status` names, and waits until the
// finding has ended. Obey describes answers.
func (run Clusctl) Follow(ctx context.Context, kind health.Kind, answers ...string) error {
	var line string
	err := testnode.Poll(ctx, patience, func() (err error) {
		if line, err = run.finding(kind); err == nil && !strings.Contains(line, "clusctl ") {
			err = fmt.Errorf("no finding %s names a command: %q", kind, line)
		}
		return err
	})
	if err == nil {
		err = run.Obey(line, answers...)
	}
	if err != nil {
		return err
	}
	return testnode.Poll(ctx, patience, func() error {
		now, failed := run.finding(kind)
		if now != "" {
			return fmt.Errorf("after the advice of %q, status says: %s", line, now)
		}
		return failed
	})
}

// Obey runs the last command of clusctl in a text. answers are what only the user can add.
// "NODE=n1" fills in the placeholder NODE, and any other answer, such as --yes, is appended.
func (run Clusctl) Obey(text string, answers ...string) error {
	list := slices.DeleteFunc(Commands(text), func(c []string) bool { return c[0] != "clusctl" })
	if len(list) == 0 {
		return fmt.Errorf("%q names no command", text)
	}
	args := list[len(list)-1][1:]
	for _, answer := range answers {
		placeholder, value, fills := strings.Cut(answer, "=")
		switch at := slices.Index(args, placeholder); {
		case !fills:
			args = append(args, answer)
		case at < 0:
			return fmt.Errorf("%q has no placeholder %s", text, placeholder)
		default:
			args[at] = value
		}
	}
	if out, err := run(args...); err != nil {
		return fmt.Errorf("the advice of %q fails: clusctl %q: %w\n%s", text, args, err, out)
	}
	return nil
}

// finding returns the line of the first finding that has or explains a kind, or "".
func (run Clusctl) finding(kind health.Kind) (string, error) {
	out, failed := run("status", "-o", "json") // it fails if there is a problem
	var status struct {
		Problems, Notes []string
		Findings        []health.Problem
	}
	if err := json.Unmarshal([]byte(out), &status); err != nil {
		return "", errors.Join(failed, err)
	}
	for i, line := range slices.Concat(status.Problems, status.Notes) {
		if p := &status.Findings[i]; p.Kind == kind || slices.ContainsFunc(p.Explains, func(e health.Effect) bool { return e.Kind == kind }) {
			return line, nil
		}
	}
	return "", nil
}
