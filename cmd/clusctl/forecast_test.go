package main

import (
	"strings"
	"testing"

	"clusd/internal/testkit/testnode"
)

// dryRuns reads the table that TestDryRuns runs. A row has a command, and may have a pattern for its
// output, which starts with ! for a refusal.
func dryRuns(t *testing.T) (rows [][2]string) {
	t.Helper()
	for line := range strings.Lines(testnode.ReadFile(t, "testdata/forecasts.tsv")) {
		command, pattern, _ := strings.Cut(strings.TrimSpace(line), "\t")
		rows = append(rows, [2]string{command, pattern})
	}
	return rows
}

// A command changes the cluster if it has --dry-run or --yes, or an operation that does not read.
func TestEveryChangeHasAForecastOrAReason(t *testing.T) {
	t.Parallel()
	const manual = "docs/reference/forecasts.md"
	root, forecasts := newApp().root(), map[string]bool{}
	for _, row := range dryRuns(t) {
		cmd, _, err := root.Find(strings.Fields(row[0]))
		if err != nil {
			t.Fatal(err)
		}
		forecasts[cmd.CommandPath()] = true
	}
	_, reasons, _ := strings.Cut(testnode.ReadFile(t, "../../"+manual), "## Commands without a forecast")
	methods := apiOperations(t)
	for _, row := range readParity(t) {
		cmd, _, err := root.Find(strings.Fields(row[0]))
		if err != nil {
			t.Fatal(err)
		}
		changes := cmd.Flag("dry-run") != nil || cmd.LocalFlags().Lookup("yes") != nil
		for operation := range strings.FieldsSeq(row[1]) {
			changes = changes || methods[operation] != "GET" && operation != "whatIf"
		}
		if changes && !forecasts[cmd.CommandPath()] && !strings.Contains(reasons, "`"+row[0]+"`") {
			t.Errorf("%q needs a row in testdata/forecasts.tsv, or a reason in %s", row[0], manual)
		}
	}
}
