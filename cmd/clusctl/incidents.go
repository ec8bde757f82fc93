package main

import (
	"cmp"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/application"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

func (a *app) incidentsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "incidents [APPLICATION]",
		Short: "List when applications were down, and why",
		Long: `List the incidents that last, and then the others, newest first. APPLICATION may be a deleted one.
Times are in this machine's time zone, and in UTC in JSON and YAML.`,
		Args:              upTo("APPLICATION"),
		ValidArgsFunction: a.completeApplication,
	}
	var since time.Duration
	cmd.Flags().DurationVar(&since, "since", 0, "leave out incidents that ended more than this time ago, such as 12h or 7d")
	limit := cmd.Flags().Int("limit", 50, "maximum number of incidents")
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case *limit < 1 || *limit > application.MaxLimit:
			return exit.Usagef("--limit: %d is not allowed; allowed: 1 to %d", *limit, application.MaxLimit)
		case since <= 0 && cmd.Flags().Changed("since"):
			return exit.Usagef("--since: %s is not allowed; allowed: a time such as 12h or 7d", since)
		case len(args) > 0 && args[0] == "":
			return exit.Usagef("APPLICATION is empty: name one, or leave it out")
		}
		return nil
	}
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		q := client.IncidentQuestion{Limit: *limit}
		if len(args) > 0 {
			q.Application = args[0]
		}
		if since > 0 {
			q.Since = time.Now().Add(-since)
		}
		list, err := c.Incidents(q)
		return incidentList(list), err
	})
}

// incidentList is the output of the incidents command.
type incidentList []client.Incident

// print writes a table with one line for each incident. On a terminal, where a table would cut the
// reasons off, it writes sentences.
func (list incidentList) print(s *screen, format string) error {
	if format == "table" && s.width > 0 && len(list) > 0 {
		for _, sentence := range describeIncidents(list, nil) {
			s.sentence("%s", sentence)
		}
		return nil
	}
	t := &table{empty: "There are no incidents.", columns: []column{
		{"APPLICATION", "name", false},
		{"BEGAN", "began", false},
		{"BEGAN BY", "beganBy", true},
		{"ENDED", "ended", false},
		{"DOWN FOR", "length", false},
		{"FROM", "from", false},
		{"TO", "to", false},
		{"CAUSE", "cause", true},
		{"WHY", "why", false},
	}}
	for n := range list {
		i := &list[n]
		t.add(i.Name, humanTime(i.Began), cmp.Or(humanTime(i.BeganBy), "-"), cmp.Or(humanTime(i.Ended), "not yet"), i.Length(),
			cmp.Or(i.From, "-"), cmp.Or(i.To, string(i.Outcome), "-"), string(i.Cause), i.Why)
	}
	return typedTable{t, []client.Incident(list)}.print(s, format)
}
