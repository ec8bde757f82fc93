// Package pgclient has the sessions in which clusd talks to a server of PostgreSQL.
package pgclient
