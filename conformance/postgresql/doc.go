// Package postgresql tests the resource type PostgreSQL on real nodes, under a client that writes
// all the time. docs/contributing/testing.md describes the checks and the variables of the environment.
package postgresql
