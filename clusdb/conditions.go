package clusdb

import "clusd/internal/host/condition"

// Conditions returns the registry to which this node's background tasks report.
func (db *DB) Conditions() *condition.Registry { return db.o.Conditions }
