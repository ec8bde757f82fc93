package main

import (
	"encoding/csv"
	"os"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/spf13/cobra"

	"clusd/internal/frontend/httpapi/openapi"
)

const parityFile = "testdata/http-api.csv"

// parityReasons holds the only reasons for which a command may lack an operation.
var parityReasons = map[string]bool{
	"does not act on a cluster":                    true,
	"uses the raw registry":                        true,
	"runs programs on the administrator's machine": true,
}

// The HTTP API can do all that clusctl can do to a cluster. The tests of package httpapi check that
// each operation of the document is served.
func TestEveryCommandHasAnOperation(t *testing.T) {
	t.Parallel()
	commands, operations := map[string]bool{}, apiOperations(t)
	collectCommands(commands, newApp().root())
	for _, row := range readParity(t) {
		command, names, why := row[0], strings.Fields(row[1]), row[2]
		switch {
		case !commands[command]:
			t.Errorf("%s: %q is no command, or is listed twice", parityFile, command)
		case why == "" && len(names) == 0:
			t.Errorf("%s: %q has neither an operation nor a reason", parityFile, command)
		case why != "" && !parityReasons[why]:
			t.Errorf("%s: the reason of %q is not an accepted one: add an operation", parityFile, command)
		}
		delete(commands, command)
		for _, name := range names {
			if operations[name] == "" {
				t.Errorf("%s: the API lacks the operation %s of %q", parityFile, name, command)
			}
		}
	}
	for command := range commands {
		t.Errorf("%q is not in %s: add an operation to the HTTP API, and list it there", command, parityFile)
	}
}

// collectCommands adds the commands below parent, hidden ones too. A command with subcommands and
// without flags or arguments only prints its help.
func collectCommands(all map[string]bool, parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if !cmd.HasSubCommands() || cmd.HasLocalFlags() || cmd.Use != cmd.Name() {
			all[strings.TrimPrefix(cmd.CommandPath(), "clusctl ")] = true
		}
		collectCommands(all, cmd)
	}
}

// apiOperations returns the HTTP method of each operation.
func apiOperations(t *testing.T) map[string]string {
	t.Helper()
	text, err := openapi.Document()
	if err != nil {
		t.Fatal(err)
	}
	doc, err := openapi3.NewLoader().LoadFromData(text)
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]string{}
	for _, path := range doc.Paths.Map() {
		for method, op := range path.Operations() {
			all[op.OperationID] = method
		}
	}
	return all
}

// readParity returns the rows below the header: the command, its operations and the reason.
func readParity(t *testing.T) [][]string {
	t.Helper()
	f, err := os.Open(parityFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	return rows[1:]
}
