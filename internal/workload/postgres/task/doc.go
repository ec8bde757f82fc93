// Package task holds what the supervisor's loop shares with the tasks that run beside it.
package task
