package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"clusd/cmd/clusctl/internal/exit"
	"clusd/cmd/clusctl/internal/ops"
	"clusd/cmd/clusctl/internal/printable"
	"clusd/internal/frontend/diagnosis"
	"clusd/opnums/client"
)

// report is the result of the status command.
type report struct {
	Cluster     string               `json:"cluster"`
	Node        string               `json:"node"`              // the node that answered
	Version     string               `json:"version"`           // the Windows version that the cluster reports
	Program     string               `json:"program,omitempty"` // the version of clusd on Node
	Well        bool                 `json:"well"`
	Problems    []string             `json:"problems"`
	Notes       []string             `json:"notes,omitempty"` // harmless unless something else fails
	Timing      *clusterTiming       `json:"timing,omitempty"`
	Survives    []diagnosis.Survival `json:"survives"`
	Tables      map[string][]object  `json:"objects"`
	Maintenance client.Maintenance   `json:"maintenance,omitzero"`
	Failures    []failedResource     `json:"failures,omitempty"` // of the first maxProblems groups
}

// Limits that keep the report on one screen. -o wide ignores them.
const (
	maxProblems = 20
	maxRows     = 30 // for each table
)

// failedResource is a failure that one of the problems names.
type failedResource struct {
	Group    string   `json:"group"`
	Resource string   `json:"resource"`
	Failure  *failure `json:"failure"`

	problem int // index in report.Problems
}

type object struct {
	Name  string `json:"name"`
	State string `json:"state"`
	Owner string `json:"owner,omitempty"`
}

func (o object) unhealthy(class *client.Class) bool {
	return diagnosis.Advice(class, o.Name, o.State) != ""
}

func (a *app) statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, its problems and how to fix them",
		Long: fmt.Sprintf("Show the cluster's health, its problems, how to fix them, and which node failures it would survive. "+
			"The exit code is %d if there is a problem.", exit.Unhealthy),
		Args: noArgs,
	}
	return a.shows(cmd, func(c *client.Client, _ []string) (view, error) { return readStatus(c) })
}

// examined lists the checked classes. Nodes come first, because a node's failure often causes the
// others.
var examined = []*client.Class{client.Nodes, client.Groups, client.Networks, client.Interfaces}

// readStatus collects the report from the cluster.
func readStatus(c *client.Client) (*report, error) {
	r := &report{Tables: map[string][]object{}, Problems: []string{}}
	var err error
	if r.Cluster, r.Node, err = c.ClusterName(); err != nil {
		return nil, err
	}
	v, err := c.Version()
	if err != nil {
		return nil, err
	}
	r.Version = fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber)
	r.Timing, _ = readTiming(c) // omitted if the server has no valid heartbeat properties
	if r.Maintenance, err = c.InMaintenance(); err != nil {
		return nil, err
	}
	r.Problems = append(r.Problems, maintenanceProblems(r.Maintenance)...)
	for _, class := range examined {
		if class == client.Groups {
			err = r.groups(c)
		} else {
			err = r.states(c, class)
		}
		if err != nil {
			return nil, err
		}
	}
	remarks, err := c.Remarks()
	r.Problems, r.Notes, r.Program = append(r.Problems, remarks.Problems...), remarks.Notes, remarks.Program
	if err == nil {
		err = r.noteUnsuspendable(c)
	}
	r.Well = len(r.Problems) == 0
	return r, err
}

// maintenanceProblems returns a line for the cluster, the groups and the resources that are in
// maintenance mode. The mode counts as a problem, because it is easy to forget.
func maintenanceProblems(m client.Maintenance) (list []string) {
	if m.Cluster {
		list = append(list, "the cluster is in maintenance mode, so nothing is checked, restarted or moved: end it with clusctl cluster maintenance off")
	}
	add := func(noun string, names []string) {
		switch len(names) {
		case 0:
		case 1:
			list = append(list, fmt.Sprintf("%s %q is in maintenance mode, so it is not checked or restarted: end it with clusctl %[1]s maintenance %[3]s off",
				noun, names[0], diagnosis.ShellQuote(names[0])))
		default:
			list = append(list, fmt.Sprintf("%ss %s are in maintenance mode, so they are not checked or restarted: end it with clusctl %[1]s maintenance NAME off",
				noun, firstNames(names)))
		}
	}
	add(client.Groups.Noun, m.Groups)
	add(client.Resources.Noun, m.Resources)
	return list
}

// firstNames quotes the first names of a list, and counts the others.
func firstNames(names []string) string {
	const maxNamed = 10
	var quoted []string
	for _, name := range names[:min(len(names), maxNamed)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(quoted, ", "), len(names)-maxNamed)
	}
	return strings.Join(quoted, ", ")
}

// noteUnsuspendable adds one note for all groups that a short outage would kill.
func (r *report) noteUnsuspendable(c *client.Client) error {
	answer, err := c.Ask(&client.Question{Kind: "unsuspendable"})
	if s := client.Status(0); errors.As(err, &s) { // another server, or an earlier version
		return nil
	}
	if err != nil || len(answer.Unsuspendable) == 0 {
		return err
	}
	groups, err := c.GroupList()
	byName := map[string]string{}
	for i := range groups {
		if resource := answer.Unsuspendable[groups[i].ID]; resource != "" {
			byName[groups[i].Name] = resource
		}
	}
	if len(byName) > 0 {
		r.Notes = append(r.Notes, diagnosis.UnsuspendableNote(byName))
	}
	return err
}

func (r *report) states(c *client.Client, class *client.Class) error {
	t, err := listStates(c, class, nil)
	if err != nil {
		return err
	}
	for _, row := range t.rows {
		r.note(class, object{Name: row[0], State: row[1]}, "")
		if class == client.Nodes && row[1] != "Down" {
			ok, e := c.Survives(client.CheckVoterDown, row[2])
			if e != nil {
				return fmt.Errorf("quorum without %s: %w", row[0], e)
			}
			r.Survives = append(r.Survives, diagnosis.Survival{Node: row[0], OK: ok})
		}
	}
	return nil
}

func (r *report) groups(c *client.Client) error {
	groups, err := c.GroupList()
	if err != nil {
		return err
	}
	lacking := sync.OnceValues(func() (map[string]bool, error) { return incomplete(c) })
	for i := range groups {
		g := &groups[i]
		o := object{g.Name, client.Groups.StateName(g.State), g.Owner}
		bad := o.unhealthy(client.Groups)
		switch o.State {
		case "Offline": // normal for an empty group and for one that was taken offline
			err = c.With(client.Groups, g.ID, func(o *client.Object) (err error) {
				bad, err = o.Missed()
				return err
			})
		case "PartialOnline": // normal if some resources were taken offline
			var incompleteGroups map[string]bool
			incompleteGroups, err = lacking()
			bad = incompleteGroups[g.Name]
		}
		why := ""
		if bad && err == nil && len(r.Problems) < maxProblems {
			why, err = r.reasons(c, g.ID, g.Name)
		}
		if client.Gone(err) {
			continue // deleted since it was listed
		}
		if err != nil {
			return err
		}
		if bad {
			r.note(client.Groups, o, why)
		} else {
			r.Tables[client.Groups.Noun] = append(r.Tables[client.Groups.Noun], o)
		}
	}
	return nil
}

// incomplete returns the groups that have a failed resource, or a resource that should be online
// and is not.
func incomplete(c *client.Client) (map[string]bool, error) {
	wanted, err := ops.WantedOnline(c)
	if err != nil {
		return nil, err
	}
	list, err := c.Resources()
	groups := map[string]bool{}
	for i := range list {
		r := &list[i]
		if state := client.Resources.StateName(r.State); state == "Failed" || wanted[r.Name] && state != "Online" {
			groups[r.Group] = true
		}
	}
	return groups, err
}

// reasons explains why a group is not online, if the server can tell. It records the failures for
// the problem that is added next.
func (r *report) reasons(c *client.Client, id, group string) (string, error) {
	answer, err := c.Ask(&client.Question{Kind: "why", Group: id})
	if s := client.Status(0); errors.As(err, &s) {
		return "see clusctl resource list", nil
	}
	if err != nil || len(answer.Failed) == 0 {
		return answer.Waits, err
	}
	x, err := explain(c, group, answer)
	if err != nil {
		return "", err
	}
	why := (*diagnosis.Explanation)(x)
	for _, m := range why.Failed() {
		r.Failures = append(r.Failures, failedResource{group, m.Name, m.Failure, len(r.Problems)})
	}
	return why.Trouble(), nil
}

// note adds an object to the report. If its state is unhealthy, note also adds a problem with the
// reason why.
func (r *report) note(class *client.Class, o object, why string) {
	r.Tables[class.Noun] = append(r.Tables[class.Noun], o)
	do := diagnosis.Advice(class, o.Name, o.State)
	if do == "" {
		return
	}
	if why != "" {
		why += "; "
	}
	r.Problems = append(r.Problems, fmt.Sprintf("%s %q is %s: %s%s", class.Noun, o.Name, o.State, why, do))
}

// rank orders the rows of a truncated table: unhealthy objects first, offline objects last.
func rank(class *client.Class, o object) int {
	if o.State == "Offline" {
		return 2
	}
	if o.unhealthy(class) {
		return 0
	}
	return 1
}

// nextFailure describes which single node failures the cluster would survive, and how to improve
// that.
func (r *report) nextFailure() string {
	var hosts, down []string
	for _, n := range r.Tables[client.Nodes.Noun] {
		switch n.State {
		case "Up":
			hosts = append(hosts, n.Name)
		case "Down":
			down = append(down, n.Name)
		}
	}
	return diagnosis.NextFailure(r.Survives, hosts, down)
}

func (r *report) print(s *screen, format string) error {
	switch format {
	case "json", "yaml":
		if err := encode(s, format, r); err != nil {
			return err
		}
	case "name":
		fmt.Fprintln(s, printable.String(r.Cluster))
	default:
		r.text(s, format == "wide")
	}
	if !r.Well {
		return exit.Errorf(exit.Unhealthy, "%s", r.verdict())
	}
	return nil
}

func (r *report) verdict() string {
	if len(r.Problems) == 0 {
		return "all is well"
	}
	return plural(len(r.Problems), "problem")
}

func (r *report) text(s *screen, wide bool) {
	verdict := r.verdict()
	if s.colours && r.Well {
		verdict = paint(green, verdict)
	} else if s.colours {
		verdict = paint(red, verdict)
	}
	program := "version " + r.Version
	if r.Program != "" {
		program = "clusd " + printable.String(r.Program)
	}
	fmt.Fprintf(s, "Cluster %s (%s, via %s): %s\n", printable.String(r.Cluster), program, printable.String(r.Node), verdict)
	for i, p := range r.Problems {
		if i == maxProblems && !wide {
			fmt.Fprintf(s, "  ! and %d more: see them with -o wide\n", len(r.Problems)-maxProblems)
			break
		}
		s.paragraph("  ! ", "    ", p)
		for _, f := range r.Failures {
			if f.problem == i {
				s.quote("    ", f.Failure.Output)
			}
		}
	}
	s.paragraph("  ", "    ", r.nextFailure())
	if r.Timing != nil {
		s.paragraph("  ", "    ", r.Timing.String())
	}
	for _, n := range r.Notes {
		if short, _, cut := strings.Cut(n, " ("); cut && !wide {
			n = short + " (details with -o wide)"
		}
		s.paragraph("  ", "    ", n)
	}
	r.writeTables(s, wide)
}

// writeTables writes the states of the objects.
func (r *report) writeTables(s *screen, wide bool) {
	for _, class := range examined {
		list := r.Tables[class.Noun]
		if len(list) == 0 || class == client.Interfaces && !wide && !slices.ContainsFunc(list, func(o object) bool { return o.unhealthy(class) }) {
			continue
		}
		t := &table{columns: []column{{strings.ToUpper(class.Noun), "", false}, {"STATE", "state", false}}}
		if class == client.Groups {
			t.columns = append(t.columns, column{"OWNER", "", false})
		}
		more := 0
		if !wide {
			more = max(0, len(list)-maxRows)
		}
		if more > 0 {
			list = slices.SortedStableFunc(slices.Values(list), func(a, b object) int { return cmp.Compare(rank(class, a), rank(class, b)) })
		}
		for _, o := range list[:len(list)-more] {
			t.add([]string{o.Name, o.State, o.Owner}[:len(t.columns)]...)
		}
		fmt.Fprintln(s)
		t.text(s, false)
		if more > 0 {
			fmt.Fprintf(s, "and %d more: see them with -o wide\n", more)
		}
	}
}
