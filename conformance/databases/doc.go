// Package databases runs replicated databases as promotable clones on three real nodes, with
// Debian's unmodified agents. The manifests and commands are those of docs/postgresql.md and
// docs/redis.md. It needs root.
package databases
