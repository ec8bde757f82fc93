package admin

import (
	"fmt"

	"clusd/clusdb/registry"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
)

func (databaseRules) createdWith(clone string, r *entry) bool {
	return isAddressType(r.kind) && registry.SameName(r.name, postgres.AddressName(clone))
}

func (databaseRules) removeCommand() string { return "clusctl postgres rm" }

func (databaseRules) keptData(tx *registry.Tx, c *clonestore.Clone) ([]string, error) {
	template, err := cloneTemplate(tx, c.Name, c.Type)
	if err != nil {
		return nil, err
	}
	values, err := databaseValuesOf(tx, template.key, nil)
	if err != nil {
		return nil, err
	}
	f := values.footprint(c.Name)
	notes := []string{fmt.Sprintf("The data stays in %s on each node of the database.", f.DataDirectory)}
	if node, dir, none := postgres.ParseAdopt(f.Adopt); none == nil {
		notes[0] = fmt.Sprintf("The data stays in %s on %s, and in %s on the other nodes of the database.", dir, node, f.DataDirectory)
	}
	if f.WALDirectory != "" {
		notes = append(notes, fmt.Sprintf("The WAL stays below %s.", f.WALDirectory))
	}
	if repository := values.text(postgres.ForBackup + postgres.FieldRepository); repository != "" {
		notes = append(notes, fmt.Sprintf("The backups stay in %s. If they have a passphrase or keys, keep a copy: the cluster forgets them.", repository))
	}
	return notes, nil
}
