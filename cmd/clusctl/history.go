package main

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	naming "clusd/internal/api/names"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/wording"
	"clusd/opnums/client"
)

// historySize is the number of decisions that a cluster keeps.
const historySize = 1024

// pastDecision is an entry of the history, with names.
type pastDecision struct {
	at                time.Time
	group, node, what string
	action            client.Action
}

// history is the output of the history command, newest first.
type history []pastDecision

func (a *app) historyCommand() *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "history [GROUP|NODE]",
		Short: "List the cluster's decisions and the events of its nodes, newest first",
		Long: `List the cluster's decisions and the events of its nodes, with their reasons, newest first. GROUP
may be a deleted group, or a resource, which stands for its group. NODE may be an evicted node. Times
are in this machine's time zone, and include the offset in JSON and YAML. clusctl log uses UTC.`,
		Args:              upTo("GROUP|NODE"),
		ValidArgsFunction: a.completeSubject,
	}
	cmd.Flags().IntVar(&limit, "limit", 50, "maximum number of entries")
	return a.shows(cmd, func(c *client.Client, args []string) (view, error) {
		if len(args) == 0 {
			return readHistory(c, "", limit)
		}
		of, err := findSubject(c, args[0], false)
		if err == nil {
			return readHistory(c, of.groupID, limit)
		}
		if exit.Code(err) != exit.NotFound {
			return nil, err
		}
		h, readErr := readHistory(c, "", historySize)
		h = slices.DeleteFunc(h, func(d pastDecision) bool { return !naming.Equal(cmp.Or(d.group, d.node), args[0]) })
		if _, noNode := nodeNumber(c, args[0]); readErr != nil || len(h) == 0 && noNode != nil {
			return nil, cmp.Or(readErr, err)
		}
		if limit > 0 {
			h = h[:min(len(h), limit)]
		}
		return h, nil
	})
}

// readHistory returns the latest decisions about a group, or about everything if group is "".
func readHistory(c *client.Client, group string, limit int) (history, error) {
	entries, err := c.History(group, limit)
	if err != nil {
		return nil, err
	}
	return describeHistory(c, entries)
}

// describeHistory gives the entries their names.
func describeHistory(c *client.Client, entries []client.HistoryEntry) (history, error) {
	n, err := namesOf(c)
	if err != nil {
		return nil, err
	}
	var h history
	for i := range entries {
		h = append(h, n.past(&entries[i]))
	}
	return h, nil
}

// past describes an entry. It uses the current names, and the recorded ones for deleted objects.
func (n *names) past(e *client.HistoryEntry) pastDecision {
	x := &e.Action
	node := func(id uint32) string {
		return cmp.Or(n.nodes[strconv.FormatUint(uint64(id), 10)], e.NodeNames[id], n.node(id))
	}
	d := pastDecision{at: e.Time, group: cmp.Or(n.groups[x.Group], e.GroupName, x.Group), action: *x}
	if x.Node != 0 {
		d.node = node(x.Node)
	}
	d.what = wording.Describe(x, d.group, cmp.Or(n.resources[x.Resource], e.ResourceName, x.Resource), node)
	return d
}

// print writes a table with one line for each decision. On a terminal, where a table would cut the
// reasons off, it writes paragraphs.
func (h history) print(s *screen, format string) error {
	text := format == "table" || format == "wide"
	if text && s.width > 0 && len(h) > 0 {
		for i := range h {
			writeDecision(s, h[i].at, h[i].what, h[i].action.Reason)
		}
		return nil
	}
	t := &table{
		columns: []column{
			{"TIME", "time", false},
			{"WHAT", "what", false},
			{"WHY", "why", false},
			{"GROUP", "group", true},
			{"NODE", "node", true},
			{"EVENT", "event", true},
			{"ACCOUNT", "account", true},
		},
		empty: "The cluster has made no decisions yet.",
	}
	for i := range h {
		at := wording.MachineTime(h[i].at)
		if format != "json" && format != "yaml" {
			at = h[i].at.Local().Format("2006-01-02 15:04:05.000")
		}
		t.add(at, h[i].what, h[i].action.Reason.String(), h[i].group, h[i].node, h[i].action.Event, h[i].action.Who)
	}
	return t.print(s, format)
}
