// Package pgdata handles what PostgreSQL has on one node: its account, its programs, a data
// directory with those beside it, and their disks.
package pgdata
