package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/health"
	outcome "clusd/internal/api/progress"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// confirmTime is how long `apply --wait` promises to watch a group that is online.
const confirmTime = 2 * time.Second

// observation is the latest state of a group or clone.
type observation struct {
	health.Progress
	judge outcome.Confirmation
	text  string // describes a group that has not reached its state
	id    string
	place string // a group's state and owner
}

// newObservation reduces a group or clone to one state. It matches if it has the declared state want
// in all its parts, and is broken if a part has failed.
func newObservation(want string, matches, broken bool) observation {
	o := observation{Progress: health.Progress{Goal: health.GoalOnline, State: "Pending", Unasked: true, Confirm: confirmTime}}
	switch {
	case matches && want == offline:
		o.Goal, o.State = health.GoalOffline, "Offline"
	case matches:
		o.State = "Online"
	case broken:
		o.State = "Failed"
	}
	return o
}

// follow records how long the state has lasted, and reports whether it is an outcome.
func (o *observation) follow(before observation, now time.Time) bool {
	o.judge = before.judge
	return o.judge.Judge(o.Progress, now) != health.Pending
}

// final returns the outcome when the wait is over.
func (o observation) final() health.Result {
	o.judge.Judge(o.Progress, time.Time{})
	return o.judge.Final()
}

// Waiter follows the groups of a manifest until each has its declared state or has failed.
type Waiter struct {
	groups map[string]*groupSpec // by folded name
	seen   map[string]observation

	clones    []*cloneSpec
	ofClones  []observation   // one for each of clones
	preparing map[string]bool // by folded name: the groups whose role waits for a database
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
	done, w.preparing = true, map[string]bool{}
	for i := range list {
		for _, role := range list[i].Roles {
			w.preparing[fold(role.Group)] = w.preparing[fold(role.Group)] || list[i].Preparing() && role.State != clones.Online
		}
	}
	for i, spec := range w.clones {
		o := observeClone(spec, clones.Find(list, spec.Name))
		done = o.follow(w.ofClones[i], now) && done
		w.ofClones[i] = o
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
		o.Busy = w.preparing[key]
		done = o.follow(w.seen[key], now) && done
		w.seen[key] = o
	}
	return done, nil
}

// observe compares a group with its declaration.
func observe(want *groupSpec, g *bulk.Group) observation {
	state := client.Groups.StateName(g.State)
	text := fmt.Sprintf("group %q is %s", g.Name, state)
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
			text += fmt.Sprintf(", resource %q is %s", r.Name, is)
		}
	}
	matches := len(g.Resources) == 0 || !missing && (fold(state) == want.State || want.State == online && len(declared) > 0)
	o := newObservation(want.State, matches && health.Steady(state), broken && health.Steady(state))
	o.id, o.text, o.place = g.ID, text, fmt.Sprintf("group %q is %s on %s", g.Name, state, g.Owner)
	return o
}

// Summary describes the clones and groups after a successful wait. It counts those beyond
// maxProblems.
func (w *Waiter) Summary() (lines []string) {
	for _, o := range w.ofClones {
		lines = append(lines, o.text)
	}
	for _, key := range slices.Sorted(maps.Keys(w.seen)) {
		lines = append(lines, w.seen[key].place)
	}
	if more := len(lines) - maxProblems; more > 0 {
		return append(lines[:maxProblems], fmt.Sprintf("and %d more in their declared state", more))
	}
	return lines
}

// Err returns nil if the last poll found all groups in their declared states. Otherwise it describes
// the others. It asks the server for the causes of failures.
func (w *Waiter) Err(c *client.Client) error {
	var list []error
	count, code := 0, exit.Timeout
	for _, key := range slices.Sorted(maps.Keys(w.groups)) {
		o := w.seen[key]
		if o.final() == health.Reached {
			continue
		}
		if o.final() == health.Failed {
			code = exit.Failure
		}
		if count++; count <= maxProblems {
			list = append(list, fmt.Errorf("%s%s; see clusctl why %q", cmp.Or(o.text, "the state is unknown"), causes(c, o.id), w.groups[key].Name))
		}
	}
	for i, o := range w.ofClones {
		if o.final() == health.Failed {
			code = exit.Failure
		}
		if o.final() != health.Reached {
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
	answer, err := c.Ask(&client.Question{Kind: control.AskWhy, Group: group})
	if err != nil {
		return ""
	}
	for _, id := range slices.Sorted(maps.Keys(answer.Failed)) {
		text += ": " + answer.Failed[id].String()
	}
	return text
}
