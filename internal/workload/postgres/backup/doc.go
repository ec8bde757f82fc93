// Package backup archives the WAL of an instance, and takes its backups on schedule. It runs beside
// the supervisor's loop, and reaches the supervisor only through Instance.
package backup
