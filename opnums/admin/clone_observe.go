package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/clones"
	"clusd/internal/api/health"
	"clusd/internal/api/progress"
)

// CloneObserver follows a clone over several calls of Session.ObserveClone.
type CloneObserver struct {
	Name string
	Goal clones.Goal

	moving *Observer // the group of the primary role, until it has settled
	judge  progress.CloneObserver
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
	r, _ := w.judge.Observe(c, w.Goal, time.Now())
	return cloneProgress(c, r), nil
}

// cloneProgress describes a clone with the verdict on its action.
func cloneProgress(c *clones.Clone, r progress.Report) Progress {
	const maxCauses = 5
	causes := c.Troubles()
	if r.Cause != "" {
		causes = slices.Insert(causes, 0, r.Cause)
	}
	return Progress{
		Subject: fmt.Sprintf("clone %q", c.Name), State: c.State, Node: strings.Join(c.Promoted, ", "),
		Cause: strings.Join(causes[:min(len(causes), maxCauses)], "; "), Result: r.Result, Confirming: r.Confirming,
	}
}
