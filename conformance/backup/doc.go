// Package backup tests backup and restore on clusters of real clusd processes.
package backup
