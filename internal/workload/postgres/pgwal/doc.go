// Package pgwal reads the WAL of a data directory, its timelines, its slots and its control file.
// It needs no running server.
package pgwal
