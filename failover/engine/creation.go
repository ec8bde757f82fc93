package engine

import (
	"errors"
	"slices"

	"clusd/clusdb/registry"
	"clusd/internal/api/health"
	"clusd/internal/api/postgres"
	"clusd/internal/cluster/clonestore"
	"clusd/resmon/types"
)

// This file decides how long a database counts as being created.

// isNewDatabase reports whether a database is being created. A new clone that finds the data of an
// earlier one waits for an administrator instead.
func isNewDatabase(tx *registry.Tx, c *clonestore.Clone, instances []health.DatabaseInstance) (bool, error) {
	if marked, err := c.IsNew(tx); !marked {
		return false, err
	}
	record, err := c.Record(tx)
	hasData := func(i health.DatabaseInstance) bool { return i.Report != nil && i.Report.State == postgres.Waiting }
	return record != "" || !slices.ContainsFunc(instances, hasData), err
}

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
	if marked, err := c.IsNew(tx); !marked {
		return err
	}
	own, _ := c.On(v.e.node)
	// The own instance comes first. Unless it is in sync, the update cannot conflict with the others.
	for _, instance := range slices.Concat([]clonestore.Instance{own}, c.Instances) {
		r, err := guardedReport(tx, c, instance.Node)
		if r == nil {
			return err
		}
		onlyInstance := len(c.Instances) == 1 && r.State == postgres.Primary
		if !r.InSync() && !onlyInstance {
			return nil
		}
	}
	return c.EndCreation(tx)
}

// guardedReport returns the report of a node's instance, or nil. The update conflicts with a change
// of that report. Otherwise two instances that report at once would each miss the other's news.
func guardedReport(tx *registry.Tx, c *clonestore.Clone, node uint32) (*postgres.Report, error) {
	incarnation, err := incarnationOfNode(tx, node)
	if incarnation == 0 || err != nil {
		return nil, err
	}
	if err = tx.GuardVolatile(attributesRecord(incarnation)); err != nil {
		return nil, err
	}
	attributes, err := rebootAttributes(tx, incarnation)
	if err != nil {
		return nil, err
	}
	return postgres.DecodeReport(attributes[postgres.ReportAttribute(c.Name)]), nil
}
