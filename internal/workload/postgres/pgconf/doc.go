// Package pgconf reads, compares and writes PostgreSQL's files of settings.
package pgconf
