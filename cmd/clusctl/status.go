package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/health"
	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

// report is the result of the status command.
type report struct {
	Cluster     string              `json:"cluster"`
	Node        string              `json:"node"`              // the node that answered
	Version     string              `json:"version"`           // the Windows version that the cluster reports
	Program     string              `json:"program,omitempty"` // the version of clusd on Node
	Well        bool                `json:"well"`
	Problems    []string            `json:"problems"`
	Notes       []string            `json:"notes,omitempty"` // harmless unless something else fails
	Findings    []health.Problem    `json:"findings"`        // Problems and then Notes, as data
	Timing      *clusterTiming      `json:"timing,omitempty"`
	NextFailure string              `json:"nextFailure"`
	SurvivesAny bool                `json:"survivesAny"`
	Survives    []health.Survival   `json:"survives"`
	Tables      map[string][]object `json:"objects"`
	Maintenance client.Maintenance  `json:"maintenance,omitzero"`
	Failures    []failedResource    `json:"failures,omitempty"` // of the first maxProblems failed groups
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
}

type object struct {
	Name  string `json:"name"`
	State string `json:"state"`
	Owner string `json:"owner,omitempty"`
}

func (a *app) statusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, its problems and how to fix them",
		Long: fmt.Sprintf("Show the cluster's health, its problems, how to fix them, and which node failures it would survive. "+
			"For an emergency it names a page of the manual, which the packages install in /usr/share/doc/clusd. "+
			"The exit code is %d if there is a problem.", exit.Unhealthy),
		Args: noArgs,
	}
	return a.shows(cmd, func(c *client.Client, _ []string) (view, error) { return readStatus(c) })
}

// examined lists the classes whose states are shown.
var examined = []*client.Class{client.Nodes, client.Groups, client.Networks, client.Interfaces}

// readStatus collects the report from the cluster.
func readStatus(c *client.Client) (*report, error) {
	s, err := readStates(c)
	if err != nil {
		return nil, err
	}
	v, err := c.Version()
	if err != nil {
		return nil, err
	}
	r := &report{Version: fmt.Sprintf("%d.%d.%d", v.MajorVersion, v.MinorVersion, v.BuildNumber)}
	r.Timing, _ = readTiming(c) // omitted if the server has no valid heartbeat properties
	if r.Maintenance, err = c.InMaintenance(); err != nil {
		return nil, err
	}
	verdict, err := askHealth(c)
	if err != nil {
		return nil, err
	}
	if r.Failures, err = explainGroups(c, s, verdict == nil); err != nil {
		return nil, err
	}
	if verdict == nil {
		if err = addPlainFacts(c, s, r.Maintenance); err != nil {
			return nil, err
		}
		verdict = new(health.Assess(*s))
	}
	r.fill(s, verdict)
	return r, nil
}

// fill sets the states and the verdict.
func (r *report) fill(s *health.Snapshot, v *health.Report) {
	r.Cluster, r.Node, r.Program, r.Well = s.Cluster, s.Node, v.Program, v.Well
	r.Problems, r.Notes, r.Findings = health.Lines(v.Problems), health.Lines(v.Notes), append(slices.Clip(v.Problems), v.Notes...)
	r.NextFailure, r.SurvivesAny, r.Survives, r.Tables = v.NextFailure, v.SurvivesAny, v.Survives, map[string][]object{}
	add := func(class *client.Class, o object) { r.Tables[class.Noun] = append(r.Tables[class.Noun], o) }
	for i := range s.Nodes {
		add(client.Nodes, object{Name: s.Nodes[i].Name, State: s.Nodes[i].State})
	}
	for i := range s.Groups {
		if g := &s.Groups[i]; g.State != "" {
			add(client.Groups, object{g.Name, g.State, g.Owner})
		}
	}
	for _, n := range s.Networks {
		add(client.Networks, object{Name: n.Name, State: n.State})
	}
	for _, i := range s.Interfaces {
		add(client.Interfaces, object{Name: i.Name, State: i.State})
	}
}

// troubled returns the names of the objects of a class that a problem is about, or explains.
func (r *report) troubled(class *client.Class) map[string]bool {
	names := map[string]bool{}
	for i := range r.Problems {
		p := &r.Findings[i]
		for _, e := range append([]health.Effect{{Object: p.Object}}, p.Explains...) {
			if string(e.Object.Class) == class.Noun {
				names[e.Object.Name] = true
			}
		}
	}
	return names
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
		s.quote("    ", r.Findings[i].Output)
	}
	for _, page := range health.Guides(r.Findings[:len(r.Problems)]) {
		fmt.Fprintf(s, "  %s\n", page.Hint())
	}
	s.paragraph("  ", "    ", r.NextFailure)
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

// rank orders the rows of a truncated table: troubled objects first, offline objects last.
func rank(o object, troubled map[string]bool) int {
	switch {
	case troubled[o.Name]:
		return 0
	case o.State == "Offline":
		return 2
	}
	return 1
}

// writeTables writes the states of the objects.
func (r *report) writeTables(s *screen, wide bool) {
	for _, class := range examined {
		list, troubled := r.Tables[class.Noun], r.troubled(class)
		if len(list) == 0 || class == client.Interfaces && !wide && len(troubled) == 0 {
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
			list = slices.SortedStableFunc(slices.Values(list), func(a, b object) int { return cmp.Compare(rank(a, troubled), rank(b, troubled)) })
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
