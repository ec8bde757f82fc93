package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/application"
	"clusd/opnums/client"
)

// shownIncidents is the number of incidents that application show prints.
const shownIncidents = 5

func (a *app) applicationCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "application", Aliases: []string{"app"}, Short: "List, show and drill applications, with their health and availability", Args: noArgs,
		Long: `An application is a group, or a clone with all its groups, such as a database. FAILOVER says whether
it would serve again if its node were lost now. AVAILABILITY covers 30 days. LAST SERVED says how long
ago it has served on each standby.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list := &cobra.Command{Use: "list", Short: "List the applications", Args: noArgs}
	show := &cobra.Command{
		Use: "show NAME", Short: "Show an application with its problems, groups and latest incidents",
		Args: takes("NAME"), ValidArgsFunction: a.completeApplication,
	}
	cmd.AddCommand(a.shows(list, listApplications), a.shows(show, a.showApplication), a.drillCommand())
	return cmd
}

func (a *app) completeApplication(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
	defer cancel()
	a.quiet = true
	var list []client.Application
	_ = a.run(ctx, func(c *client.Client) (err error) { // the shell cannot show an error
		list, err = c.Applications()
		return err
	})
	var found []string
	for i := range list {
		if completes(list[i].Name, typed) {
			found = append(found, list[i].Name)
		}
	}
	return found, cobra.ShellCompDirectiveNoFileComp
}

func listApplications(c *client.Client, _ []string) (view, error) {
	list, err := c.Applications()
	if err != nil {
		return nil, err
	}
	t := &table{empty: "There are no applications.", columns: []column{
		{"NAME", "name", false},
		{"KIND", "kind", false},
		{"ADDRESS", "address", false},
		{"NODE", "node", false},
		{"HEALTH", "state", false},
		{"FAILOVER", "failover", false},
		{"AVAILABILITY", "availability", false},
		{"LAST SERVED", "lastServed", false},
		{"ID", "id", true},
	}}
	for i := range list {
		a := &list[i]
		failover, availability := string(a.Failover.Verdict), "-"
		if a.Failover.Verdict == application.NotRunning {
			failover = "-"
		}
		if a.Availability != nil {
			availability = percentage(a.Availability.Ratio)
		}
		t.add(a.Name, string(a.Kind), listOr(a.Addresses, ",", "-"), listOr(a.Nodes, ",", "-"), string(a.Health), failover, availability,
			listOr(briefStandbys(a.Standbys), ", ", "-"), a.ID)
	}
	return typedTable{t, list}, nil
}

// describeStandbys says when each standby has last served, in the words of when.
func describeStandbys(list []application.Standby, when func(time.Time) string) (words []string) {
	for _, standby := range list {
		if standby.LastServed.IsZero() {
			words = append(words, standby.Node+" never")
		} else {
			words = append(words, standby.Node+" "+when(standby.LastServed))
		}
	}
	return words
}

// briefStandbys is describeStandbys for a table. Of many standbys it names those with the oldest proof.
func briefStandbys(list []application.Standby) []string {
	const most = 3
	age := func(t time.Time) string { return briefAge(time.Since(t)) + " ago" }
	if len(list) <= most {
		return describeStandbys(list, age)
	}
	list = slices.SortedStableFunc(slices.Values(list), func(a, b application.Standby) int { return a.LastServed.Compare(b.LastServed) })
	return append(describeStandbys(list[:most-1], age), fmt.Sprintf("%d more", len(list)-most+1))
}

// briefAge returns an age in its largest unit.
func briefAge(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d >= day:
		return fmt.Sprintf("%dd", d/day)
	case d >= time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d >= time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return fmt.Sprintf("%ds", max(d, 0)/time.Second)
}

// percentage returns a ratio with up to three decimals. It rounds down, so that only an application
// that was never down has 100%.
func percentage(ratio float64) string {
	const slack = 1e-6 // for ratios such as 0.999, which a float64 holds as a little less
	return strconv.FormatFloat(math.Floor(ratio*1e5+slack)/1e3, 'f', -1, 64) + "%"
}

func (a *app) showApplication(c *client.Client, args []string) (view, error) {
	found, err := c.Application(args[0])
	if err != nil {
		return nil, err
	}
	var latest []client.Incident
	hasText := a.format == "table" || a.format == "wide"
	if hasText && found.Availability != nil {
		latest, err = c.Incidents(client.IncidentQuestion{Application: found.ID, Limit: shownIncidents})
		if err != nil {
			return nil, err
		}
	}
	return &document{found, found.Name, func(s *screen, wide bool) {
		writeApplication(s, found, wide)
		writeItems(s, "Problems:", found.Problems)
		writeItems(s, "Latest incidents:", describeIncidents(latest, found))
	}}, nil
}

func writeApplication(s *screen, a *client.Application, wide bool) {
	const labelWidth = 15
	fact := func(label, text string) {
		if text != "" {
			s.paragraph(fmt.Sprintf("%-*s", labelWidth, label+":"), strings.Repeat(" ", labelWidth), text)
		}
	}
	var groups []string
	for _, g := range a.Groups {
		groups = append(groups, g.Name)
	}
	fact("Name", a.Name)
	if wide {
		fact("ID", a.ID)
	}
	fact("Kind", string(a.Kind))
	fact("Address", strings.Join(a.Addresses, ", "))
	fact("Node", strings.Join(a.Nodes, ", "))
	fact("Health", string(a.Health))
	fact("Failover", describeFailover(a.Failover))
	fact("Last served", strings.Join(describeStandbys(a.Standbys, humanTime), ", "))
	fact("Availability", describeAvailability(a.Availability))
	fact("Groups", strings.Join(groups, ", "))
	fact("Clones", strings.Join(a.Clones, ", "))
}

func describeFailover(f application.Failover) string {
	switch {
	case f.Verdict == application.NotRunning:
		return ""
	case f.Why != "":
		return fmt.Sprintf("%s (%s)", f.Verdict, f.Why)
	}
	return string(f.Verdict)
}

func describeAvailability(a *application.Availability) string {
	if a == nil {
		return "not recorded yet"
	}
	text := percentage(a.Ratio) + " since " + humanTime(a.Since)
	if a.DownSeconds > 0 {
		total := application.Incident{DownSeconds: a.DownSeconds}
		text += "; down for " + total.Length()
	}
	return text
}

// writeItems writes a title and a paragraph for each item, or nothing if there are none.
func writeItems(s *screen, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(s, "\n%s\n", title)
	}
	for _, item := range items {
		s.paragraph("  ", "    ", item)
	}
}

// describeIncidents returns a sentence for each incident, in the local time zone. An application may
// have moved since an incident. now is its present state, or nil if that is not known.
func describeIncidents(list []client.Incident, now *client.Application) (sentences []string) {
	for n := range list {
		i := &list[n]
		stayed := !i.Settled
		if now != nil {
			stayed = now.Failover.Verdict != application.NotRunning && slices.Contains(now.Nodes, i.To)
		}
		describe := i.DescribePast
		if stayed {
			describe = i.Describe
		}
		sentences = append(sentences, describe(time.Local)+".")
	}
	return sentences
}
