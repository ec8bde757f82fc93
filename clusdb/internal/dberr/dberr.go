// Package dberr defines the errors that all layers of the cluster database return. Package clusdb
// exports them.
package dberr

import (
	"errors"
)

// Errors of the database as a whole.
var (
	ErrNotReady = errors.New("node is not active in the cluster")
	ErrNoSpace  = errors.New("no space left for the cluster database")
	ErrClosed   = errors.New("cluster database is closed")
	ErrDamaged  = errors.New("cluster database is damaged")
)
