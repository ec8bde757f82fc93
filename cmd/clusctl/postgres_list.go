package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"clusd/internal/api/clones"
	"clusd/internal/api/postgres"
	"clusd/internal/api/removal"
	"clusd/internal/frontend/exit"
	"clusd/internal/frontend/ops"
	"clusd/opnums/client"
)

const postgresRemoveHelp = `Stop a database, and delete what postgres create has made: the clone, its primary role, its address, ` +
	`and their group unless it has other resources. The cluster forgets the passwords and settings.`

// databaseResult is a database in JSON and YAML.
type databaseResult struct {
	cloneResult
	Addresses []string `json:"addresses"` // those in the group of its primary role
	Port      uint32   `json:"port"`
}

func (a *app) postgresObjectCommands() []*cobra.Command {
	return []*cobra.Command{
		a.shows(&cobra.Command{Use: "list", Short: "List the databases", Args: noArgs}, listDatabases),
		a.shows(&cobra.Command{
			Use: "show NAME", Short: "Show the address and the servers of a database", Args: takes("NAME"), ValidArgsFunction: a.completeClone,
		}, showDatabase),
		a.removes(removal.Database, &cobra.Command{
			Short: "Stop a database and delete it from the cluster; its data stays", Long: postgresRemoveHelp, ValidArgsFunction: a.completeClone,
		}),
	}
}

func readDatabase(c *client.Client, db *clones.Clone) (*databaseResult, error) {
	result := &databaseResult{cloneResult: newCloneResult(db), Addresses: []string{}, Port: postgres.DefaultPort}
	if port, unset := strconv.ParseUint(result.Properties[postgres.PropPort], 10, 32); unset == nil {
		result.Port = uint32(port)
	}
	for _, role := range db.Roles {
		group, err := readGroup(c, role.Group)
		if err != nil {
			return nil, err
		}
		result.Addresses = append(result.Addresses, addressesIn(group)...)
	}
	return result, nil
}

func listDatabases(c *client.Client, _ []string) (view, error) {
	list, err := ops.Clones(c)
	if err != nil {
		return nil, err
	}
	t := &table{empty: "There are no databases.", columns: []column{
		{"NAME", "name", false},
		{"STATE", "state", false},
		{"ADDRESS", "addresses", false},
		{"PORT", "port", false},
		{"PRIMARY", "promoted", false},
		{"RUNNING", "running", false},
	}}
	rows := []*databaseResult{}
	for i := range list {
		if !postgres.IsType(list[i].Type) {
			continue
		}
		db, failed := readDatabase(c, &list[i])
		if failed != nil {
			return nil, failed
		}
		running := fmt.Sprintf("%d of %d", onlineInstances(&db.Clone), len(db.Instances))
		t.add(db.Name, db.State, strings.Join(db.Addresses, ","), fmt.Sprint(db.Port), strings.Join(db.Promoted, ","), running)
		rows = append(rows, db)
	}
	return typedTable{t, rows}, nil
}

func showDatabase(c *client.Client, args []string) (view, error) {
	clone, err := ops.Clone(c, args[0])
	if err != nil {
		return nil, err
	}
	if err = clones.RequireDatabase(clone.Name, clone.Type); err != nil {
		return nil, exit.Usagef("%s", err.Error())
	}
	db, err := readDatabase(c, clone)
	if err != nil {
		return nil, err
	}
	return &document{db, db.Name, func(s *screen, wide bool) {
		s.sentence("Database %q is %s, at %s, port %d.", db.Name, db.State, listOr(db.Addresses, " and ", "no address of its own"), db.Port)
		writeInstances(s, clone, wide)
	}}, nil
}
