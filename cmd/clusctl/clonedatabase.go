package main

import (
	"fmt"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/reason"
	"clusd/internal/text/printable"
)

// This file has what clone show adds for a clone of the type PostgreSQL.

// addDatabaseColumns adds the reports to a table that has a row for each instance.
func addDatabaseColumns(t *table, c *clones.Clone) {
	t.columns = append(t.columns, column{"DATABASE", "database", false}, column{"SYNCHRONOUS", "synchronous", false}, column{"LAG", "lag", false})
	for i := range c.Instances {
		var state, synchronous, lag string
		if r := c.Instances[i].Database; r != nil {
			state, lag = string(r.State), r.Lag()
			if r.Synchronous {
				synchronous = "yes"
			} else if c.Instances[i].Behind {
				synchronous = "no"
			}
		}
		t.rows[i] = append(t.rows[i], state, synchronous, lag)
	}
}

// databaseNotes returns a line for each fact that the table and cloneTrouble lack, each after a
// line break.
func databaseNotes(c *clones.Clone) (text string) {
	add := func(format string, args ...any) { text += "\n" + printable.String(fmt.Sprintf(format, args...)) }
	var pending []string
	var findings []postgres.SharedFinding
	for i := range c.Instances {
		node, r := c.Instances[i].Node, c.Instances[i].Database
		if r == nil {
			continue
		}
		if r.State != postgres.Broken && (r.Detail != "" || r.Alone) {
			add("%s: %s", node, r.Summary())
		}
		if r.Kept != "" {
			add("%s keeps the directory %s, which may hold commits that exist nowhere else.", node, r.Kept)
		}
		if r.PendingRestart {
			pending = append(pending, node)
		}
		findings = postgres.MergeFindings(findings, node, r)
	}
	for _, f := range findings {
		add("%s", f)
	}
	if pending != nil {
		add("A changed setting waits for a restart on %s: run clusctl postgres restart %s", listOr(pending, ", ", ""), reason.ShellQuote(c.Name))
	}
	return text
}
