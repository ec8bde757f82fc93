package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/opnums/client"
)

// settleTime is how long a group must keep a state before that counts as its outcome. A program
// that exits at once is online for a moment, and a failed resource may be about to restart.
const settleTime = 2 * time.Second

// outcome is what a group has come to.
type outcome int

const (
	undecided outcome = iota
	reached
	failed
)

// observation is the latest outcome of a group.
type observation struct {
	outcome outcome
	since   time.Time
	text    string // describes a group that has not reached its state
	id      string
}

// Waiter follows the groups of a manifest until each has its declared state or has failed.
type Waiter struct {
	groups map[string]*groupSpec // by folded name
	seen   map[string]observation

	clones   []*cloneSpec
	ofClones []observation // one for each of clones
}

// NewWaiter returns a Waiter for the groups that declare a state.
func NewWaiter(m *Manifest) *Waiter {
	w := &Waiter{groups: map[string]*groupSpec{}, seen: map[string]observation{}}
	for _, g := range m.Groups {
		if g.State != "" {
			w.groups[fold(g.Name)] = g
		}
	}
	w.clones = slices.DeleteFunc(slices.Clone(m.Clones), func(c *cloneSpec) bool { return c.State == "" })
	w.ofClones = make([]observation, len(w.clones))
	return w
}

// pollClones reads the states of the clones, and reports whether each has a settled outcome.
func (w *Waiter) pollClones(c *client.Client, now time.Time) (done bool, err error) {
	if len(w.clones) == 0 {
		return true, nil
	}
	list, err := readClones(c)
	if err != nil {
		return false, err
	}
	done = true
	for i, spec := range w.clones {
		o := observeClone(spec, clones.Find(list, spec.Name))
		if o.since = now; o.outcome == w.ofClones[i].outcome {
			o.since = w.ofClones[i].since
		}
		w.ofClones[i] = o
		done = done && o.outcome != undecided && now.Sub(o.since) >= settleTime
	}
	return done, nil
}

// Poll reads the states at the time now, and reports whether every group has a settled outcome.
func (w *Waiter) Poll(c *client.Client, now time.Time) (done bool, err error) {
	var names []string
	for _, g := range w.groups {
		names = append(names, g.Name)
	}
	groups, err := readGroups(c, names)
	if err != nil {
		return false, err
	}
	if done, err = w.pollClones(c, now); err != nil {
		return false, err
	}
	for i := range groups {
		key := fold(groups[i].Name)
		if w.groups[key] == nil {
			return false, fmt.Errorf("the server described group %q instead of %q", groups[i].Name, names[i])
		}
		o := observe(w.groups[key], &groups[i])
		if o.since = now; o.outcome == w.seen[key].outcome {
			o.since = w.seen[key].since
		}
		w.seen[key] = o
		done = done && o.outcome != undecided && now.Sub(o.since) >= settleTime
	}
	return done, nil
}

// observe compares a group with its declaration.
func observe(want *groupSpec, g *bulk.Group) observation {
	state := client.Groups.StateName(g.State)
	o := observation{id: g.ID, text: fmt.Sprintf("group %q is %s", g.Name, state)}
	declared := map[string]string{}
	for _, r := range want.Resources {
		declared[fold(r.Name)] = cmp.Or(r.State, want.State)
	}
	missing, broken := false, state == "Failed"
	for i := range g.Resources {
		r := &g.Resources[i]
		switch is, shall := client.Resources.StateName(r.State), declared[fold(r.Name)]; {
		case fold(is) == shall, shall == "" && is != "Failed":
		case state == "Online" && shall == online && is == "Offline": // an alternative that cannot run on this node
		default:
			missing, broken = true, broken || is == "Failed"
			o.text += fmt.Sprintf(", resource %q is %s", r.Name, is)
		}
	}
	switch {
	case state == "Pending":
	case len(g.Resources) == 0, fold(state) == want.State && !missing, want.State == online && len(declared) > 0 && !missing:
		o.outcome = reached
	case broken:
		o.outcome = failed
	}
	return o
}

// Err returns nil if the last poll found all groups in their declared states. Otherwise it describes
// the others. It asks the server for the causes of failures.
func (w *Waiter) Err(c *client.Client) error {
	var list []error
	count, code := 0, exit.Timeout
	for _, key := range slices.Sorted(maps.Keys(w.groups)) {
		o := w.seen[key]
		if o.outcome == reached {
			continue
		}
		if o.outcome == failed {
			code = exit.Failure
		}
		if count++; count <= maxProblems {
			list = append(list, fmt.Errorf("%s%s; see clusctl why %q", cmp.Or(o.text, "the state is unknown"), causes(c, o.id), w.groups[key].Name))
		}
	}
	for i, o := range w.ofClones {
		if o.outcome == failed {
			code = exit.Failure
		}
		if o.outcome != reached {
			count, list = count+1, append(list, fmt.Errorf("%s; see clusctl clone show %s", cmp.Or(o.text, "the state is unknown"), w.clones[i].Name))
		}
	}
	if count == 0 {
		return nil
	}
	return exit.Errorf(code, "%d of %d groups are not in their declared state:\n%w", count, len(w.groups)+len(w.clones), errors.Join(list...))
}

// causes returns the failures of a group's resources, or "" if the server does not tell them.
func causes(c *client.Client, group string) (text string) {
	answer, err := c.Ask(&client.Question{Kind: "why", Group: group})
	if err != nil {
		return ""
	}
	for _, id := range slices.Sorted(maps.Keys(answer.Failed)) {
		text += ": " + answer.Failed[id].String()
	}
	return text
}
