package main

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

const postgresHistoryHelp = `List the states that a database has had, and what is left of each. A restore in place, an upgrade, an undo and ` +
	`a forced promotion each end a state.

Return to a directory with clusctl postgres undo --state, and to backups with clusctl postgres restore --in-place --state.`

func (a *app) postgresHistoryCommand() *cobra.Command {
	return a.shows(&cobra.Command{
		Use: "history NAME", Short: "List the kept directories and the series of backups", Long: postgresHistoryHelp,
		Args: takes("NAME"), ValidArgsFunction: a.completeClone,
	}, func(c *client.Client, args []string) (view, error) {
		var h postgres.History
		err := callDatabase(c, control.ReadDatabaseHistory, args[0], &h)
		return databaseHistory(h), err
	})
}

// databaseHistory is the view of the states of a database.
type databaseHistory postgres.History

func (h databaseHistory) print(s *screen, format string) error {
	if format == "json" || format == "yaml" {
		return encode(s, format, h)
	}
	t := &table{empty: "The database has no data yet.", columns: []column{
		{title: "STATE"}, {title: "VERSION"}, {title: "ENDED"}, {title: "DIRECTORIES"}, {title: "BACKUPS"}, {title: "PATHS", wide: true},
	}}
	notes := h.Notes
	for _, state := range h.States {
		var nodes, paths []string
		for _, d := range state.Directories {
			nodes, paths = append(nodes, describeKept(d)), append(paths, d.Node+":"+d.Path)
			if d.Fault != "" {
				notes = append(notes, fmt.Sprintf("%s:%s cannot be used, because %s", d.Node, d.Path, d.Fault))
			}
		}
		version, backups := "-", "-"
		if state.Major != 0 {
			version = strconv.Itoa(state.Major)
		}
		if !state.Earliest.IsZero() {
			backups = fmt.Sprintf("%d since %s", state.Backups, state.Earliest.UTC().Format(time.RFC3339))
		}
		t.add(state.ID, version, describeEnd(state), listOr(nodes, ", ", "-"), backups, listOr(paths, " ", "-"))
	}
	if err := t.print(s, format); err != nil || !isText(format) {
		return err
	}
	for _, note := range notes {
		fmt.Fprintln(s, "note:", printable.String(note))
	}
	return nil
}

func describeKept(d postgres.KeptDirectory) string {
	switch {
	case d.Complete:
		return d.Node
	case d.Fault != "":
		return d.Node + " (unusable)"
	}
	return d.Node + " (may lack commits)"
}

func describeEnd(state postgres.DataState) string {
	switch {
	case state.Present:
		return "not yet"
	case !state.Ended.IsZero():
		return state.Ended.UTC().Format(time.RFC3339) + " by " + state.EndedBy.Noun()
	case len(state.Directories) > 0 && !state.Directories[0].Written.IsZero():
		return "about " + state.Directories[0].Written.UTC().Format(time.RFC3339)
	}
	return "unknown"
}
