package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
)

// CloneObserver follows a clone over several calls of Session.ObserveClone.
type CloneObserver struct {
	Name string
	Goal clones.Goal

	moving *Observer // the group of the primary role, until it has settled
	last   []clones.Member
	seen   health.Progress
	since  time.Time // when last or seen has changed
}

// ObserveClone judges the present state of the observer's clone.
func (s *Session) ObserveClone(w *CloneObserver) (Progress, error) {
	if err := s.requireRead(); err != nil {
		return Progress{}, err
	}
	if w.moving != nil {
		if p, err := s.Observe(w.moving); err != nil || p.Result != health.Reached {
			return p, err
		}
		w.moving = nil
	}
	c, err := s.FindClone(w.Name)
	if err != nil {
		return Progress{}, err
	}
	seen, failure := w.Goal(c)
	if members := c.Members(); seen != w.seen || !slices.Equal(members, w.last) {
		w.last, w.seen, w.since = members, seen, time.Now()
	}
	p := cloneProgress(c, failure.Text)
	seen.Lasted = time.Since(w.since)
	p.Result = health.Outcome(seen)
	seen.Lasted = health.Final
	p.Confirming = health.Outcome(seen) != p.Result
	return p, nil
}

// cloneProgress describes a clone whose action is pending. cause may be "".
func cloneProgress(c *clones.Clone, cause string) Progress {
	const maxCauses = 5
	causes := c.Troubles()
	if cause != "" {
		causes = slices.Insert(causes, 0, cause)
	}
	return Progress{
		Subject: fmt.Sprintf("clone %q", c.Name), State: c.State, Node: strings.Join(c.Promoted, ", "),
		Cause: strings.Join(causes[:min(len(causes), maxCauses)], "; "),
	}
}
