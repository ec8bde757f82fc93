package engine

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/cluster/clonestore"
	"clusd/internal/workload"
	"clusd/internal/workload/all"
	"clusd/resmon/types"
)

// This file decides how long a database counts as being created.

// endCreation ends the creation of an instance's database once all instances report that they are
// in sync. It runs in the update that stores a report, so the creation never ends before the reports
// by which the database is judged afterwards.
func (v agentView) endCreation(tx *registry.Tx, resource string) error {
	c, err := v.cloneOf(tx, resource)
	if errors.Is(err, types.ErrNoClone) {
		return nil // the instance is being removed
	}
	if err != nil {
		return err
	}
	database, isDatabase := all.Find(c.Type).(workload.Database)
	if !isDatabase {
		return nil
	}
	if marked, err := c.IsNew(tx); !marked {
		return err
	}
	own, _ := c.On(v.e.node)
	// The own instance comes first. Unless it is in sync, the update cannot conflict with the others.
	for _, instance := range slices.Concat([]clonestore.Instance{own}, c.Instances) {
		report, err := guardedReport(tx, c, instance.Node)
		if err != nil || !database.Built(report, len(c.Instances)) {
			return err
		}
	}
	return c.EndCreation(tx)
}

// guardedReport returns the report of a node's instance, or "". The update conflicts with a change
// of that report. Otherwise two instances that report at once would each miss the other's news.
func guardedReport(tx *registry.Tx, c *clonestore.Clone, node uint32) (string, error) {
	incarnation, err := incarnationOfNode(tx, node)
	if incarnation == 0 || err != nil {
		return "", err
	}
	if err = tx.GuardVolatile(attributesRecord(incarnation)); err != nil {
		return "", err
	}
	attributes, err := rebootAttributes(tx, incarnation)
	return attributes[all.Find(c.Type).ReportAttribute(c.Name)], err
}
